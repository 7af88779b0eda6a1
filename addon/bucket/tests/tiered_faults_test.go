package tests

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

// After an unclean election the bucket has two histories of the same offsets. Only the new one is read,
// also by the former leader, which had offloaded past the point where they part.
func TestTiered_UncleanElection(t *testing.T) {
	inTierLab(t, 3, nil, "", func(l *tierLab) {
		_, err := l.adm.AlterPartitionAssignments(l.Ctx, kadm.AlterPartitionAssignmentsReq{"t": {0: {2, 3}}})
		l.Must(err)
		l.Eventually("two replicas", func() bool { return len(l.Partition().Replicas) == 2 && len(l.Partition().ISR) == 2 })
		l.Must(l.alter("min.insync.replicas=1 local.retention.ms=3600000"))
		l.Must(l.Controls.MoveLeader(l.Ctx, "t", 0, 2))
		work := l.BeginWork()
		l.write(20)
		l.Must(l.Controls.StopNode(l.Ctx, 3))
		for range 40 {
			l.Produce(l.cl, kgo.StringRecord("lost"))
		}
		l.Must(l.alter("local.retention.ms=1000"))
		l.awaitOffloaded()
		l.Must(errors.Join(l.Controls.SlowFollower(l.Ctx, 3, time.Minute), l.Controls.StartNode(l.Ctx, 3), l.Controls.StopNode(l.Ctx, 2), l.Controls.HealNode(l.Ctx, 3)))
		l.Must(l.alter("unclean.leader.election.enable=true"))
		l.Eventually("the unclean election", func() bool {
			_, _ = l.adm.ElectLeaders(l.Ctx, kadm.ElectLiveReplica, kadm.TopicsSet{"t": {0: {}}})
			return l.Partition().Leader == 3
		})
		l.cl = l.Connect(kgo.ProducerLinger(0))
		l.Want("the log end", l.offset(-1), "20")
		l.write(30)
		l.awaitOffloaded()
		l.wantValues(0)
		l.Must(l.Controls.StartNode(l.Ctx, 2))
		l.Eventually("the ISR", func() bool { return len(l.Partition().ISR) == 2 })
		l.Must(l.Controls.MoveLeader(l.Ctx, "t", 0, 2))
		l.write(30)
		l.awaitOffloaded()
		l.wantValues(0)
		l.Audit(work)
	})
}

func TestTiered_ACopyThatVanishedIsUploadedAgain(t *testing.T) {
	inTierLab(t, 1, onDisk(t), "local.retention.ms=-2", func(l *tierLab) {
		l.write(50)
		l.Eventually("the uploads", func() bool { return l.offset(-5) > 40 })
		l.Must(errors.Join(l.Controls.StopNode(l.Ctx, 1), os.Remove(l.objects(".log")[1]), l.Controls.StartNode(l.Ctx, 1)))
		l.Must(l.alter("local.retention.ms=1000"))
		l.awaitOffloaded()
		l.wantValues(0)
	})
}

func randomRecord(size int) *kgo.Record {
	r := &kgo.Record{Value: make([]byte, size)}
	_, _ = rand.Read(r.Value)
	return r
}

func TestTiered_UploadsFreeAFullDisk(t *testing.T) {
	// A file keeps the store from creating its directory, which the broker tries as soon as it runs.
	bucket := brokertest.NewBucket(t)
	if err := os.WriteFile(bucket.Dir, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	small := func(c *broker.Config) {
		c.TieredStorage = bucket.URL()
		c.Overrides["sluice.ephemeral.max.bytes"] = "8388608"
	}
	inTierLab(t, 1, small, "internal.segment.bytes=1000000 local.retention.ms=-2", func(l *tierLab) {
		produced := make(chan error, 40)
		for range cap(produced) {
			l.cl.Produce(l.Ctx, randomRecord(300_000), func(_ *kgo.Record, err error) { produced <- err })
		}
		l.idle()
		if end := l.offset(-1); end == 0 || end == 40 || l.offset(-4) != 0 {
			l.Fatalf("a full disk holds offsets %d to %d", l.offset(-4), end)
		}
		l.Must(os.Remove(bucket.Dir))
		for range cap(produced) {
			l.Must(<-produced)
		}
		l.Want("the records", len(l.Values("t")), "40")
	})
}

func TestTiered_TheCacheKeepsItsLimit(t *testing.T) {
	const limit = 8 << 20
	small := func(c *broker.Config) { c.Overrides["sluice.tiered.cache.bytes"] = "8388608" }
	inTierLab(t, 1, small, "internal.segment.bytes=12000000 max.message.bytes=11000000", func(l *tierLab) {
		cl := l.Connect(kgo.ProducerBatchMaxBytes(11_000_000), kgo.ProducerBatchCompression(kgo.NoCompression()))
		for range 40 {
			l.Produce(cl, randomRecord(400_000))
		}
		l.Produce(cl, randomRecord(10_000_000)) // larger than the cache
		l.awaitOffloaded()
		l.Want("the records", len(l.Values("t")), "41")
		cached, downloaded := l.metric("sluice_tiered_cache_bytes"), l.metric("sluice_tiered_downloaded_bytes_total")
		if cached > limit || downloaded > 27e6 {
			l.Fatalf("%v bytes are cached, and %v were downloaded", cached, downloaded)
		}
	})
}

func TestTiered_NodesNeedOnlyClusterAction(t *testing.T) {
	c := tieredConfig(brokertest.NewBucket(t))
	c.Overrides["sluice.tiered.storage"] = c.TieredStorage
	brokertest.RunLeastPrivilege(t, c.Overrides, func(c *brokertest.Separate) {
		c.Must(c.Admin.CreateTopic(c.Context(), 1, 3, settings("remote.storage.enable=true local.retention.ms=1000"), "t"))
		c.Must(c.Kafka.ProduceSync(c.Context(), &kgo.Record{Topic: "t"}).FirstErr())
		ctx, cancel := context.WithTimeout(c.Context(), time.Minute)
		defer cancel()
		l := &tierLab{Cluster: c.Cluster, Ctx: ctx, cl: c.Kafka}
		l.awaitOffloaded()
	})
}

// hangingS3 is a bucket that can stop answering for segments.
type hangingS3 struct {
	objects sync.Map
	hangs   atomic.Bool
}

func (s *hangingS3) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	content, exists := s.objects.Load(r.URL.Path)
	switch {
	case s.hangs.Load() && strings.HasSuffix(r.URL.Path, ".log"):
		<-r.Context().Done()
	case r.URL.Query().Has("list-type"):
		s.list(w, r.URL.Query().Get("prefix"))
	case exists && r.Header.Get("If-None-Match") != "":
		w.WriteHeader(http.StatusPreconditionFailed)
	case r.Method == http.MethodPut:
		s.objects.Store(r.URL.Path, body)
	case r.Method == http.MethodDelete:
		s.objects.Delete(r.URL.Path)
		w.WriteHeader(http.StatusNoContent)
	case !exists:
		w.WriteHeader(http.StatusNotFound)
	default:
		http.ServeContent(w, r, "", time.Unix(1, 0), bytes.NewReader(content.([]byte)))
	}
}

func (s *hangingS3) list(w io.Writer, prefix string) {
	fmt.Fprint(w, "<ListBucketResult>")
	for path, content := range s.objects.Range {
		if key := strings.TrimPrefix(path.(string), "/bucket/"); strings.HasPrefix(key, prefix) {
			fmt.Fprintf(w, "<Contents><Key>%s</Key><Size>%d</Size></Contents>", key, len(content.([]byte)))
		}
	}
	fmt.Fprint(w, "</ListBucketResult>")
}

func TestTiered_AHangingBucketDelaysNothingLocal(t *testing.T) {
	t.Parallel()
	bucket := new(hangingS3)
	server := httptest.NewServer(bucket)
	t.Cleanup(server.Close)
	c := tieredConfig(brokertest.Bucket{})
	c.TieredStorage = "s3://bucket/prefix?region=test&endpoint=" + server.URL
	c.Overrides["sluice.tiered.timeout.ms"] = "500"
	c.Environment = []string{"AWS_ACCESS_KEY_ID=key", "AWS_SECRET_ACCESS_KEY=secret", "AWS_EC2_METADATA_DISABLED=true"}
	l := &tierLab{Lab: brokertest.StartLab(t, 1, c)}
	l.cl = l.Connect(kgo.ProducerLinger(0))
	l.adm = kadm.NewClient(l.cl)
	topic, err := l.adm.CreateTopic(l.Ctx, 2, 1, settings("remote.storage.enable=true local.retention.ms=1"), "t")
	l.Must(err)
	l.write(3)
	l.awaitOffloaded()

	bucket.hangs.Store(true)
	l.Produce(l.cl, &kgo.Record{Partition: 1})
	request, remote, local := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition(), kmsg.NewFetchRequestTopicPartition()
	remote.PartitionMaxBytes, local.PartitionMaxBytes, local.Partition = 1000, 1000, 1
	request.MinBytes, request.MaxWaitMillis = 1, 60_000
	request.Topics = []kmsg.FetchRequestTopic{{Topic: "t", TopicID: topic.ID, Partitions: []kmsg.FetchRequestTopicPartition{remote, local}}}
	response, err := request.RequestWith(l.Ctx, l.cl.Broker(1))
	l.Must(err)
	if p := response.Topics[0].Partitions; p[0].ErrorCode != 0 || len(p[0].RecordBatches) > 0 || len(p[1].RecordBatches) == 0 {
		t.Fatalf("a fetch of a remote and a local partition: %+v", p)
	}
	l.Eventually("a timed out download", func() bool { return l.fetch(0).ErrorCode == kerr.KafkaStorageError.Code })
	l.Eventually("a timed out upload", func() bool { return l.metric(`sluice_tiered_upload_stalled_seconds{partition="1",topic="t"}`) > 1 })
	bucket.hangs.Store(false)
	l.Eventually("the retry", func() bool { return l.metric(`sluice_tiered_remote_segments{partition="1",topic="t"}`) == 1 })
	l.wantValues(0)
}
