package console

import (
	"fmt"
	"time"

	"sluice/internal/client/queue"
)

type queueName struct {
	Queue string `query:"queue" json:"-"`
}

type queueStatus struct {
	Name            string   `json:"name"`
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
	Problems        []string `json:"problems"`
}

func newQueueStatus(d queue.Description) queueStatus {
	s := queueStatus{
		Name: d.Name, Topics: d.Topics, DeadLetterTopic: d.DeadLetterTopic, Consumers: d.Consumers,
		Ready: d.Ready + d.Unscanned, InFlight: d.InFlight, Delayed: d.Delayed, Blocked: d.Blocked,
		Dying: d.Dying, Uncommitted: d.Uncommitted, Dead: d.Dead, OldestAgeMs: d.OldestAgeMs,
		LockTimeouts: d.LockTimeouts, Lost: d.Lost,
	}
	if d.Error != "" {
		s.Problems = append(s.Problems, d.Error)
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

func (c *call) queues() *queue.Client { return queue.NewClient(c.client) }

func (c *call) listQueues(empty) (statuses []queueStatus, err error) {
	described, err := c.queues().List(c)
	for _, d := range described {
		statuses = append(statuses, newQueueStatus(d))
	}
	return statuses, err
}

func (c *call) describeQueue(q queueName) (queueStatus, error) {
	d, err := c.queues().Describe(c, q.Queue)
	return newQueueStatus(d), err
}

type queueCreation struct {
	queueName
	Topic         string `json:"topic,omitempty"`
	FIFO          bool   `json:"fifo,omitempty"`
	MaxDeliveries int    `json:"max_deliveries,omitempty"`
	DelayMs       uint32 `json:"delay_ms,omitempty"`
	BackoffMs     uint32 `json:"backoff_ms,omitempty"`
}

func (c *call) createQueue(q queueCreation) (empty, error) {
	_, err := c.queues().Create(c, queue.Spec{
		Name: q.Queue, Topic: q.Topic, FIFO: q.FIFO, MaxDeliveries: q.MaxDeliveries,
		Delay: time.Duration(q.DelayMs) * time.Millisecond, Backoff: time.Duration(q.BackoffMs) * time.Millisecond,
	})
	return empty{}, err
}

func (c *call) deleteQueue(q queueName) (empty, error) {
	_, err := c.queues().Delete(c, q.Queue)
	return empty{}, err
}

type queueSide struct {
	queueName
	Dead bool `query:"dead" json:"-" doc:"The dead letters instead of the pending records."`
}

type queuedRecord struct {
	kafkaRecord
	Topic      string `json:"topic"`
	State      string `json:"state"`
	Deliveries int    `json:"deliveries"`
	DueMs      int64  `json:"due_ms"`
	BlockedBy  *int64 `json:"blocked_by,string,omitempty" doc:"The previous offset with the same key, while blocked."`
}

func (c *call) peekQueue(q queueSide) (records []queuedRecord, err error) {
	peek := c.queues().Peek
	if q.Dead {
		peek = c.queues().PeekDead
	}
	messages, err := peek(c, q.Queue, pageRecords)
	for _, m := range messages {
		due := max(0, m.Due.UnixMilli()-c.node.ClockOffsetMs)
		records = append(records, queuedRecord{preview(m.Record), m.Topic, m.State, m.Deliveries, due, m.BlockedBy})
	}
	return records, err
}

func (c *call) purgeQueue(q queueSide) (empty, error) {
	purge := c.queues().Purge
	if q.Dead {
		purge = c.queues().PurgeDead
	}
	_, err := purge(c, q.Queue)
	return empty{}, err
}

type redrive struct {
	queueName
	Max int64 `json:"max"`
}

func (c *call) redrive(q redrive) (queue.Progress, error) {
	if q.Max < 1 {
		return queue.Progress{}, badRequest("max must be at least 1")
	}
	return c.queues().Redrive(c, q.Queue, queue.RedriveOptions{Max: q.Max})
}

// deadLetter has pointers so that a missing parameter does not choose the first letter.
type deadLetter struct {
	queueName
	Partition *int32 `query:"partition" json:"-" doc:"Of the dead-letter topic. Required."`
	Offset    *int64 `query:"offset" json:"-" doc:"Required."`
}

func (q deadLetter) chosen() ([]queue.Letter, error) {
	if q.Partition == nil || q.Offset == nil {
		return nil, badRequest("partition and offset are required")
	}
	return []queue.Letter{{Partition: *q.Partition, Offset: *q.Offset}}, nil
}

func (c *call) redriveLetter(q deadLetter) (queue.Progress, error) {
	letters, err := q.chosen()
	if err != nil {
		return queue.Progress{}, err
	}
	return c.queues().RedriveLetters(c, q.Queue, letters)
}

func (c *call) purgeLetter(q deadLetter) (empty, error) {
	letters, err := q.chosen()
	if err != nil {
		return empty{}, err
	}
	_, err = c.queues().PurgeLetters(c, q.Queue, letters)
	return empty{}, err
}
