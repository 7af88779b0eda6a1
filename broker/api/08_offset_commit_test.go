package api

import (
	"context"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/group"
	"sluice/protocol/codec"
	"sluice/protocol/logrecord"
	"sluice/replication/metadata"
)

// newGroupScript creates a script's topics and a connection.
func newGroupScript(t *testing.T, w *groupsWorld) (*groupScript, *scriptClient) {
	t.Helper()
	s := &groupScript{t: t, address: w.serve(), prefix: "p"}
	c := s.dial("client")
	s.prepare(c)
	s.findCoordinators(c)
	return s, c
}

func (s *groupScript) fetched(c *scriptClient, version int16, group, topic string, partition int32) (offset int64, epoch int32) {
	s.t.Helper()
	r := c.send(s.fetch(version, group, topic))().(*kmsg.OffsetFetchResponse)
	if version < firstFetchManyGroups {
		p := r.Topics[0].Partitions[partition]
		return p.Offset, p.LeaderEpoch
	}
	p := r.Groups[0].Topics[0].Partitions[partition]
	return p.Offset, p.LeaderEpoch
}

func (s *groupScript) mustCommit(c *scriptClient, request *kmsg.OffsetCommitRequest) {
	s.t.Helper()
	for _, t := range c.send(request)().(*kmsg.OffsetCommitResponse).Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 {
				s.t.Fatalf("commit: %v", kerr.ErrorForCode(p.ErrorCode))
			}
		}
	}
}

// V19: the leader epoch of a commit is echoed, also after a restart.
func TestV19_CommittedLeaderEpoch(t *testing.T) {
	w := newGroupsWorld(t, nil)
	s, c := newGroupScript(t, w)
	s.mustCommit(c, s.commit(8, "g", "", -1, s.topic(), 0, 42))
	none := s.commit(8, "g", "", -1, s.topic(), 1, 43)
	none.Topics[0].Partitions[0].LeaderEpoch = -1
	s.mustCommit(c, none)
	for range 2 {
		for _, version := range []int16{5, 8, 10} {
			for partition, want := range []struct {
				offset int64
				epoch  int32
			}{{42, 3}, {43, -1}} {
				if offset, epoch := s.fetched(c, version, "g", s.topic(), int32(partition)); offset != want.offset || epoch != want.epoch {
					t.Errorf("version %d, partition %d: offset %d epoch %d, want %d and %d", version, partition, offset, epoch, want.offset, want.epoch)
				}
			}
		}
		w.restart()
	}
}

// V22: a recreated topic inherits no commits, in any version of OffsetFetch, before or after a restart.
func TestV22_RecreatedTopicHasNoCommits(t *testing.T) {
	w := newGroupsWorld(t, nil)
	s, c := newGroupScript(t, w)
	s.mustCommit(c, s.commit(8, "g", "", -1, s.topic(), 0, 42))
	remove := kmsg.NewPtrDeleteTopicsRequest()
	remove.Version, remove.TimeoutMillis, remove.TopicNames = 4, 10_000, []string{s.topic(), s.other()}
	if r := c.send(remove)().(*kmsg.DeleteTopicsResponse); r.Topics[0].ErrorCode != 0 {
		t.Fatalf("%+v", r)
	}
	s.prepare(c)
	for range 2 {
		for version := int16(1); version <= 10; version++ {
			if offset, _ := s.fetched(c, version, "g", s.topic(), 0); offset != -1 {
				t.Errorf("version %d: offset %d, want -1", version, offset)
			}
		}
		w.restart()
	}
}

// A commit that survived its topic's deletion is not returned for a new topic of the same name.
func TestOffsetFetch_StaleCommit(t *testing.T) {
	w := newGroupsWorld(t, nil)
	s, c := newGroupScript(t, w)
	s.mustCommit(c, s.commit(8, "g", "", -1, s.topic(), 0, 42))
	remove := kmsg.NewPtrDeleteTopicsRequest()
	remove.TopicNames = []string{s.topic(), s.other()}
	if _, err := w.Controller.Do(context.Background(), metadata.DeleteTopics(remove)); err != nil { // bypasses the coordinator
		t.Fatal(err)
	}
	s.prepare(c)
	for version := int16(1); version <= 10; version++ {
		if offset, _ := s.fetched(c, version, "g", s.topic(), 0); offset != -1 {
			t.Errorf("version %d: offset %d, want -1", version, offset)
		}
	}
}

// Unknown topic ids come last, as Kafka's OffsetFetchRequestTest expects.
func TestOffsetFetch_UnknownTopicIDsComeLast(t *testing.T) {
	w := newGroupsWorld(t, nil)
	s, c := newGroupScript(t, w)
	s.mustCommit(c, s.commit(8, "g", "", -1, s.topic(), 0, 42))
	request := s.fetch(10, "g", s.topic())
	known := request.Groups[0].Topics[0]
	unknown := kmsg.OffsetFetchRequestGroupTopic{TopicID: [16]byte{1}, Partitions: []int32{7}}
	request.Groups[0].Topics = []kmsg.OffsetFetchRequestGroupTopic{unknown, known}
	topics := c.send(request)().(*kmsg.OffsetFetchResponse).Groups[0].Topics
	if len(topics) != 2 || topics[0].TopicID != known.TopicID || topics[0].Partitions[0].Offset != 42 {
		t.Fatalf("%+v", topics)
	}
	if p := topics[1].Partitions[0]; topics[1].TopicID != unknown.TopicID || p.Partition != 7 || p.ErrorCode != kerr.UnknownTopicID.Code {
		t.Errorf("%+v", topics[1])
	}
}

// V20 (f): a JoinGroup version without a rebalance timeout uses the session timeout.
func TestV20f_NoRebalanceTimeout(t *testing.T) {
	w := newGroupsWorld(t, nil)
	s, c := newGroupScript(t, w)
	r := c.send(s.join(0, "", nil, "range"))().(*kmsg.JoinGroupResponse)
	if r.ErrorCode != 0 {
		t.Fatalf("%+v", r)
	}
	c.send(s.sync(0, r.MemberID, r.Generation, r.MemberID))()
	found := false
	log := w.log(group.Partition(s.group(), 50))
	b, err := log.Read(log.LogEndOffset()-1, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	for rec := range splitRecords(t, b) {
		v, err := logrecord.ParseGroupMetadataValue(rec.Value)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range v.Members {
			found = true
			if m.RebalanceTimeoutMillis != 20_000 || m.SessionTimeoutMillis != 20_000 {
				t.Errorf("timeouts %d and %d, want 20000 both", m.RebalanceTimeoutMillis, m.SessionTimeoutMillis)
			}
		}
	}
	if !found {
		t.Error("no member in the log")
	}
}

// The first FindCoordinator creates the topic. Concurrent requests also get the coordinator.
func TestFindCoordinator_FirstRequestsCreateTheTopic(t *testing.T) {
	w := newGroupsWorld(t, map[string]string{"offsets.topic.num.partitions": "7"})
	address := w.serve()
	var all sync.WaitGroup
	s := &groupScript{t: t, address: address}
	for range 8 {
		c := s.dial("client")
		all.Go(func() {
			r := kmsg.NewPtrFindCoordinatorRequest()
			r.Version, r.CoordinatorKey = 3, "g"
			if found := c.send(r)().(*kmsg.FindCoordinatorResponse); found.ErrorCode != 0 || found.NodeID != 1 || found.Host != "localhost" || found.Port != 9092 {
				t.Errorf("%+v", found)
			}
		})
	}
	all.Wait()
	w.awaitLoaded()
	if offset, _ := s.fetched(s.dial("client"), 8, "g", "none", 0); offset != -1 {
		t.Errorf("offset %d", offset)
	}
	topic, _ := w.Image().Topic(group.Topic)
	if len(topic.Partitions) != 7 {
		t.Errorf("%d partitions, want 7", len(topic.Partitions))
	}
	configs := w.Image().Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: group.Topic})
	if configs["cleanup.policy"] != "compact" || configs["compression.type"] != "producer" || configs["segment.bytes"] != "104857600" || len(configs) != 3 {
		t.Errorf("configs %v", configs)
	}
}

func TestFindCoordinator_TopicCannotBeCreated(t *testing.T) {
	w := newGroupsWorld(t, map[string]string{"offsets.topic.replication.factor": "3"})
	s := &groupScript{t: t, address: w.serve()}
	r := kmsg.NewPtrFindCoordinatorRequest()
	r.Version, r.CoordinatorKeys = 4, []string{"g"}
	found := s.dial("client").send(r)().(*kmsg.FindCoordinatorResponse).Coordinators[0]
	if found.ErrorCode != kerr.CoordinatorNotAvailable.Code || found.NodeID != -1 {
		t.Errorf("%+v", found)
	}
}

// Each API reports a missing coordinator in its own format.
func TestGroups_NotCoordinator(t *testing.T) {
	w := newGroupsWorld(t, nil)
	s, c := newGroupScript(t, w)
	for i := range w.runtime.Partitions() {
		w.runtime.Unload(int32(i), 1)
	}
	want := kerr.NotCoordinator.Code
	check := func(name string, code int16) {
		t.Helper()
		if code != want {
			t.Errorf("%s: code %d, want %d", name, code, want)
		}
	}
	check("JoinGroup", c.send(s.join(9, "", nil, "range"))().(*kmsg.JoinGroupResponse).ErrorCode)
	check("SyncGroup", c.send(s.sync(5, "x", 1))().(*kmsg.SyncGroupResponse).ErrorCode)
	check("Heartbeat", c.send(heartbeatOf(4, "g", "x", 1, nil))().(*kmsg.HeartbeatResponse).ErrorCode)
	leave := kmsg.NewPtrLeaveGroupRequest()
	leave.Version, leave.Group = 5, "g"
	check("LeaveGroup", c.send(leave)().(*kmsg.LeaveGroupResponse).ErrorCode)
	commit := s.commit(8, "g", "", -1, s.topic(), 0, 1)
	commit.Topics[0].Partitions = append(commit.Topics[0].Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: 9})
	committed := c.send(commit)().(*kmsg.OffsetCommitResponse).Topics[0].Partitions
	check("OffsetCommit", committed[0].ErrorCode)
	if committed[1].ErrorCode != kerr.UnknownTopicOrPartition.Code {
		t.Errorf("OffsetCommit, a partition that does not exist: code %d", committed[1].ErrorCode)
	}
	check("OffsetFetch 1", c.send(s.fetch(1, "g", s.topic()))().(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0].ErrorCode)
	check("OffsetFetch 7", c.send(s.fetch(7, "g", s.topic()))().(*kmsg.OffsetFetchResponse).ErrorCode)
	check("OffsetFetch 8", c.send(s.fetch(8, "g", s.topic()))().(*kmsg.OffsetFetchResponse).Groups[0].ErrorCode)
	check("DescribeGroups", c.send(describeOf(5, "g"))().(*kmsg.DescribeGroupsResponse).Groups[0].ErrorCode)
	check("DeleteGroups", c.send(deleteOf(2, "g"))().(*kmsg.DeleteGroupsResponse).Groups[0].ErrorCode)
	check("OffsetDelete", c.send(&kmsg.OffsetDeleteRequest{Group: "g"})().(*kmsg.OffsetDeleteResponse).ErrorCode)
	if list := c.send(kmsg.NewPtrListGroupsRequest())().(*kmsg.ListGroupsResponse); list.ErrorCode != 0 || len(list.Groups) != 0 {
		t.Errorf("ListGroups: %+v", list)
	}
}

// While the coordinator loads, heartbeats succeed so that members stay in the group. Other requests
// must retry.
func TestGroups_LoadInProgress(t *testing.T) {
	w := newGroupsWorld(t, nil)
	s, c := newGroupScript(t, w)
	s.mustCommit(c, s.commit(8, "g", "", -1, s.topic(), 0, 1))
	w.runtime.Close()
	log := w.log(group.Partition("g", 50))
	log.reading = make(chan struct{})
	w.start()
	if r := c.send(heartbeatOf(4, "g", "x", 1, nil))().(*kmsg.HeartbeatResponse); r.ErrorCode != 0 {
		t.Errorf("Heartbeat: %+v", r)
	}
	if r := c.send(s.fetch(8, "g", s.topic()))().(*kmsg.OffsetFetchResponse); r.Groups[0].ErrorCode != kerr.CoordinatorLoadInProgress.Code {
		t.Errorf("OffsetFetch: %+v", r)
	}
	if r := c.send(kmsg.NewPtrListGroupsRequest())().(*kmsg.ListGroupsResponse); r.ErrorCode != kerr.CoordinatorLoadInProgress.Code {
		t.Errorf("ListGroups: %+v", r)
	}
	close(log.reading)
	w.awaitLoaded()
	if offset, _ := s.fetched(c, 8, "g", s.topic(), 0); offset != 1 {
		t.Errorf("offset %d, want 1", offset)
	}
}

// The handlers that release their frame early also serve in-process requests, which have none.
func TestAnswer_GroupRequestsNeedNoConnection(t *testing.T) {
	w := newGroupsWorld(t, nil)
	for _, request := range []kmsg.Request{
		&kmsg.JoinGroupRequest{Group: "g", SessionTimeoutMillis: 10_000},
		&kmsg.SyncGroupRequest{Version: 3, Group: "g"},
	} {
		answered := make(chan []byte, 1)
		w.Answer(t.Context(), request, func(body []byte, _ error) { answered <- body })
		body := <-answered
		response := request.ResponseKind()
		if err := response.ReadFrom(body); err != nil || !codec.HasCode(response, kerr.NotCoordinator.Code) {
			t.Errorf("got %+v, %v; want NOT_COORDINATOR", response, err)
		}
	}
}
