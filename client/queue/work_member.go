package queue

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/internal/clock"
	"sluice/protocol/ext/queuewire"
)

const (
	workRequestTimeout = 10 * time.Second
	// workBackoff is the pause after a failure, and between the heartbeats of a member that has no
	// partitions yet.
	workBackoff = 250 * time.Millisecond
	leaveEpoch  = -1
)

// source is a partition that a worker fetches from.
type source struct {
	topic     string
	topicID   [16]byte
	partition int32
}

// member keeps a worker in its group, and gives each leader's session its partitions. One goroutine
// uses it.
type member struct {
	worker *worker
	id     string
	topics []string

	epoch    int32         // 0 until the coordinator has admitted the member, and after it is fenced
	interval time.Duration // between heartbeats; from the last response
	// assigned is the coordinator's last assignment, by topic ID. It is empty while epoch is 0.
	assigned map[[16]byte][]int32

	sessions  map[int32]*session // by leader; route adds them, and they last until the worker stops
	running   sync.WaitGroup     // the sessions' goroutines
	supplying atomic.Int32       // the sessions whose last fetch returned a job; they keep it current
}

func newMember(w *worker, topics []string) *member {
	var id [16]byte
	rand.Read(id[:])
	return &member{worker: w, id: base64.RawURLEncoding.EncodeToString(id[:]), topics: topics, sessions: map[int32]*session{}}
}

// run returns when the worker has stopped and its last job has ended. ctx is never done.
func (m *member) run(ctx context.Context) {
	w := m.worker
	for w.stopping.Err() == nil {
		err := m.heartbeat(w.stopping)
		// Leaders can move while the coordinator is away, so a failed heartbeat does not skip this.
		err = cmp.Or(err, m.route(ctx))
		if err != nil && w.stopping.Err() == nil {
			w.trouble(err)
		}
		_ = clock.Sleep(w.stopping, clock.System(), workBackoff) // the loop checks for a stop
		if err == nil && len(m.assigned) > 0 {
			m.awaitNextHeartbeat()
		}
	}
	// Locks belong to the sessions, so the remaining jobs need no heartbeats.
	m.running.Wait()
	m.epoch = leaveEpoch
	_ = m.heartbeat(ctx) // otherwise the coordinator removes the member after its session timeout
}

func (m *member) awaitNextHeartbeat() {
	ctx, cancel := context.WithTimeout(m.worker.stopping, m.interval-workBackoff)
	defer cancel()
	select {
	case <-ctx.Done():
	case <-m.worker.stale:
	}
}

func (m *member) heartbeat(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, workRequestTimeout)
	defer cancel()
	action := "send a heartbeat to group " + m.worker.queue
	request := kmsg.ShareGroupHeartbeatRequest{GroupID: m.worker.queue, MemberID: m.id, MemberEpoch: m.epoch, SubscribedTopicNames: m.topics}
	queuewire.Put(&request.UnknownTags, queuewire.AnyPartition{})
	response, err := request.RequestWith(ctx, m.worker.client.kafka)
	if err != nil {
		return refusal(action, err, nil)
	}
	switch response.ErrorCode {
	case 0:
	case kerr.UnknownMemberID.Code, kerr.FencedMemberEpoch.Code, kerr.GroupIDNotFound.Code:
		m.epoch = 0
		m.assigned = nil
		fallthrough
	default:
		return client.Refused(action, response.ErrorCode, response.ErrorMessage)
	}
	m.epoch = response.MemberEpoch
	m.interval = time.Duration(response.HeartbeatIntervalMillis) * time.Millisecond
	if response.Assignment != nil {
		m.assigned = map[[16]byte][]int32{}
		for _, t := range response.Assignment.TopicPartitions {
			m.assigned[t.TopicID] = t.Partitions
		}
	}
	return nil
}

// route gives each assigned partition to the session of its current leader. New sessions run in ctx.
func (m *member) route(ctx context.Context) error {
	led, err := m.leaders()
	if err != nil {
		return err
	}
	for leader := range led {
		if m.sessions[leader] == nil {
			s := newSession(m.worker, m.id, leader, &m.supplying)
			m.sessions[leader] = s
			m.running.Go(func() { s.run(ctx) })
		}
	}
	for leader, s := range m.sessions {
		s.assign(led[leader])
	}
	return nil
}

// leaders returns the assigned partitions that have a leader, by leader.
func (m *member) leaders() (map[int32][]source, error) {
	ctx, cancel := context.WithTimeout(m.worker.stopping, workRequestTimeout)
	defer cancel()
	led := map[int32][]source{}
	for _, topic := range m.topics {
		layout, err := m.worker.client.layout(ctx, topic)
		if ignore(err, kerr.UnknownTopicOrPartition) != nil {
			return nil, refusal("find the leaders of topic "+topic, err, nil)
		}
		if err != nil {
			continue // a deleted topic must not hold up the others
		}
		for _, p := range layout.Partitions {
			if p.Leader >= 0 && slices.Contains(m.assigned[layout.TopicID], p.Partition) {
				led[p.Leader] = append(led[p.Leader], source{topic, layout.TopicID, p.Partition})
			}
		}
	}
	return led, nil
}
