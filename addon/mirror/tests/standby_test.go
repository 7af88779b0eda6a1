package tests

// The data path of a mirror: what a standby follows, and what it asks of its source.

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/mirror/mirrors"
	"sluice/addon/mirror/status"
	"sluice/addon/registry/schemas"
	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/broker/memnet"
	"sluice/client"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/mirror/definition"
	"sluice/protocol/schemawire"
)

func withAdminPorts(source, destination *broker.Config) {
	source.Admin, destination.Admin = "old:9644", "new:9644"
}

// sumOfMetric adds up the samples whose names and labels match a pattern.
func sumOfMetric(c *brokertest.Cluster, address, pattern string) (sum float64) {
	c.Helper()
	response, err := c.HTTP().Get("http://" + address + "/metrics")
	c.Must(err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	c.Must(err)
	for _, sample := range regexp.MustCompile(`(?m)^`+pattern+` (\S+)$`).FindAllStringSubmatch(string(body), -1) {
		value, err := strconv.ParseFloat(sample[1], 64)
		c.Must(err)
		sum += value
	}
	return sum
}

func sendBytes(c *brokertest.Cluster, topic string, count, size int) {
	c.Helper()
	producer := c.Client(kgo.ProducerBatchMaxBytes(9_000_000), kgo.ProducerBatchCompression(kgo.NoCompression()))
	for range count {
		c.Must(producer.ProduceSync(c.Context(), &kgo.Record{Topic: topic, Value: make([]byte, size)}).FirstErr())
	}
}

// A Java consumer sends 0.8 MB under this load.
func TestMirror_RequestBytes(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		const partitions, perSecond, seconds = 2000, 20, 20
		l.source.CreateTopic("t", partitions)
		l.create("t")
		l.awaitCopy("t")
		received := func() float64 {
			return sumOfMetric(l.source, "old:9644", `sluice_request_bytes_total\{.*\}`) - sumOfMetric(l.source, "old:9644", `sluice_request_bytes_total\{api="Produce"\}`)
		}
		producer := l.source.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
		writes := func() int64 { return logRanges(l.Cluster, "__sluice_state")["__sluice_state"][0].End }
		before, written := received(), writes()
		for i := range int32(perSecond * seconds) {
			l.Must(producer.ProduceSync(l.Context(), &kgo.Record{Topic: "t", Partition: i * 5}).FirstErr())
			l.Pass(time.Second / perSecond)
		}
		sent := received() - before
		t.Logf("the mirror has sent %.0f bytes", sent)
		if sent <= 0 || sent > 100_000 {
			t.Error("that is too much")
		}
		if count := writes() - written; count > 10 { // each has the entries of all partitions
			t.Errorf("the first records of the partitions have caused %d writes of the mirror's state", count)
		}
		l.awaitCopy("t")
	}, withAdminPorts)
}

func TestMirror_UnderAQuota(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("t", 1)
		sendBytes(l.source, "t", 12, 300_000)
		quota := kmsg.AlterClientQuotasRequestEntry{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "client-id", Name: new("sluice-mirror")}},
			Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "consumer_byte_rate", Value: 100_000}},
		}
		l.Must((&kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{quota}}).RequestWith(l.Context(), l.source.Kafka))
		l.create("t")
		l.await("the copy", func(m mirrors.Mirror) bool {
			l.Equal(m.Failures(), "[]")
			return len(m.Partitions) == 1 && m.Partitions[0].End == 12
		})
		if checks := sumOfMetric(l.source, "old:9644", `sluice_request_bytes_total\{api="OffsetForLeaderEpoch"\}`); checks > 0 {
			t.Error("the mirror has checked its log again")
		}
	}, withAdminPorts)
}

func TestMirror_AFailingPartitionFailsTheService(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		failing := func() bool {
			return sumOfMetric(l.Cluster, "new:9644", `sluice_service_failing_seconds\{service="mirror-copier"\}`) > 0
		}
		l.source.CreateTopic("t", 1)
		l.create("t")
		l.awaitCopy("t")
		l.Equal(failing(), "false")
		l.Must(l.source.Controls.AddFault(broker.Fault{API: "Fetch", Error: "TOPIC_AUTHORIZATION_FAILED", Count: 5}))
		l.Eventually("the failure", failing)
		l.Eventually("the recovery", func() bool { return !failing() })
	}, withAdminPorts)
}

func TestMirror_FollowsPurges(t *testing.T) {
	t.Parallel()
	runMirror(t, 3, func(l mirrorLink) {
		topics := []string{"app-repartition", "archive"}
		for _, topic := range topics {
			l.source.CreateTopic(topic, 1, "retention.ms=86400000")
			sendEach(l.source, topic, "a", "b", "c")
		}
		l.create(".*")
		l.awaitCopy(topics...)
		l.Pass(time.Second)
		for _, topic := range topics {
			purgeBefore(l.source, topic, 2)
		}
		l.Eventually("the purge", func() bool { return logRanges(l.Cluster, topics[0])[topics[0]][0].Start == 2 })

		// The application finishes records that the mirror has never seen.
		l.pause()
		sendEach(l.source, topics[0], "finished", "open")
		purgeBefore(l.source, topics[0], 4)
		l.resume()
		l.Equal(l.awaitCopy(topics...).Partitions[0].Skipped, "[]")
		l.stop(mirror.Stop)
		l.Equal(committedValues(l.Cluster, topics[0]), "4:open")
		l.Equal(committedValues(l.Cluster, "archive"), "0:a 1:b 2:c")
	})
}

func TestMirror_FollowsThePurgesThatTheOperatorChooses(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		topics := []string{"app-repartition", "plain"}
		for _, topic := range topics {
			l.source.CreateTopic(topic, 1)
			sendEach(l.source, topic, "a", "b")
		}
		spec := mirror.Spec{Topics: topics, FollowPurges: mirror.NoPurges}
		l.createWith(definition.Source{}, spec)
		l.awaitCopy(topics...)
		for _, topic := range topics {
			purgeBefore(l.source, topic, 1)
			l.Pass(time.Minute)
			l.Equal(committedValues(l.Cluster, topic), "0:a 1:b")
		}
		spec.FollowPurges = mirror.AllPurges
		l.change(mirrors.Change{Spec: &spec})
		l.Pass(time.Minute)
		for _, topic := range topics {
			l.Equal(committedValues(l.Cluster, topic), "1:b")
		}
	})
}

func TestMirror_GoesBackToASourceThatHasPurged(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("t", 1)
		sendEach(l.source, "t", "purged", "kept")
		l.create("t")
		l.awaitCopy("t")
		purgeBefore(l.source, "t", 1)
		l.switchOver(mirrors.Stop{})
		back := l.back()
		back.create("t")
		back.awaitCopy("t")
		l.Contains(back.switchOver(mirrors.Stop{}).Audit, "t-0 has deleted offsets 0 to 0")
		l.Equal(committedValues(l.source, "t"), "1:kept")
	})
}

func TestMirror_StopsACopyWithAShorterRetention(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("t", 1)
		l.source.Send("t", "expired here")
		l.create("t")
		l.awaitCopy("t")
		l.Set(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "1000")
		l.Pass(time.Minute)
		l.Equal(l.verify(false).Loses, "false")
		l.Contains(l.switchOver(mirrors.Stop{}).Audit, "t-0 has deleted offsets 0 to 0")
	}, func(_, destination *broker.Config) {
		destination.Overrides["log.retention.check.interval.ms"] = "10000"
	})
}

func TestMirror_StopWaitsForRecordsThatAnInheritedRetentionHasDeleted(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("t", 1, "retention.ms=60000")
		l.source.Send("t", "expired here")
		l.create("t")
		l.awaitCopy("t")
		l.pause()
		l.source.Set(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "-1")
		l.Pass(2 * time.Minute)
		l.resume()
		l.stopWaitsFor("t-0 has deleted offsets 0 to 0")
	}, func(_, destination *broker.Config) {
		destination.Overrides["log.retention.check.interval.ms"] = "10000"
	})
}

func TestMirror_BatchAboveSegmentBytes(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("t", 1, "max.message.bytes=9000000")
		sendBytes(l.source, "t", 1, 2_000_000)
		l.source.Set(kmsg.ConfigResourceTypeTopic, "t", "segment.bytes", "1048576")
		l.create("t")
		l.awaitCopy("t")
		l.Pass(time.Minute)
		sendEach(l.source, "t", "small")
		l.awaitCopy("t")
		l.sameRecords("t")
	})
}

func TestMirror_MissedAbortMarker(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("t", 1, "cleanup.policy=compact", "delete.retention.ms=60000", "max.compaction.lag.ms=1000")
		producer := openTransaction(l.source, "x", "t")
		send := func(key string) {
			l.Must(producer.ProduceSync(l.Context(), &kgo.Record{Topic: "t", Key: []byte(key), Value: []byte(key)}).FirstErr())
		}
		send("aborted")
		l.create("t")
		l.awaitCopy("t")
		l.pause()
		l.Must(producer.EndTransaction(l.Context(), kgo.TryAbort))
		l.Must(producer.BeginTransaction())
		send("committed")
		l.Must(producer.EndTransaction(l.Context(), kgo.TryCommit))
		for range 6 {
			l.Pass(time.Minute)
			l.source.Send("t", "filler:1")
		}
		if marker, kept := recordsByOffset(l.source, "t", 0)[1]; kept {
			t.Fatal("the source has kept ", marker)
		}
		l.Set(kmsg.ConfigResourceTypeTopic, "t", "cleanup.policy", "delete") // or the mirror would copy it again
		l.resume()
		l.accept(l.awaitState(status.Stale))
		l.awaitCopy("t")
		l.Restart(1)
		l.stop(mirror.Stop)
		if values := committedValues(l.Cluster, "t"); !strings.HasPrefix(values, "2:committed") {
			t.Error(values)
		}
	})
}

func TestMirror_RestartWithoutItsSeed(t *testing.T) {
	t.Parallel()
	runMirror(t, 3, func(l mirrorLink) {
		l.source.CreateTopic("t", 1)
		source := definition.Source{Seeds: l.source.Addresses()[2:]}
		l.Must(mirrors.Create(l.Context(), l.Kafka, l.name, source, mirror.Spec{Topics: []string{".*"}}))
		l.awaitCopy("t")
		l.Pass(time.Second)
		l.source.CreateTopic("later", 1)
		l.Must(l.source.Nodes[2].Stop(l.Context()))
		for node := range int32(3) {
			l.Restart(node + 1)
		}
		l.source.Send("t", "a")
		l.source.Send("later", "a")
		l.awaitCopy("t", "later")
		l.awaitState(status.Running)

		// Another address gets none of the brokers that this one has led to.
		l.change(mirrors.Change{Source: &definition.Source{Seeds: []string{"nowhere:1"}}})
		l.awaitState(status.Unreachable)
	}, func(source, _ *broker.Config) { source.Overrides["default.replication.factor"] = "3" })
}

func TestMirror_SchemaBeforeItsRecord(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		open := func(address string) *schemas.Client {
			c, err := schemas.New(schemas.Options{URL: address, HTTP: l.HTTP()})
			l.Must(err)
			return c
		}
		theirs, ours := open("http://old:8081"), open("http://new:8081")
		send := func(subject, text string) {
			v, err := theirs.Register(l.Context(), subject, schemas.Definition{Text: text}, false)
			l.Must(err)
			l.Must(l.source.Kafka.ProduceSync(l.Context(), &kgo.Record{Topic: "t", Value: []byte{0, 0, 0, 0, byte(v.ID), 2}}).FirstErr())
		}
		from := func(registry string) definition.Source {
			return definition.Source{Seeds: l.source.Addresses(), Registry: &definition.Registry{URL: registry}}
		}
		l.source.CreateTopic("t", 1)
		l.source.CreateTopic("plain", 1)
		l.createWith(from("http://old:8081"), mirror.Spec{Topics: []string{".*"}})
		l.awaitCopy("t")
		for i, text := range []string{`"int"`, `"long"`} {
			send(fmt.Sprint("s", i), text)
			l.awaitCopy("t")
			l.Must(ours.Version(l.Context(), fmt.Sprint("s", i), 1))
		}

		l.Must(theirs.Register(l.Context(), "in-header", schemas.Definition{Text: `"double"`}, false))
		v, err := theirs.Version(l.Context(), "in-header", 1)
		l.Must(err)
		guid, err := schemawire.ParseGUID(v.GUID)
		l.Must(err)
		ref := schemawire.Ref{GUID: guid, HasGUID: true}
		inHeader := func() {
			r := &kgo.Record{Topic: "plain", Value: []byte("bare"), Headers: []kgo.RecordHeader{{Key: schemawire.ValueHeader, Value: ref.Append(nil)}}}
			l.Must(l.source.Kafka.ProduceSync(l.Context(), r).FirstErr())
			l.awaitCopy("plain")
		}
		inHeader()
		l.Must(ours.ByRef(l.Context(), ref, ""))

		// A client may still look its schema up by registering it.
		l.Must(ours.Register(l.Context(), "s0", schemas.Definition{Text: `"int"`}, false))
		_, err = ours.Register(l.Context(), "own", schemas.Definition{Text: `"string"`}, false)
		l.Contains(err, "read-only while mirror old copies it")

		// Without the source's registry, only the records of a new schema wait.
		l.change(mirrors.Change{Source: new(from("http://nowhere:1"))})
		send("s0", `"int"`)
		l.awaitCopy("t")
		inHeader()
		send("s2", `"bytes"`)
		l.source.Send("plain", "a")
		l.awaitCopy("plain")
		m := l.await("the wait", func(m mirrors.Mirror) bool {
			return strings.Contains(fmt.Sprint(m.Partitions), "wait for their schemas")
		})
		l.Equal(m.Partitions[1].End, "3")

		l.change(mirrors.Change{Source: new(from("http://old:8081"))})
		l.stop(mirror.Stop)
		l.Must(ours.Register(l.Context(), "own", schemas.Definition{Text: `"string"`}, false))
	}, func(source, destination *broker.Config) {
		source.SchemaRegistry, destination.SchemaRegistry = "old:8081", "new:8081"
	})
}

func TestMirror_LoginFile(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	runMirror(t, 1, func(l mirrorLink) {
		write := func(password string) {
			text := "from=old:9092\nsasl-mechanism=SCRAM-SHA-512\nsasl-user=reader\nsasl-password=" + password
			l.Must(os.WriteFile(filepath.Join(dir, "old.properties"), []byte(text), 0o600))
		}
		l.source.CreateTopic("t", 1)
		l.source.Send("t", "a")
		l.createWith(definition.Source{LoginFile: "old"}, mirror.Spec{Topics: []string{"t"}})
		l.Contains(l.awaitState(status.Denied).Failures(), "old.properties is missing")
		write("wrong")
		l.await("the refusal", func(m mirrors.Mirror) bool {
			return strings.Contains(fmt.Sprint(m.Failures()), "SASL_AUTHENTICATION_FAILED")
		})
		write("hidden")
		l.awaitCopy("t")

		l.change(mirrors.Change{Source: &definition.Source{Seeds: []string{"new:19092"}, LoginFile: "old"}})
		l.Contains(l.awaitState(status.Denied).Failures(), "does not list")
		path := definition.Source{Seeds: l.source.Addresses(), LoginFile: "../old"}
		l.Contains(mirrors.Alter(l.Context(), l.Kafka, mirrors.Mirror{Name: l.name}, mirrors.Change{Source: &path}), "without its directory")
		l.Contains(alterLoginDir(l.Context(), l.Cluster), "dynamically")
	}, func(source, destination *broker.Config) {
		source.Users = []broker.User{{Name: "reader", Password: "hidden"}}
		destination.Overrides["sluice.mirror.login.dir"] = dir
	})
}

func alterLoginDir(ctx context.Context, c *brokertest.Cluster) error {
	return client.AlterConfigs(ctx, c.Kafka, kmsg.ConfigResourceTypeBroker, "1", client.ConfigChange{Name: "sluice.mirror.login.dir", Value: new("/")})
}

// On its way from the source, a batch gets other content than its checksum says.
func TestMirror_WrongChecksum(t *testing.T) {
	t.Parallel()
	var network *memnet.Network
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("t", 1)
		sendEach(l.source, "t", "intact", "original", "later")
		listener, err := network.Listen("old:9093")
		l.Must(err)
		defer listener.Close()
		go relayDamaged(l.Context(), listener, network, "old:9092")
		l.Must(mirrors.Create(l.Context(), l.Kafka, l.name, definition.Source{Seeds: []string{"old:9093"}}, mirror.Spec{Topics: []string{"t"}}))
		l.Contains(l.awaitState(status.Unreadable).Failures(), "offset 1 has a wrong checksum")
		l.Equal(committedValues(l.Cluster, "t"), "0:intact")
		l.pause()
	}, func(source, _ *broker.Config) { network = source.Network })
}

// relayDamaged passes connections on to port 9092. Its responses advertise port 9093, and have a changed value.
func relayDamaged(ctx context.Context, listener net.Listener, network *memnet.Network, address string) {
	damage := strings.NewReplacer("original", "tampered", "old\x00\x00\x23\x84", "old\x00\x00\x23\x85")
	for {
		near, err := listener.Accept()
		if err != nil {
			return
		}
		far, err := network.DialContext(ctx, "tcp", address)
		if err != nil {
			near.Close()
			continue
		}
		go func() {
			_, _ = io.Copy(far, near)
			far.Close()
		}()
		go func() {
			defer near.Close()
			for size := make([]byte, 4); ; {
				if _, err := io.ReadFull(far, size); err != nil {
					return
				}
				frame, _ := io.ReadAll(io.LimitReader(far, int64(binary.BigEndian.Uint32(size))))
				_, _ = damage.WriteString(near, string(size)+string(frame))
			}
		}()
	}
}
