package cluster

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sr"

	"sluice/compat-tests/sluicetest"
)

// churnRecords is how many records a short-lived topic gets.
const churnRecords = 6

// startChurn keeps creating, using and removing things under new names, so that whatever a node
// forgets to release adds up.
func (m *mixed) startChurn() {
	m.repeat("short-lived topics and groups", 3*time.Second, m.churnGroup)
	m.repeat("short-lived tiered topics", 10*time.Second, m.churnTiered)
	m.repeat("topics that the balancer has moved", 15*time.Second, m.churnLopsided)
	m.repeat("short-lived SQS queues", 10*time.Second, m.churnQueue)
	m.repeat("short-lived subjects", 5*time.Second, m.churnSubject)
	m.repeat("rounds of abandoned connections", 3*time.Second, m.churnConnections)
}

// startMirrorChurn does the same with mirrors.
func (m *mixed) startMirrorChurn(mirrorSource string) {
	m.repeat("short-lived mirrors", 20*time.Second, func(round int) error { return m.churnMirror(mirrorSource, round) })
}

// churned matches the topics that the rounds create, including those of SQS queues.
var churned = regexp.MustCompile(`(churn|tiered|lopsided|queue|migrated)-\d+$`)

// auditChurn runs once every round has ended. A topic that is left means that a node has confirmed
// a deletion, or denied that the topic exists, without deleting it.
func (m *mixed) auditChurn() {
	err := m.persist(func(ctx context.Context) error {
		topics, err := kadm.NewClient(m.admin).ListTopicsWithInternal(ctx)
		if err != nil {
			return err
		}
		left := slices.DeleteFunc(topics.Names(), func(name string) bool { return !churned.MatchString(name) })
		if len(left) > 0 {
			return fmt.Errorf("they are %v", left)
		}
		return nil
	})
	if err != nil {
		m.t.Errorf("deleted topics are left: %v", err)
	}
}

// churnGroup reads a new topic with each type of group in turn. Every second group that can expire
// is left to do so, as is every transactional ID.
func (m *mixed) churnGroup(round int) error {
	name, admin := fmt.Sprint("churn-", round), kadm.NewClient(m.admin)
	deleteGroup := step(func(ctx context.Context) error {
		_, err := admin.DeleteGroup(ctx, name)
		return unless(err, kerr.GroupIDNotFound)
	})
	var use step
	expires := round%8 >= 4
	switch round % 4 {
	case 0:
		use = m.readAll(name, kgo.ConsumerGroup(name))
	case 1:
		use = m.readAll(name, kgo.ConsumerGroup(name), kgo.ServerSideBalancer())
	case 2:
		use = func(ctx context.Context) error { return m.joinStreamsGroup(ctx, name) }
	case 3:
		use, expires = func(ctx context.Context) error { return m.joinShareGroup(ctx, name) }, false
	}
	configs := map[string]*string{"retention.ms": new("-1")} // A step may last longer than mixedRetention.
	steps := []step{m.createTopic(name, configs), m.fill(name), use, m.deleteTopic(name)}
	if !expires {
		steps = slices.Insert(steps, 3+round/8%2, deleteGroup) // before or after the topic
	}
	return m.persist(steps...)
}

// creator returns a client for one CreateTopics, which waits for the response. A shared client gives up
// as soon as its metadata lacks the broker, and a broker that is paused or has further requests from it
// cannot see that. It would create the topic again after the round has deleted it.
func (m *mixed) creator() *kgo.Client { return openAs(m.t, "admin", m.Bootstrap()) }

func (m *mixed) createTopic(name string, configs map[string]*string) step {
	return func(ctx context.Context) error {
		cl := m.creator()
		defer cl.Close()
		_, err := kadm.NewClient(cl).CreateTopic(ctx, 2, 3, configs, name)
		return unless(err, kerr.TopicAlreadyExists)
	}
}

func (m *mixed) deleteTopic(name string) step {
	return func(ctx context.Context) error {
		_, err := kadm.NewClient(m.admin).DeleteTopic(ctx, name)
		m.admin.PurgeTopicsFromClient(name)
		return unless(err, kerr.UnknownTopicOrPartition)
	}
}

// fill writes the keys from 0 to churnRecords-1 under a new transactional ID.
func (m *mixed) fill(topic string) step {
	return func(ctx context.Context) error {
		var records []kgo.Record
		for key := range churnRecords {
			records = append(records, kgo.Record{Topic: topic, Key: []byte(strconv.Itoa(key)), Value: make([]byte, 1000)})
		}
		writer := &transactor{m: m, id: topic}
		defer writer.close()
		return writer.transaction(kgo.TryCommit, records...)(ctx)
	}
}

// readAll reads the records of fill. A group commits only at the end, so that each attempt gets all.
func (m *mixed) readAll(topic string, group ...kgo.Opt) step {
	return func(ctx context.Context) error {
		opts := append([]kgo.Opt{kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(mixedPace)}, group...)
		if len(group) > 0 {
			fromStart := func(_ context.Context, offsets map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
				for partition := range offsets[topic] {
					offsets[topic][partition] = kgo.NewOffset().AtStart()
				}
				return offsets, nil
			}
			opts = append(opts, kgo.DisableAutoCommit(), kgo.AdjustFetchOffsetsFn(fromStart))
		}
		cl := open(m.t, m.Bootstrap(), opts...)
		defer cl.Close()
		for keys := map[string]bool{}; len(keys) < churnRecords; {
			fetches := cl.PollFetches(ctx)
			if err := fetches.Err(); err != nil {
				return fmt.Errorf("read keys %v: %w", slices.Sorted(maps.Keys(keys)), err)
			}
			fetches.EachRecord(func(r *kgo.Record) { keys[string(r.Key)] = true })
		}
		if len(group) == 0 {
			return nil
		}
		return cl.CommitUncommittedOffsets(ctx)
	}
}

// joinShareGroup takes a record and leaves without acknowledging it.
func (m *mixed) joinShareGroup(ctx context.Context, name string) error {
	cl := open(m.t, m.Bootstrap(), kgo.ShareGroup(name), kgo.ConsumeTopics(name), kgo.FetchMaxWait(mixedPace))
	defer cl.Close()
	for ctx.Err() == nil { // The group starts at the end of the topic.
		if err := cl.ProduceSync(ctx, &kgo.Record{Topic: name}).FirstErr(); err != nil {
			return err
		}
		briefly, cancel := context.WithTimeout(ctx, time.Second)
		taken := cl.PollFetches(briefly).NumRecords()
		cancel()
		if taken > 0 {
			return nil
		}
	}
	return ctx.Err()
}

// joinStreamsGroup waits for the tasks of a topology that reads the topic, and leaves.
func (m *mixed) joinStreamsGroup(ctx context.Context, name string) error {
	found := kadm.NewClient(m.client).FindGroupCoordinators(ctx, name)[name]
	if found.Err != nil {
		return found.Err
	}
	coordinator, none := m.client.Broker(int(found.NodeID)), []kmsg.TaskIDs{}
	request := kmsg.StreamsGroupHeartbeatRequest{
		Group: name, MemberID: name, ProcessID: &name, RebalanceTimeoutMillis: 60_000, ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SubtopologyID: "0", SourceTopics: []string{name}}},
		},
	}
	const leave = -1
	for {
		response, err := request.RequestWith(ctx, coordinator)
		if err == nil {
			err = kerr.ErrorForCode(response.ErrorCode)
		}
		if err != nil || request.MemberEpoch == leave {
			return err
		}
		request = kmsg.StreamsGroupHeartbeatRequest{Group: name, MemberID: name, MemberEpoch: response.MemberEpoch, RebalanceTimeoutMillis: -1}
		if len(response.ActiveTasks) > 0 {
			request.MemberEpoch = leave
		}
		sleep(ctx, mixedPace)
	}
}

// churnTiered deletes a topic after reading it from the bucket.
func (m *mixed) churnTiered(round int) error {
	name := fmt.Sprint("tiered-", round)
	configs := map[string]*string{
		"remote.storage.enable": new("true"), "local.retention.ms": new("1"), "sluice.remote.upload.max.age.ms": new("1000"), "retention.ms": new("-1"),
	}
	offloaded := func(ctx context.Context) error {
		starts, err := kadm.NewClient(m.admin).ListLocalLogStartOffsets(ctx, name)
		if err = errors.Join(err, starts.Error()); err == nil && starts[name][0].Offset+starts[name][1].Offset < churnRecords {
			err = fmt.Errorf("the local logs start at %v", starts[name])
		}
		return err
	}
	return m.persist(m.createTopic(name, configs), m.fill(name), offloaded, m.readAll(name), m.deleteTopic(name))
}

// churnLopsided creates a topic on one broker, and reads it once the balancer has moved a partition.
func (m *mixed) churnLopsided(round int) error {
	name, first := fmt.Sprint("lopsided-", round), int32(1+round%3)
	replicas := []int32{first, 1 + first%3}
	create := func(ctx context.Context) error {
		wanted := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
		wanted.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "retention.ms", Value: new("-1")}}
		for partition := range int32(4) {
			wanted.ReplicaAssignment = append(wanted.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: partition, Replicas: replicas})
		}
		cl := m.creator()
		defer cl.Close()
		response, err := (&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{wanted}, TimeoutMillis: 15_000}).RequestWith(ctx, cl)
		if err != nil {
			return err
		}
		return unless(kerr.ErrorForCode(response.Topics[0].ErrorCode), kerr.TopicAlreadyExists)
	}
	moved := func(ctx context.Context) error {
		topics, err := kadm.NewClient(m.admin).ListTopics(ctx, name)
		for _, p := range topics[name].Partitions {
			if slices.ContainsFunc(p.ISR, func(broker int32) bool { return !slices.Contains(replicas, broker) }) {
				return nil
			}
		}
		return cmp.Or(err, errors.New("no replica has moved"))
	}
	return m.persist(create, m.fill(name), moved, m.readAll(name), m.deleteTopic(name))
}

func (m *mixed) churnQueue(round int) error {
	name := fmt.Sprint("queue-", round)
	steps := []func(context.Context, *sqs.Client) error{
		func(ctx context.Context, c *sqs.Client) error {
			_, err := c.CreateQueue(ctx, &sqs.CreateQueueInput{QueueName: &name, Tags: map[string]string{"round": name}})
			return err
		},
		func(ctx context.Context, c *sqs.Client) error {
			_, err := c.SendMessage(ctx, &sqs.SendMessageInput{QueueUrl: &name, MessageBody: &name})
			return err
		},
		func(ctx context.Context, c *sqs.Client) error { // The message stays in flight.
			out, err := c.ReceiveMessage(ctx, &sqs.ReceiveMessageInput{QueueUrl: &name, WaitTimeSeconds: 2})
			if err == nil && (len(out.Messages) == 0 || *out.Messages[0].Body != name) {
				err = fmt.Errorf("received %v", out.Messages)
			}
			return err
		},
		func(ctx context.Context, c *sqs.Client) error {
			_, err := c.DeleteQueue(ctx, &sqs.DeleteQueueInput{QueueUrl: &name})
			if _, gone := errors.AsType[*types.QueueDoesNotExist](err); gone {
				return nil
			}
			return err
		},
	}
	attempts := round
	for _, request := range steps {
		err := m.persist(func(ctx context.Context) error {
			attempts++
			return request(ctx, m.sqs[attempts%len(m.sqs)])
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// churnSubject uses its own context, so that the IDs in the registry's history have no gaps.
func (m *mixed) churnSubject(round int) error {
	subject, client := fmt.Sprint(":.churn:subject-", round), m.registries[round%len(m.registries)]
	remove := func(how sr.DeleteHow) step {
		return func(ctx context.Context) error {
			_, err := client.DeleteSubject(ctx, subject, how)
			if refusal, ok := errors.AsType[*sr.ResponseError](err); ok && refusal.StatusCode == 404 {
				return nil
			}
			return err
		}
	}
	register := func(ctx context.Context) error {
		_, err := client.RegisterSchema(ctx, subject, sr.Schema{Schema: fmt.Sprintf(`{"type":"fixed","name":"Churn","size":%d}`, round+1)}, -1, -1)
		return err
	}
	return m.persist(register, remove(sr.SoftDelete), remove(sr.HardDelete))
}

// churnMirror migrates a topic from the source, and then removes the mirror and both topics.
func (m *mixed) churnMirror(source string, round int) error {
	name := fmt.Sprint("migrated-", round)
	cl, err := kgo.NewClient(kgo.SeedBrokers(source), kgo.DefaultProduceTopic(name), kgo.AllowAutoTopicCreation())
	if err != nil {
		return err
	}
	defer cl.Close()
	for key := range churnRecords {
		if err := cl.ProduceSync(m.t.Context(), kgo.KeyStringRecord(strconv.Itoa(key), name)).FirstErr(); err != nil {
			return err
		}
	}
	mirror := func(args ...string) step {
		return func(ctx context.Context) error {
			args := slices.Concat([]string{"mirror"}, args, []string{"-b", strings.Join(m.Bootstrap(), ",")}, commandLogin())
			out, err := exec.CommandContext(ctx, sluicetest.Binary(m.t), args...).CombinedOutput()
			if err != nil && !strings.Contains(string(out), "with that name exists") {
				return fmt.Errorf("%w: %s", err, out)
			}
			return nil
		}
	}
	deleteOnSource := func(ctx context.Context) error {
		_, err := kadm.NewClient(cl).DeleteTopic(ctx, name)
		return err
	}
	return m.persist(mirror("create", name, "--from", source, "--topics", name), m.readAll(name),
		mirror("delete", name, "--force", "--if-exists"), m.deleteTopic(name), deleteOnSource)
}

// churnConnections closes a connection to each port of a node in the middle of a request, and
// another before the TLS handshake. The node may be down.
func (m *mixed) churnConnections(round int) error {
	node := round % len(m.Nodes)
	const partialHTTP = "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100\r\n\r\n{"
	for address, request := range map[string]string{
		m.Nodes[node].Address: "\x00\x00\x01\x00\x00\x03", m.Nodes[node].Admin: partialHTTP,
		m.address(node, registryPort): partialHTTP, m.address(node, sqsPort): partialHTTP,
	} {
		dialer := &net.Dialer{Timeout: time.Second}
		if conn, err := dialer.Dial("tcp", address); err == nil {
			conn.Close()
		}
		if conn, err := tls.DialWithDialer(dialer, "tcp", address, clientTLS); err == nil {
			fmt.Fprint(conn, request)
			conn.Close()
		}
	}
	return nil
}
