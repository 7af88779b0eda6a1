package controller

import (
	"context"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/uuid"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// Requests with the wrong cluster, partition, replica or epoch get Kafka's error codes.
func TestServe_Refuses(t *testing.T) {
	foreign := "another cluster"
	vote := func(change func(*kmsg.VoteRequest)) kmsg.Request {
		r := kmsg.NewPtrVoteRequest()
		r.Version = 2
		r.Topics = []kmsg.VoteRequestTopic{{Topic: metadataTopic, Partitions: []kmsg.VoteRequestTopicPartition{{CandidateEpoch: 1, CandidateID: 2}}}}
		change(r)
		return r
	}
	begin := func(change func(*kmsg.BeginQuorumEpochRequest)) kmsg.Request {
		r := kmsg.NewPtrBeginQuorumEpochRequest()
		r.Version = 1
		r.Topics = []kmsg.BeginQuorumEpochRequestTopic{{Topic: metadataTopic, Partitions: []kmsg.BeginQuorumEpochRequestTopicPartition{{LeaderID: 1, LeaderEpoch: 1}}}}
		change(r)
		return r
	}
	end := func(change func(*kmsg.EndQuorumEpochRequest)) kmsg.Request {
		r := kmsg.NewPtrEndQuorumEpochRequest()
		r.Version = 1
		r.Topics = []kmsg.EndQuorumEpochRequestTopic{{Topic: metadataTopic, Partitions: []kmsg.EndQuorumEpochRequestTopicPartition{{LeaderID: 1, LeaderEpoch: 1}}}}
		change(r)
		return r
	}
	fetch := func(change func(*kmsg.FetchRequest, *kmsg.FetchRequestTopicPartition)) kmsg.Request {
		r := kmsg.NewPtrFetchRequest()
		r.Version, r.MaxBytes, r.ReplicaState.ID = 18, 1000, 2
		p := kmsg.NewFetchRequestTopicPartition()
		p.CurrentLeaderEpoch, p.LastFetchedEpoch = 1, 0
		change(r, &p)
		r.Topics = []kmsg.FetchRequestTopic{{TopicID: topicID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
		return r
	}
	snapshot := func(change func(*kmsg.FetchSnapshotRequest, *kmsg.FetchSnapshotRequestTopicPartition)) kmsg.Request {
		r := kmsg.NewPtrFetchSnapshotRequest()
		r.Version, r.ReplicaID = 1, 2
		p := kmsg.NewFetchSnapshotRequestTopicPartition()
		p.CurrentLeaderEpoch = 1
		change(r, &p)
		r.Topics = []kmsg.FetchSnapshotRequestTopic{{Topic: metadataTopic, Partitions: []kmsg.FetchSnapshotRequestTopicPartition{p}}}
		return r
	}
	update := func(change func(*kmsg.UpdateRaftVoterRequest)) kmsg.Request {
		r := kmsg.NewPtrUpdateRaftVoterRequest()
		r.CurrentLeaderEpoch, r.VoterID, r.VoterDirectoryID, r.KRaftVersionFeature.MaxSupportedVersion = 1, 7, directoryOf(7), 1
		r.Listeners = []kmsg.UpdateRaftVoterRequestListener{{Name: "CONTROLLER", Host: "h", Port: 1}}
		change(r)
		return r
	}
	for name, test := range map[string]struct {
		request kmsg.Request
		want    string // top-level code, and that of the partition
	}{
		"vote, other cluster":   {vote(func(r *kmsg.VoteRequest) { r.ClusterID = &foreign }), "104"},
		"vote, no topic":        {vote(func(r *kmsg.VoteRequest) { r.Topics = nil }), "42"},
		"vote, other topic":     {vote(func(r *kmsg.VoteRequest) { r.Topics[0].Topic = "t" }), "42"},
		"vote, other partition": {vote(func(r *kmsg.VoteRequest) { r.Topics[0].Partitions[0].Partition = 1 }), "42"},
		"vote, old epoch": {vote(func(r *kmsg.VoteRequest) {
			r.Topics[0].Partitions[0].CandidateEpoch = 0
			r.Topics[0].Partitions[0].PreVote = true
		}), "0 74"},
		"vote, log from the future":  {vote(func(r *kmsg.VoteRequest) { r.Topics[0].Partitions[0].LastOffsetEpoch = 1 }), "0 42"},
		"vote, negative offset":      {vote(func(r *kmsg.VoteRequest) { r.Topics[0].Partitions[0].LastOffset = -1 }), "0 42"},
		"vote, no candidate":         {vote(func(r *kmsg.VoteRequest) { r.Topics[0].Partitions[0].CandidateID = -1 }), "0 42"},
		"vote, other voter":          {vote(func(r *kmsg.VoteRequest) { r.VoterID = 3 }), "0 125"},
		"vote, other directory":      {vote(func(r *kmsg.VoteRequest) { r.VoterID, r.Topics[0].Partitions[0].VoterDirectoryID = 1, uuid.UUID{9} }), "0 125"},
		"vote, the leader's own":     {vote(func(r *kmsg.VoteRequest) { r.VoterID = 1 }), "0 0"},
		"begin, other cluster":       {begin(func(r *kmsg.BeginQuorumEpochRequest) { r.ClusterID = &foreign }), "104"},
		"begin, two partitions":      {begin(func(r *kmsg.BeginQuorumEpochRequest) { p := &r.Topics[0].Partitions; *p = append(*p, (*p)[0]) }), "42"},
		"begin, old epoch":           {begin(func(r *kmsg.BeginQuorumEpochRequest) { r.Topics[0].Partitions[0].LeaderEpoch = 0 }), "0 74"},
		"begin, no leader":           {begin(func(r *kmsg.BeginQuorumEpochRequest) { r.Topics[0].Partitions[0].LeaderID = -1 }), "0 42"},
		"begin, other voter":         {begin(func(r *kmsg.BeginQuorumEpochRequest) { r.VoterID = 3 }), "0 125"},
		"begin, second leader":       {begin(func(r *kmsg.BeginQuorumEpochRequest) { r.Topics[0].Partitions[0].LeaderID = 2 }), "0 42"},
		"end, other cluster":         {end(func(r *kmsg.EndQuorumEpochRequest) { r.ClusterID = &foreign }), "104"},
		"end, old epoch":             {end(func(r *kmsg.EndQuorumEpochRequest) { r.Topics[0].Partitions[0].LeaderEpoch = 0 }), "0 74"},
		"fetch, other cluster":       {fetch(func(r *kmsg.FetchRequest, _ *kmsg.FetchRequestTopicPartition) { r.ClusterID = &foreign }), "104"},
		"fetch, other partition":     {fetch(func(_ *kmsg.FetchRequest, p *kmsg.FetchRequestTopicPartition) { p.Partition = 1 }), "42"},
		"fetch, old epoch":           {fetch(func(_ *kmsg.FetchRequest, p *kmsg.FetchRequestTopicPartition) { p.CurrentLeaderEpoch = 0 }), "0 74"},
		"fetch, epoch of the future": {fetch(func(_ *kmsg.FetchRequest, p *kmsg.FetchRequestTopicPartition) { p.CurrentLeaderEpoch = 2 }), "0 75"},
		"fetch, negative offset":     {fetch(func(_ *kmsg.FetchRequest, p *kmsg.FetchRequestTopicPartition) { p.FetchOffset = -1 }), "0 42"},
		"fetch, negative wait":       {fetch(func(r *kmsg.FetchRequest, _ *kmsg.FetchRequestTopicPartition) { r.MaxWaitMillis = -1 }), "0 42"},
		"fetch, epoch above the own": {fetch(func(_ *kmsg.FetchRequest, p *kmsg.FetchRequestTopicPartition) { p.LastFetchedEpoch = 2 }), "0 42"},
		"fetch, by the leader":       {fetch(func(r *kmsg.FetchRequest, _ *kmsg.FetchRequestTopicPartition) { r.ReplicaState.ID = 1 }), "0 42"},
		"fetch, anybody":             {fetch(func(r *kmsg.FetchRequest, _ *kmsg.FetchRequestTopicPartition) { r.ReplicaState.ID = -1 }), "0 0"},
		"snapshot, other cluster":    {snapshot(func(r *kmsg.FetchSnapshotRequest, _ *kmsg.FetchSnapshotRequestTopicPartition) { r.ClusterID = &foreign }), "104"},
		"snapshot, other partition":  {snapshot(func(_ *kmsg.FetchSnapshotRequest, p *kmsg.FetchSnapshotRequestTopicPartition) { p.Partition = 1 }), "0 3"},
		"snapshot, old epoch": {snapshot(func(_ *kmsg.FetchSnapshotRequest, p *kmsg.FetchSnapshotRequestTopicPartition) {
			p.CurrentLeaderEpoch = 0
		}), "0 74"},
		"snapshot, that of the cluster": {snapshot(func(*kmsg.FetchSnapshotRequest, *kmsg.FetchSnapshotRequestTopicPartition) {}), "0 98"},
		"snapshot, unknown": {snapshot(func(_ *kmsg.FetchSnapshotRequest, p *kmsg.FetchSnapshotRequestTopicPartition) {
			p.SnapshotID.EndOffset = 5
		}), "0 98"},
		"update, other cluster":             {update(func(r *kmsg.UpdateRaftVoterRequest) { r.ClusterID = &foreign }), "104"},
		"update, old epoch":                 {update(func(r *kmsg.UpdateRaftVoterRequest) { r.CurrentLeaderEpoch = 0 }), "74"},
		"update, no directory":              {update(func(r *kmsg.UpdateRaftVoterRequest) { r.VoterDirectoryID = [16]byte{} }), "42"},
		"update, other listener":            {update(func(r *kmsg.UpdateRaftVoterRequest) { r.Listeners[0].Name = "OTHER" }), "42"},
		"update, no voter":                  {update(func(*kmsg.UpdateRaftVoterRequest) {}), "127"},
		"update, listener in small letters": {update(func(r *kmsg.UpdateRaftVoterRequest) { r.Listeners[0].Name = "controller" }), "127"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				defer w.stop()
				n := w.add(1, []int32{1}, nil)
				w.active()
				resp, err := n.Serve(context.Background(), test.request, "CONTROLLER")
				if err != nil {
					t.Fatal(err)
				}
				if got := codes(resp); got != test.want {
					t.Errorf("codes %s, want %s: %+v", got, test.want, resp)
				}
			})
		})
	}
}

// A node that is out of file descriptors keeps running, and serves the snapshot later.
func TestServe_TooManyOpenFiles(t *testing.T) {
	fs := errorfs.Wrap(vfs.NewMem(), nil)
	format(t, fs)
	o := options(t, fs)
	o.Background = func(work func()) { work() }
	o.Snapshots.MaxNewRecordBytes = 1
	c, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}()
	ask := func(want string) {
		t.Helper()
		r := kmsg.NewPtrFetchSnapshotRequest()
		r.Version, r.ReplicaID, r.MaxBytes = 1, 2, 1000
		p := kmsg.NewFetchSnapshotRequestTopicPartition()
		id := c.core.LatestSnapshot()
		p.CurrentLeaderEpoch, p.SnapshotID.EndOffset, p.SnapshotID.Epoch = int32(c.core.Epoch()), id.EndOffset, int32(id.Epoch)
		r.Topics = []kmsg.FetchSnapshotRequestTopic{{Topic: metadataTopic, Partitions: []kmsg.FetchSnapshotRequestTopicPartition{p}}}
		var got string
		if err := c.Answer(r, "CONTROLLER", func(resp kmsg.Response) { got = codes(resp) }); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Step(); err != nil || got != want {
			t.Fatalf("codes %q, want %q; %v", got, want, err)
		}
	}
	if _, err := c.Step(); err != nil {
		t.Fatal(err)
	}
	fs.SetInject(errorfs.FailWhen(func(op errorfs.Op, path string) bool {
		return op == errorfs.OpOpen && strings.HasSuffix(path, checkpointSuffix)
	}, syscall.EMFILE))
	ask("0 7")
	fs.SetInject(nil)
	ask("0 0")
}

// codes returns a response's top-level and partition error codes.
func codes(resp kmsg.Response) string {
	show := func(top int16, partitions ...int16) string {
		s := fmt.Sprint(top)
		for _, p := range partitions {
			s += fmt.Sprint(" ", p)
		}
		return s
	}
	var partitions []int16
	switch r := resp.(type) {
	case *kmsg.VoteResponse:
		for _, topic := range r.Topics {
			partitions = append(partitions, topic.Partitions[0].ErrorCode)
		}
		return show(r.ErrorCode, partitions...)
	case *kmsg.BeginQuorumEpochResponse:
		for _, topic := range r.Topics {
			partitions = append(partitions, topic.Partitions[0].ErrorCode)
		}
		return show(r.ErrorCode, partitions...)
	case *kmsg.EndQuorumEpochResponse:
		for _, topic := range r.Topics {
			partitions = append(partitions, topic.Partitions[0].ErrorCode)
		}
		return show(r.ErrorCode, partitions...)
	case *kmsg.FetchResponse:
		for _, topic := range r.Topics {
			partitions = append(partitions, topic.Partitions[0].ErrorCode)
		}
		return show(r.ErrorCode, partitions...)
	case *kmsg.FetchSnapshotResponse:
		for _, topic := range r.Topics {
			partitions = append(partitions, topic.Partitions[0].ErrorCode)
		}
		return show(r.ErrorCode, partitions...)
	case *kmsg.UpdateRaftVoterResponse:
		return show(r.ErrorCode)
	}
	return fmt.Sprintf("%T", resp)
}
