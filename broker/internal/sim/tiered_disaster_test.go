package sim

// Unclean elections and restores of a tiered topic, and the rule that its segments must survive them.

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/layout"
	"sluice/addon/bucket/objstore"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/storage/vfs"
)

// sentSegment is a segment whose manifest may be in the bucket.
type sentSegment struct {
	*catalog.Segment
	neededAtMs int64 // when the checks last saw that clients need its records; 0 if they never did
}

// noteSent precedes each write of an object.
func (w *world) noteSent(key string, content []byte) {
	if strings.HasSuffix(key, layout.LogSuffix) {
		w.bucket.begun++
	}
	if !strings.HasSuffix(key, layout.ManifestSuffix) {
		return
	}
	scratch := objstore.NewDirectory(vfs.NewMem(), "/scratch", "")
	_ = objstore.PutBytes(context.Background(), scratch, key, content) // Describe reports a failure
	s, err := layout.Describe(context.Background(), scratch, key)
	switch {
	case err != nil:
		w.fail(ruleStays, "a broker sends an invalid manifest: %v", err)
	case w.bucket.sent[s.ID] != nil:
		w.reached["manifests sent again"] = true
	default:
		w.bucket.sent[s.ID] = &sentSegment{Segment: s}
	}
}

// needs reports whether a segment has records that no client has deleted.
func (w *world) needs(s *catalog.Segment) bool {
	_, exists := w.metadata().TopicByID(s.TopicID)
	return exists && s.EndOffset > w.deletedTo[int(s.Index)]
}

func (w *world) lookAtSent() {
	for _, s := range w.bucket.sent {
		if w.needs(s.Segment) {
			s.neededAtMs = w.nowMs
		}
	}
}

// checkDeletion precedes each deletion of an object.
func (w *world) checkDeletion(key string) {
	name, _, _ := layout.ParseKey(key)
	switch s := w.bucket.sent[name.ID]; {
	case s == nil:
	case w.needs(s.Segment):
		w.fail(ruleStays, "%s ends at %d and is deleted, although clients have deleted only the records before %v", key, s.EndOffset, w.deletedTo)
	case w.nowMs-s.neededAtMs < w.graceMs():
		w.fail(ruleStays, "%s is deleted %d ms after its records", key, w.nowMs-s.neededAtMs)
	}
}

// restore does a restore's part in the catalog: a broker adopts the segments that are complete in the
// bucket, some time after it has listed them. Their uploads may still be running.
func (w *world) restore() {
	if !w.bucket.restoring {
		return
	}
	n := w.anyone()
	if _, exists := w.metadata().Topic(topicName); n == nil || !exists {
		return
	}
	b, complete := n.broker, w.stored(w.random.IntN(w.partitions)).All()
	n.do(w.between(0, 300), func() {
		b.spawn(func() {
			complete = slices.DeleteFunc(complete, func(s *catalog.Segment) bool { return !w.needs(s) })
			if slices.ContainsFunc(complete, func(s *catalog.Segment) bool {
				listed := b.tiered.Remote(s.Key).Find(s)
				return listed != nil && listed.State == catalog.Copying
			}) {
				w.reached["restores of unfinished segments"] = true
			}
			w.note("node %d adopts %d segments: %v", n.id, len(complete), b.tiered.Adopt(context.Background(), complete))
		})
	})
}

// disaster makes a broker that is behind the leader of the topic, of the catalog or of both. That loses
// committed records, so it must follow the checks of the logs. The checks of the bucket go on.
func (w *world) disaster() {
	w.bucket.inDisaster, w.bucket.restoring = true, w.chance(0.5)
	w.writeUnchecked()
	behind := w.nodes[w.random.IntN(w.brokers)]
	others := slices.DeleteFunc(slices.Clone(w.nodes[:w.brokers]), func(n *node) bool { return n == behind })

	// The broker falls behind during an upload, so it has the announcement and not the record that follows.
	begun := w.bucket.begun
	w.run(w.nowMs+2000, func() bool { return w.bucket.begun > begun })
	for _, other := range others {
		w.links.cut[link{behind.id, other.id}], w.links.cut[link{other.id, behind.id}] = true, true
	}
	w.pass(lagTimeMaxMs, 2*lagTimeMaxMs)

	// The others only begin a controlled shutdown, because the quorum needs their processes.
	leaving := len(others)
	for _, n := range others {
		n.do(0, func() { n.broker.leave(func() { leaving-- }) })
	}
	w.run(w.nowMs+2*sessionTimeoutMs, func() bool { return leaving == 0 })
	clear(w.links.cut)
	w.pass(heartbeatMs, 2*heartbeatMs)
	w.run(w.nowMs+2*sessionTimeoutMs, func() bool { return w.isWell(behind) })
	elected := [][]string{{topicName}, {catalog.Topic}, {topicName, catalog.Topic}}[w.random.IntN(3)]
	w.electUnclean(elected)
	for _, n := range others {
		n.halt(true)
		n.start()
	}
	w.run(w.nowMs+10_000, func() bool { return !slices.ContainsFunc(others, func(n *node) bool { return !w.isWell(n) }) })
	w.pass(1000, 2000)

	w.bucket.inDisaster, w.bucket.restoring = false, false
	if slices.Contains(elected, catalog.Topic) {
		w.forgetUnlisted()
	}
	w.await(ruleNoLeak, w.leaked)
}

// writeUnchecked produces during a disaster, without retries.
func (w *world) writeUnchecked() {
	if !w.bucket.inDisaster {
		return
	}
	w.after(w.between(20, 100), w.writeUnchecked)
	x := w.newWrite(w.random.IntN(w.partitions), 10, record.Unattributed(), "unchecked")
	if to := w.leader(x.partition); to != nil {
		partitions := []kmsg.ProduceRequestTopicPartition{{Partition: int32(x.partition), Records: x.batch}}
		q := &kmsg.ProduceRequest{Version: 12, Acks: 1, Topics: []kmsg.ProduceRequestTopic{{Topic: topicName, Partitions: partitions}}}
		w.request(0, to, viaBroker, q, produceTimeoutMs, func(kmsg.Response, error) {})
	}
}

// electUnclean asks for a leader for each partition of the topics that has none.
func (w *world) electUnclean(topics []string) {
	const unclean = 1
	q := &kmsg.ElectLeadersRequest{ElectionType: unclean}
	for _, name := range topics {
		t, _ := w.metadata().Topic(name)
		leaderless := kmsg.ElectLeadersRequestTopic{Topic: name}
		for i, p := range t.Partitions {
			if p.Leader == metadata.NoBroker {
				leaderless.Partitions = append(leaderless.Partitions, int32(i))
			}
		}
		q.Topics = append(q.Topics, leaderless)
	}
	w.administer(q)
	w.pass(100, 300)
	for _, asked := range q.Topics {
		t, _ := w.metadata().Topic(asked.Topic)
		if slices.ContainsFunc(asked.Partitions, func(i int32) bool { return t.Partitions[i].Leader != metadata.NoBroker }) {
			w.reached["unclean elections of "+asked.Topic] = true
		}
	}
}

// forgetUnlisted removes the objects whose records the catalog has lost, which no broker may delete.
func (w *world) forgetUnlisted() {
	w.pass(3*bucketTimeoutMs, 3*bucketTimeoutMs) // for the late requests
	var stored []string
	for o := range w.bucket.List(context.Background(), topicName+"-") {
		stored = append(stored, o.Key)
	}
	var listed []*catalog.Segment
	w.await(ruleSettles, func() string {
		if b := w.nodes[0].broker; listed == nil {
			b.spawn(func() {
				if all, err := b.tiered.AllSegments(context.Background()); err == nil {
					listed = append([]*catalog.Segment{}, all...)
				}
			})
			return "the catalog cannot be read"
		}
		return ""
	})
	ids := map[uuid.UUID]bool{}
	for _, s := range listed {
		ids[s.ID] = true
	}
	for _, key := range stored {
		if name, _, _ := layout.ParseKey(key); !ids[name.ID] {
			_ = w.bucket.Delete(context.Background(), key) // the leak check reports a failure
		}
	}
}
