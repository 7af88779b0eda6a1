package tests

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/doctor/health"
	"sluice/addon/mirror/mirrors"
	"sluice/addon/mirror/status"
	"sluice/addon/registry/schemas"
	"sluice/addon/setup"
	"sluice/addon/setup/provision"
	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/broker/config"
	"sluice/client/access"
	"sluice/internal/auth/acl"
	"sluice/internal/auth/credentials"
	"sluice/protocol/ext/idepoch"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/mirror/definition"
)

func TestMirror_LeastRights(t *testing.T) {
	t.Parallel()
	const password = "a-secret-of-the-source"
	secure := func(source, destination *broker.Config) {
		source.Users = []broker.User{{Name: "admin", Password: "x"}, {Name: "mirror", Password: password}}
		destination.Users = []broker.User{{Name: "admin", Password: "x"}, {Name: "tuner", Password: "x"}}
		for _, c := range []*broker.Config{source, destination} {
			c.Overrides["authorizer.class.name"], c.Overrides["super.users"] = config.StandardAuthorizer, "User:admin"
		}
	}
	allow := func(user string, kind acl.ResourceType, name string, op acl.Operation) acl.Binding {
		return acl.Binding{Type: kind, Pattern: acl.Literal, Name: name, Principal: "User:" + user, Host: "*", Operation: op, Permission: acl.Allow}
	}
	runMirror(t, 1, func(l mirrorLink) {
		grant := func(bindings ...acl.Binding) { l.Must(access.CreateACLs(l.Context(), l.source.Kafka, bindings)) }
		l.source.CreateTopic("t", 1, "retention.ms=3600000")
		l.source.Send("t", "a")
		commitOffset(l.source, "g", "t", 1)
		source := definition.Source{Seeds: l.source.Addresses(), Login: credentials.Login{Mechanism: credentials.Scram512, User: "mirror", Password: "wrong"}}
		spec := mirror.Spec{Topics: []string{"t"}}

		tuner := []acl.Binding{allow("tuner", acl.Cluster, acl.ClusterName, acl.AlterConfigs)}
		l.Must(access.CreateACLs(l.Context(), l.Kafka, tuner))
		l.refused(mirrors.Create(l.Context(), l.ClientAs("tuner"), l.name, source, spec), kerr.ClusterAuthorizationFailed)

		l.createWith(source, spec)
		l.awaitState(status.Denied)
		source.Login.Password = password
		grant(allow("mirror", acl.Topic, "t", acl.Read))
		l.change(mirrors.Change{Source: &source})
		l.Pass(10 * time.Second)
		l.Contains(l.awaitCopy("t").Notes, "denies DESCRIBE_CONFIGS")
		l.Equal(topicConfig(l.Cluster, "t", "retention.ms"), "-1")

		spec.ACLs = true
		l.change(mirrors.Change{Spec: &spec})
		l.awaitState(status.Denied)
		reader := allow("app", acl.Topic, "t", acl.Read)
		grant(allow("mirror", acl.Topic, "t", acl.DescribeConfigs), allow("mirror", acl.Group, "*", acl.Describe),
			allow("mirror", acl.Cluster, acl.ClusterName, acl.Describe), reader, allow("app", acl.Topic, "not-copied", acl.Read))
		l.Pass(time.Minute)
		m := l.awaitState(status.Running)
		l.Equal(fmt.Sprint(m.Notes, topicConfig(l.Cluster, "t", "retention.ms"), committedOffset(l.Cluster, "g", "t")), "[]36000001")
		local := func() []acl.Binding {
			all, err := access.DescribeACLs(l.Context(), l.Kafka, acl.Everything())
			l.Must(err)
			return all
		}
		if all := local(); len(all) != 2 || !slices.Contains(all, reader) {
			l.Errorf("the ACLs here are %v", all)
		}
		l.Must(access.DeleteACLs(l.Context(), l.source.Kafka, []acl.Filter{reader.Filter()}))
		l.Pass(time.Minute)
		if all := local(); len(all) != 1 || !slices.Contains(all, tuner[0]) {
			l.Errorf("after a deletion, the ACLs here are %v", all)
		}

		defaults, err := l.Admin.DescribeBrokerConfigs(l.Context())
		l.Must(err)
		own, err := l.Admin.DescribeBrokerConfigs(l.Context(), 1)
		l.Must(err)
		shown, err := json.Marshal([]any{defaults, own, m, l.Logs.All()})
		l.Must(err)
		if strings.Contains(string(shown), password) {
			l.Errorf("the password shows in %s", shown)
		}
		l.stop(mirror.Stop)
	}, secure)
}

func TestMirror_Schemas(t *testing.T) {
	t.Parallel()
	withRegistries := func(source, destination *broker.Config) {
		source.SchemaRegistry, destination.SchemaRegistry = "old:8081", "new:8081"
	}
	runMirror(t, 1, func(l mirrorLink) {
		open := func(address string) *schemas.Client {
			c, err := schemas.New(schemas.Options{URL: address, HTTP: l.HTTP()})
			l.Must(err)
			return c
		}
		theirs, ours := open("http://old:8081"), open("http://new:8081")
		register := func(c *schemas.Client, subject, text string) {
			l.Must(c.Register(l.Context(), subject, schemas.Definition{Text: text}, false))
		}
		has := func(subject string, id int32) func() bool {
			return func() bool {
				v, err := ours.Version(context.Background(), subject, 1)
				return err == nil && v.ID == id
			}
		}
		register(theirs, "a", `"int"`)
		register(theirs, "b", `"long"`)
		l.createWith(definition.Source{Registry: &definition.Registry{URL: "http://old:8081"}}, mirror.Spec{Topics: []string{"t"}})
		l.Eventually("the schemas", has("b", 2))
		// Only an import can still take an ID here.
		own := schemas.Stored{}
		own.Subject, own.Version, own.ID, own.Type, own.Text = "own", 1, 3, "AVRO", `"string"`
		l.Must(ours.Import(l.Context(), []schemas.Stored{own}))
		register(theirs, "c", `"bytes"`)
		l.Contains(l.awaitState(status.Conflict).Failures(), "cannot keep its ID 3")
		l.Must(ours.DeleteSubject(l.Context(), "own", false))
		l.Must(ours.DeleteSubject(l.Context(), "own", true))
		l.stop(mirror.Stop)
		if !has("c", 3)() {
			l.Error("the stop has not waited for the last schema")
		}
	}, withRegistries)
}

func TestMirror_ForcedStopSkipsTheSourcesIDs(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		register := func(address, subject, text string) int32 {
			c, err := schemas.New(schemas.Options{URL: address, HTTP: l.HTTP()})
			l.Must(err)
			v, err := c.Register(l.Context(), subject, schemas.Definition{Text: text}, false)
			l.Must(err)
			return v.ID
		}
		producerEpoch := func(c *brokertest.Cluster) idepoch.Epoch {
			id, _, err := c.Client().ProducerID(l.Context())
			l.Must(err)
			return idepoch.Of(id)
		}
		l.source.CreateTopic("t", 1)
		register("http://old:8081", "copied", `"int"`)
		l.createWith(definition.Source{Registry: &definition.Registry{URL: "http://old:8081"}}, mirror.Spec{Topics: []string{"t"}})
		l.awaitCopy("t")
		l.Equal(producerEpoch(l.Cluster), "0") // the broker now has a block of the source's IDs
		l.pause()
		l.Equal(register("http://old:8081", "late", `"long"`), "2")
		l.stop(mirror.Force)
		l.Equal(register("http://new:8081", "own", `"string"`), "1000002")
		l.Equal(producerEpoch(l.Cluster), "1")

		// The old source has had no loss, and learns of the standby's epoch from the records.
		l.Must(l.Client().ProduceSync(l.Context(), &kgo.Record{Topic: "t"}).FirstErr())
		back := l.back()
		back.create("t")
		back.awaitCopy("t")
		back.stop(mirror.Force)
		l.Equal(producerEpoch(l.source), "2")
	}, func(source, destination *broker.Config) {
		source.SchemaRegistry, destination.SchemaRegistry = "old:8081", "new:8081"
	})
}

func TestMirror_SetupFileMetricsAndFindings(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "setup.yaml")
	text := "mirrors:\n  - {name: old, from: 'old:9092', topics: t, exclude-groups: moved, start: 1h, sasl-user: reader, password-env: SECRET}\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	configure := func(source, destination *broker.Config) {
		source.Users = []broker.User{{Name: "reader", Password: "hidden"}}
		destination.Init, destination.Environment, destination.Admin = file, []string{"SECRET=hidden"}, "new:9644"
	}
	runMirror(t, 1, func(l mirrorLink) {
		get := func(path string) string {
			response, err := l.HTTP().Get("http://new:9644" + path)
			l.Must(err)
			defer response.Body.Close()
			body, err := io.ReadAll(response.Body)
			l.Must(err)
			return string(body)
		}
		l.source.CreateTopic("t", 1)
		l.source.Send("t", "a")
		l.Equal(l.awaitCopy("t").Spec.ExcludeGroups, "[moved]")
		l.Must(l.Nodes[0].Reset(l.Context()))
		l.awaitCopy("t")
		l.sameRecords("t")

		exported, omitted, err := provision.Cluster{Kafka: l.Kafka, Timeout: time.Minute}.Export(l.Context())
		l.Must(err)
		l.Contains(omitted, "mirror old is left out")
		if text := fmt.Sprint(exported); len(omitted) != 1 || strings.Contains(text, "mirror") {
			l.Errorf("the export is %s, without %v", text, omitted)
		}

		for topics, want := range map[string]string{"u": "sluice mirror stop old --force --topics t", "t, exclude: t": "keeps copying t", "'t|u'": "<nil>"} {
			edited, err := setup.ReadFrom(strings.NewReader("mirrors: [{name: old, from: 'old:9092', topics: "+topics+"}]"), "f")
			l.Must(err)
			_, err = provision.Cluster{Kafka: l.Kafka, Timeout: time.Minute}.Plan(l.Context(), edited, provision.Options{})
			l.Contains(err, want)
		}

		l.pause()
		l.Pass(11 * time.Minute)
		l.Contains(get("/metrics"), `sluice_mirror_lag_seconds{mirror="old",topic="t"} 66`)
		sendEach(l.source, "t", "b", "c")
		purgeBefore(l.source, "t", 2)
		l.resume()
		l.awaitState(status.Gap)
		l.Contains(get("/metrics"), `sluice_mirror_failures{mirror="old",state="gap"} 1`)
		b, err := health.ReadBroker(l.Context(), l.Kafka, 1, health.Reading{Configs: true})
		l.Must(err)
		l.Equal(health.Check(health.Cluster{Brokers: []health.Broker{b}, HasController: true}),
			"[{warning mirror-gap mirror old has a problem with t-0: the source has deleted offsets 1 to 1 before they were copied "+status.Gap.NextStep("old")+"}]")
	}, configure)
}

// The report of so many partitions needs several configs.
func TestMirror_ManyPartitionsAndALargeRecord(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("t", 300, "max.message.bytes=9000000")
		producer := l.source.Client(kgo.ProducerBatchMaxBytes(9_000_000), kgo.ProducerBatchCompression(kgo.NoCompression()))
		l.Must(producer.ProduceSync(l.Context(), &kgo.Record{Topic: "t", Value: make([]byte, 8_000_000)}).FirstErr())
		l.create("t")
		l.Equal(len(l.awaitCopy("t").Partitions), "300")
		l.stop(mirror.Stop)
	})
}

func TestMirror_TieredCopy(t *testing.T) {
	t.Parallel()
	bucket := t.TempDir()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("t", 1)
		l.source.Send("t", "skipped")
		purgeBefore(l.source, "t", 1)
		l.create("t")
		l.awaitCopy("t")
		for key, value := range map[string]string{"remote.storage.enable": "true", "local.retention.ms": "1000", "segment.ms": "1000"} {
			l.Set(kmsg.ConfigResourceTypeTopic, "t", key, value)
		}
		for _, value := range []string{"a", "b", "c"} {
			l.source.Send("t", value)
			l.Pass(time.Minute)
		}
		l.Eventually("the offload", func() bool {
			listed, err := l.Admin.ListLocalLogStartOffsets(l.Context(), "t")
			return err == nil && listed["t"][0].Offset >= 3
		})
		l.Restart(1)
		l.source.Send("t", "d")
		l.awaitCopy("t")
		l.stop(mirror.Stop)
		l.Send("t", "e")
		l.Equal(committedValues(l.Cluster, "t"), "1:a 2:b 3:c 4:d 6:e")
	}, func(_, destination *broker.Config) { destination.TieredStorage = "file://" + filepath.ToSlash(bucket) })
}

func TestMirror_FullDisk(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("t", 1, "segment.bytes=1048576")
		l.create("t")
		l.awaitCopy("t")
		l.Pass(time.Second)
		producer := l.source.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
		for range 50 {
			l.Must(producer.ProduceSync(l.Context(), &kgo.Record{Topic: "t", Value: make([]byte, 500_000)}).FirstErr())
		}
		m := l.await("the full disk", func(m mirrors.Mirror) bool { return m.Partitions[0].State == status.Blocked })
		purgeBefore(l.Cluster, "t", m.Partitions[0].End-1)
		l.awaitCopy("t")
		l.Equal(len(storedBatches(l.Cluster, "t", 0)), fmt.Sprint(51-m.Partitions[0].End))
	}, func(_, destination *broker.Config) { destination.Overrides["sluice.ephemeral.max.bytes"] = "20000000" })
}

func TestFirstBatch_ALiveProducerContinuesAfterAMirror(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("t", 1)
		before, after := brokertest.NewSequencer(l.source), brokertest.NewSequencer(l.Cluster)
		after.ID = before.ID
		before.SendSequence(1, 0, nil)
		l.create("t")
		l.awaitCopy("t")
		l.stop(mirror.Stop)
		after.SendSequence(1, 1, nil)
		after.SendSequence(1, 2, nil)
	})
}

func TestMirror_SetupFileCannotResumeAStoppedTopic(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		apply := func(topics string) error {
			file, err := setup.ReadFrom(strings.NewReader("mirrors: [{name: old, from: 'old:9092', topics: ["+topics+"]}]"), "f")
			l.Must(err)
			plan, err := provision.Cluster{Kafka: l.Kafka, Timeout: time.Minute}.Plan(l.Context(), file, provision.Options{})
			if err != nil {
				return err
			}
			return plan.Apply(l.Context(), func(provision.Step) {})
		}
		for _, topic := range []string{"a", "b"} {
			l.source.CreateTopic(topic, 1)
			l.source.Send(topic, "first")
		}
		l.Must(apply("a, b"))
		l.awaitCopy("a", "b")
		l.switchOver(mirrors.Stop{Topics: []string{"a"}, Force: true})
		l.Must(apply("a, b, c")) // a move in stages needs no edit of the file
		l.Must(apply("b"))
		l.Contains(apply("a, b"), "sluice mirror rejoin old --topics a")
		l.rejoin("a")
		l.Must(apply("a, b"))
		l.source.Send("a", "second")
		l.awaitCopy("a")
		l.sameRecords("a")
	})
}
