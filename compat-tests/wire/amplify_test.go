package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
)

// TestBadInput_Repetition: the same large thing asked for again and again in one request must not become one enormous answer.
func TestBadInput_Repetition(t *testing.T) {
	p := own(t, "--log-level", "warn")
	setup := sluicetest.Dial(t, p.Address)
	topic := fresh("many")
	id := createTopic(t, setup, topic, 100)
	m := memberOf(t, p.Address, fresh("large"), lastGroupVersions)
	m.subscribed = []string{strings.Repeat("x", 30_000)}
	m.sessionMs = 300_000
	form(t, m)
	noted := fresh("noted")
	commit := commitRequest(noted, topic, id, 1, 0)
	commit.Topics[0].Partitions[0].Metadata = kmsg.StringPtr(strings.Repeat("x", 4000))
	waitForCoordinator(t, setup, noted)
	mustCommit(t, setup, 9, commit)
	b := startBystander(t, p.Address)

	const times = 20_000
	metadata := kmsg.NewPtrMetadataRequest()
	configs := kmsg.NewPtrDescribeConfigsRequest()
	configs.IncludeDocumentation, configs.IncludeSynonyms = true, true
	groups := kmsg.NewPtrDescribeGroupsRequest()
	offsets, partitionsOfOne := kmsg.NewPtrOffsetFetchRequest(), kmsg.NewPtrOffsetFetchRequest()
	one := kmsg.NewOffsetFetchRequestGroup()
	one.Group, one.Topics = noted, []kmsg.OffsetFetchRequestGroupTopic{{Topic: topic, Partitions: make([]int32, 10*times)}}
	partitionsOfOne.Groups = append(partitionsOfOne.Groups, one)
	find := kmsg.NewPtrFindCoordinatorRequest()
	listed := kmsg.NewPtrListOffsetsRequest()
	listed.ReplicaID = -1
	listed.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic}}
	fetched := fetchRequest(topic, id, 0, 0)
	dirs := kmsg.NewPtrDescribeLogDirsRequest()
	producers := kmsg.NewPtrDescribeProducersRequest()
	partitions := kmsg.NewPtrDescribeTopicPartitionsRequest()
	epochs := kmsg.NewPtrOffsetForLeaderEpochRequest()
	for range times {
		named := kmsg.NewMetadataRequestTopic()
		named.Topic = &topic
		metadata.Topics = append(metadata.Topics, named)
		configs.Resources = append(configs.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1"})
		groups.Groups = append(groups.Groups, m.group)
		g := kmsg.NewOffsetFetchRequestGroup()
		g.Group = noted
		offsets.Groups = append(offsets.Groups, g)
		find.CoordinatorKeys = append(find.CoordinatorKeys, m.group)
		o := kmsg.NewListOffsetsRequestTopicPartition()
		o.Timestamp = -1
		listed.Topics[0].Partitions = append(listed.Topics[0].Partitions, o)
		fetched.Topics[0].Partitions = append(fetched.Topics[0].Partitions, fetched.Topics[0].Partitions[0])
		dirs.Topics = append(dirs.Topics, kmsg.DescribeLogDirsRequestTopic{Topic: topic, Partitions: []int32{0}})
		producers.Topics = append(producers.Topics, kmsg.DescribeProducersRequestTopic{Topic: topic, Partitions: []int32{0}})
		partitions.Topics = append(partitions.Topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: topic})
		epochs.Topics = append(epochs.Topics, kmsg.OffsetForLeaderEpochRequestTopic{Topic: topic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{kmsg.NewOffsetForLeaderEpochRequestTopicPartition()}})
	}
	for _, req := range []kmsg.Request{metadata, configs, groups, offsets, partitionsOfOne, find, listed, fetched, dirs, producers, partitions, epochs} {
		req.SetVersion(min(req.MaxVersion(), 9))
		frame := kmsg.NewRequestFormatter(kmsg.FormatterClientID("wire")).AppendRequest(nil, req, 1)
		before := p.ResidentBytes() // what earlier requests have left is in it: memory is given back to the system only after minutes
		c := sluicetest.Dial(t, p.Address)
		_ = c.SetDeadline(time.Now().Add(20 * time.Second))
		if _, err := c.Write(frame); err != nil {
			t.Fatal(err)
		}
		head := make([]byte, 4)
		_, err := io.ReadFull(c, head)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%s: neither an answer nor the end", kmsg.NameForKey(req.Key()))
		}
		answer := "the connection was ended"
		if err == nil {
			answer = fmt.Sprintf("an answer of %d bytes", binary.BigEndian.Uint32(head))
		}
		during := (p.ResidentBytes() - before) >> 20
		t.Logf("%s, %d bytes asked: %s, %d MiB more", kmsg.NameForKey(req.Key()), len(frame), answer, during)
		if during > mostForOne>>20 {
			t.Errorf("%s: %d MiB for one request", kmsg.NameForKey(req.Key()), during)
		}
		c.Close()
	}
	wantAlive(t, p)
	b.undisturbed(t)
}

// mostForOne is what one request may take, decoded, while it is served, and encoded.
const mostForOne = 400 << 20

// TestBadInput_RepetitionByMany: many such answers at once, which nobody reads, are made one after the other, and no more of them when they fill the memory.
func TestBadInput_RepetitionByMany(t *testing.T) {
	const limit = 32 << 20
	t.Setenv("GOMEMLIMIT", fmt.Sprint(16*limit)) // Large responses get a sixteenth.
	p := own(t, "--set", fmt.Sprintf("socket.request.max.bytes=%d", limit), "--set", fmt.Sprintf("queued.max.request.bytes=%d", limit))
	topic := fresh("many")
	createTopic(t, sluicetest.Dial(t, p.Address), topic, 1)
	configs := kmsg.NewPtrDescribeConfigsRequest()
	for range 12_000 {
		configs.Resources = append(configs.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic})
	}
	configs.SetVersion(4)
	frame := kmsg.NewRequestFormatter(kmsg.FormatterClientID("wire")).AppendRequest(nil, configs, 1)
	before, most := p.ResidentBytes(), int64(0)
	const clients = 30
	var served atomic.Int32
	for range clients {
		conn := sluicetest.Dial(t, p.Address)
		if _, err := conn.Write(frame); err != nil {
			t.Fatal(err)
		}
		go func() {
			_, _ = conn.Read(make([]byte, 1)) // The broker may also close the connection.
			served.Add(1)
		}()
	}
	sluicetest.Until(t, 2*time.Minute, "every response has begun", func() bool {
		most = max(most, p.ResidentBytes()-before)
		return served.Load() == clients
	})
	if !strings.Contains(p.Output(), "too slowly") {
		t.Error("the broker has closed no connection to free its response")
	}
	t.Logf("%d MiB more", most>>20)
	if most > mostForOne+4*limit {
		t.Errorf("%d MiB for 30 requests", most>>20)
	}
	wantAlive(t, p)
}

// TestBadInput_SessionAskedByMany: the next fetch of a session is some bytes long, and its answer may have every partition of the session. Who does not read
// such answers gets no more of them when they fill the memory.
func TestBadInput_SessionAskedByMany(t *testing.T) {
	const limit = 32 << 20
	// By default up to half of the resident memory is garbage, which is as much as the unread responses.
	t.Setenv("GOGC", "20")
	p := own(t, "--set", fmt.Sprintf("socket.request.max.bytes=%d", limit), "--set", fmt.Sprintf("queued.max.request.bytes=%d", limit))
	fetch := kmsg.NewPtrFetchRequest()
	fetch.ReplicaID, fetch.MaxBytes, fetch.SessionEpoch = -1, 1000, 0 // which asks for a session
	asked := kmsg.NewFetchRequestTopic()
	asked.Topic = fresh("nosuch")
	for i := range int32(200_000) {
		partition := kmsg.NewFetchRequestTopicPartition()
		partition.Partition = i
		asked.Partitions = append(asked.Partitions, partition)
	}
	fetch.Topics = append(fetch.Topics, asked)
	first := sluicetest.Ask[*kmsg.FetchResponse](sluicetest.Dial(t, p.Address), fetch, 12)
	if first.SessionID == 0 {
		t.Fatalf("no session: %v", first.ErrorCode)
	}
	next := kmsg.NewPtrFetchRequest()
	next.ReplicaID, next.MaxBytes, next.SessionID, next.Version = -1, 1000, first.SessionID, 12
	for next.SessionEpoch = 1; next.SessionEpoch <= 30; next.SessionEpoch++ {
		conn := sluicetest.Dial(t, p.Address)
		if _, err := conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("wire")).AppendRequest(nil, next, 1)); err != nil {
			t.Fatal(err)
		}
		if _, err := conn.Read(make([]byte, 1)); err != nil { // an epoch is only good after the one before
			break
		}
	}
	resident := p.ResidentBytes()
	t.Logf("%d MiB after %d answers", resident>>20, next.SessionEpoch-1)
	if resident > mostForOne+4*limit {
		t.Errorf("%d MiB resident", resident>>20)
	}
	// The broker refuses the next fetch or closes the slow readers, whichever limit it reaches first.
	sluicetest.Until(t, 10*time.Second, "a connection is closed for memory", func() bool { return strings.Contains(p.Output(), "(queued.max.request.bytes)") })
	wantAlive(t, p)
}
