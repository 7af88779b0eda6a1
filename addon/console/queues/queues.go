package queues

import (
	"fmt"
	"slices"

	"sluice/addon/console/call"
	"sluice/addon/console/records"
	"sluice/addon/console/subjects"
	"sluice/client/queue"
	"sluice/internal/brief"
	"sluice/protocol/ext/queuewire"
)

type queueName struct {
	Queue string `query:"queue" json:"-"`
	call.Identified
}

// RequireIdentity is called before the request's handler.
func (q queueName) RequireIdentity(c *call.Call) error {
	return q.Require("queue "+q.Queue, func() (string, error) {
		status, err := describeQueue(c, q)
		return status.Identity, err
	})
}

// identityOf stands for the topics that hold a queue's jobs and dead letters, to which its offsets refer.
func identityOf(c *call.Call, d queue.Description) string {
	var ids []any
	for _, name := range append(slices.Clone(d.Topics), d.DeadLetterTopic) {
		if t, exists := c.Node.Image.Topic(name); exists {
			ids = append(ids, t.ID)
		}
	}
	return call.IdentityOf(ids...)
}

type queueStatus struct {
	Name            string   `json:"name"`
	Identity        string   `json:"identity,omitempty" doc:"Absent in a list."`
	Topics          []string `json:"topics"`
	DeadLetterTopic string   `json:"dead_letter_topic"`
	Consumers       int      `json:"consumers"`
	Ready           int64    `json:"ready,string" doc:"Includes records that the broker has not looked at yet."`
	InFlight        int64    `json:"in_flight,string"`
	Delayed         int64    `json:"delayed,string"`
	Blocked         int64    `json:"blocked,string"`
	Dying           int64    `json:"dying,string" doc:"Given up, but the dead letter is not written yet."`
	Uncommitted     int64    `json:"uncommitted,string" doc:"Offsets from the first open transaction on."`
	Dead            int64    `json:"dead,string"`
	LockTimeouts    int64    `json:"lock_timeouts,string" doc:"Under the partitions' current leaders."`
	Lost            int64    `json:"lost,string" doc:"Unfinished records that left the log under the partitions' current leaders."`
	OldestAgeMs     int64    `json:"oldest_age_ms"`
	NotStarted      bool     `json:"not_started,omitempty"`
	Routed          bool     `json:"routed,omitempty" doc:"It takes only the records with certain keys or headers."`
	Problems        []string `json:"problems"`
}

func newQueueStatus(d queue.Description) queueStatus {
	s := queueStatus{
		Name: d.Name, Topics: slices.Clone(d.Topics), DeadLetterTopic: d.DeadLetterTopic, Consumers: d.Consumers,
		Ready: d.Ready + d.Unscanned, InFlight: d.InFlight, Delayed: d.Delayed, Blocked: d.Blocked,
		Dying: d.Dying, Uncommitted: d.Uncommitted, Dead: d.Dead, OldestAgeMs: d.OldestAgeMs,
		LockTimeouts: d.LockTimeouts, Lost: d.Lost, NotStarted: d.NotStarted,
		Routed: d.Configs[queuewire.FilterKey] != "" || d.Configs[queuewire.FilterHeaders] != "",
	}
	if d.Error != "" {
		s.Problems = append(s.Problems, d.Error)
	}
	if d.NotStarted {
		s.Problems = append(s.Problems, "The queue is not started; "+d.StartAdvice()+".")
	}
	if d.Lost > 0 {
		s.Problems = append(s.Problems, fmt.Sprintf("Retention, DeleteRecords or compaction removed %d of the records before they were finished.", d.Lost))
	}
	for _, p := range d.Partitions {
		if p.Problem != "" {
			s.Problems = append(s.Problems, fmt.Sprintf("%s-%d: %s", p.Topic, p.Partition, p.Problem))
		}
	}
	return s
}

func describeQueue(c *call.Call, q queueName) (queueStatus, error) {
	d, err := c.Queues().Describe(c, q.Queue)
	status := newQueueStatus(d)
	status.Identity = identityOf(c, d)
	return status, err
}

// QueueEffect is the response to a change that can move a queue's progress, or to its preview.
type QueueEffect struct {
	Warning string `json:"warning,omitempty" doc:"How many waiting jobs a queue skips, or how many finished ones it repeats."`
}

func deleteQueue(c *call.Call, q queueName) (QueueEffect, error) {
	deleted, err := c.Queues().Delete(c, q.Queue)
	return QueueEffect{deleted.Warning}, err
}

func previewDeleteQueue(c *call.Call, q queueName) (QueueEffect, error) {
	deleted, err := c.Queues().PreviewDelete(c, q.Queue)
	return QueueEffect{deleted.Warning}, err
}

type queueSide struct {
	queueName
	Dead bool `query:"dead" json:"-" doc:"The dead letters instead of the pending records."`
}

type queuedRecord struct {
	records.KafkaRecord
	Topic      string `json:"topic"`
	State      string `json:"state"`
	Deliveries int    `json:"deliveries"`
	DueMs      int64  `json:"due_ms"`
	BlockedBy  *int64 `json:"blocked_by,string,omitempty" doc:"The previous offset with the same key, while blocked."`
	Cause      string `json:"cause,omitempty" doc:"Of a dead letter."`
}

type queuePeek struct {
	queueSide
	records.RecordChoice
}

// peekQueue returns the first page of records or, for a search, of the matches among as many as a
// peek can reach.
func peekQueue(c *call.Call, q queuePeek) (peeked []queuedRecord, err error) {
	m, err := records.NewMatcher(c, q.RecordChoice, nil)
	if err != nil {
		return nil, err
	}
	peek, limit := c.Queues().Peek, records.PageRecords
	if q.Dead {
		peek = c.Queues().PeekDead
	}
	if m.Selects() {
		limit = queue.MaxPeek
	}
	messages, err := peek(c, q.Queue, limit)
	if err != nil {
		return nil, err
	}
	endTurn, err := records.TakeTurn(c, m)
	if err != nil {
		return nil, err
	}
	defer endTurn()
	for _, message := range messages {
		m.Decoder = subjects.Decoder(c, message.Topic)
		if len(peeked) == records.PageRecords || !m.Matches(message.Record) {
			continue
		}
		row := m.Preview(message.Record)
		row.Transaction = "" // the queue's state says more
		peeked = append(peeked, queuedRecord{
			KafkaRecord: row, Topic: message.Topic, State: message.State, Deliveries: message.Deliveries,
			DueMs: max(0, message.Due.UnixMilli()-c.Node.ClockOffsetMs), BlockedBy: message.BlockedBy, Cause: brief.Text([]byte(message.Cause), call.PreviewBytes),
		})
	}
	return peeked, m.Err()
}

type queuePurge struct {
	queueSide
	selection
}

func purgeQueue(c *call.Call, q queuePurge) (call.Empty, error) {
	ends, err := q.Ends()
	switch {
	case err != nil:
	case q.Letters != nil && !q.Dead:
		err = call.BadRequest("letters needs dead=true")
	case q.Letters != nil:
		_, err = c.Queues().PurgeLetters(c, q.Queue, q.letters())
	case q.Dead:
		_, err = c.Queues().PurgeDeadBefore(c, q.Queue, ends)
	default:
		_, err = c.Queues().PurgeBefore(c, q.Queue, ends)
	}
	return call.Empty{}, err
}
