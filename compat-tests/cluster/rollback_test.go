package cluster

import (
	"context"
	"fmt"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"sluice/compat-tests/sluicetest"
)

// TestRollBack upgrades a cluster of the last release node by node, uses what is new, goes back by the
// steps of docs/operate/upgrade.md, and upgrades again. The workloads of the soak test run throughout.
func TestRollBack(t *testing.T) {
	m := startMixed(t, mixedSetup{binary: lastRelease(t), proxied: true})
	m.awaitWorkloads()
	m.moveMessage("released")
	work := m.beginWork()

	m.roll(sluicetest.Binary(t))
	m.command("cluster", "features", "upgrade")
	m.command("config", "set", "broker", "default", "sluice.tiered.delete.grace.ms=30000")
	m.command("config", "set", "topic", "jobs", "sluice.backup.enable=true")
	m.moveMessage("upgraded")
	wantSchemas := m.registerNewForms()
	m.startMirror("first")
	m.awaitWorkloads()
	m.awaitBackup()

	m.roll(lastRelease(t)) // the mirror keeps running
	m.moveMessage("returned")
	wantSchemas()
	m.awaitBackup()
	m.auditNewest()
	m.command("mirror", "stop", "first")
	m.wantWritable("first")
	work.Audit()

	m.roll(sluicetest.Binary(t))
	m.moveMessage("again")
	wantSchemas()
	m.startMirror("second")
	m.awaitWorkloads()
	m.awaitBackup()
	work.Audit()
	m.finish()
}

// roll replaces the binary node by node, each during an upload if it leads a tiered partition. Every
// workload must advance in each mix of releases.
func (m *mixed) roll(binary string) {
	m.t.Helper()
	interrupted := 0
	for i, p := range m.Nodes {
		if held := m.proxy.holdUpload(int32(i + 1)); held {
			interrupted++
		}
		p.Binary = binary
		p.Restart()
		m.awaitSync(m.t)
		m.awaitWorkloads()
		m.t.Logf("node %d runs %s; interrupted uploads: %d", i+1, binary, interrupted)
	}
	if interrupted == 0 {
		m.t.Fatal("no node has stopped during an upload")
	}
}

// awaitBackup waits until the bucket has a backup that is whole.
func (m *mixed) awaitBackup() {
	m.t.Helper()
	m.must(m.persist(func(context.Context) error {
		if out, code := sluicetest.Run(m.t, nil, "restore", "--verify", "--from", m.bucket); code != 0 {
			return fmt.Errorf("exit code %d: %s", code, out)
		}
		return nil
	}))
}

// wantWritable checks that a new producer's record is appended, and not taken for a duplicate.
func (m *mixed) wantWritable(topic string) {
	m.t.Helper()
	cl := openWriter(m.t, m.Bootstrap())
	defer cl.Close()
	ends, err := kadm.NewClient(cl).ListEndOffsets(m.t.Context(), topic)
	m.must(err)
	record, err := cl.ProduceSync(m.t.Context(), &kgo.Record{Topic: topic}).First()
	if want := ends[topic][0].Offset; err != nil || record.Offset != want {
		m.t.Fatalf("%s: wrote offset %d, want %d: %v", topic, record.Offset, want, err)
	}
}

// moveMessage has a move task take a message from a dead-letter queue, which all calls share, to a
// new queue.
func (m *mixed) moveMessage(queue string) {
	m.t.Helper()
	const arn, dead = "arn:aws:sqs:us-east-1:123456789012:", "dead"
	client := m.sqs[m.random.IntN(len(m.sqs))]
	create := func(name string, attributes map[string]string) step {
		return func(ctx context.Context) error {
			_, err := client.CreateQueue(ctx, &sqs.CreateQueueInput{QueueName: &name, Attributes: attributes})
			return err
		}
	}
	m.must(m.persist(
		create(dead, nil),
		create(queue, map[string]string{"RedrivePolicy": `{"deadLetterTargetArn":"` + arn + dead + `","maxReceiveCount":9}`}),
		func(ctx context.Context) error {
			_, err := client.SendMessage(ctx, &sqs.SendMessageInput{QueueUrl: new(dead), MessageBody: &queue})
			return err
		},
		func(ctx context.Context) error {
			_, err := client.StartMessageMoveTask(ctx, &sqs.StartMessageMoveTaskInput{SourceArn: new(arn + dead), DestinationArn: new(arn + queue)})
			return err
		},
		func(ctx context.Context) error {
			out, err := client.ReceiveMessage(ctx, &sqs.ReceiveMessageInput{QueueUrl: &queue, WaitTimeSeconds: 2})
			if err == nil && (len(out.Messages) == 0 || *out.Messages[0].Body != queue) {
				err = fmt.Errorf("queue %s has %v", queue, out.Messages)
			}
			return err
		},
		func(ctx context.Context) error {
			out, err := client.ListMessageMoveTasks(ctx, &sqs.ListMessageMoveTasksInput{SourceArn: new(arn + dead)})
			if err == nil && (len(out.Results) == 0 || *out.Results[0].Status != "COMPLETED") {
				err = fmt.Errorf("the tasks are %v", out.Results)
			}
			return err
		}))
}

// registerNewForms registers schemas whose printed form or hash can change between releases. Its
// result checks that every node finds them by their texts, under the same IDs.
func (m *mixed) registerNewForms() (check func()) {
	schemas := map[string]sr.Schema{
		":.new:metadata": {Schema: `"int"`, SchemaMetadata: &sr.SchemaMetadata{Properties: map[string]string{"owner": "billing"}}},
		":.new:protobuf": {Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; option java_package = "x";
			message A { reserved 5, 7 to 9; map<string, int32> m = 2 [deprecated = true]; oneof o { int32 a = 1; } enum E { Z = 0; } }`},
	}
	ids := map[string]int{}
	for subject, schema := range schemas {
		created, err := m.registries[0].CreateSchema(m.t.Context(), subject, schema)
		m.must(err)
		ids[subject] = created.ID
	}
	return func() {
		for _, client := range m.registries {
			for subject, schema := range schemas {
				if found, err := client.LookupSchema(m.t.Context(), subject, schema); err != nil || found.ID != ids[subject] {
					m.t.Errorf("%s: found ID %d, want %d: %v", subject, found.ID, ids[subject], err)
				}
			}
		}
	}
}
