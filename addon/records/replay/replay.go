// Package replay copies committed records from one topic to another, in the same cluster or not, for
// `sluice copy` and the console. It holds two fetches in memory, whatever the size of the range.
//
// Records of one source partition keep their order in each target partition, also after a failure, and
// so do those of one key (see route.go).
// A State says exactly which records the target has acknowledged, so a copy that continues from it
// omits none and repeats none of those.
package replay

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/time/rate"

	"sluice/addon/records/pipeline"
	"sluice/client"
)

// stepsPerSecond is how often a copy with a Rate writes.
const stepsPerSecond = 10

// Topic is a topic of a cluster.
type Topic struct {
	Kafka *kgo.Client
	Name  string
}

// Job describes a copy. Its functions are called on the goroutine of Run.
type Job struct {
	Source, Target Topic
	// KeepPartition writes each record to the partition of the same number. So does a job without a
	// Partitioner, if the topics have equally many partitions.
	KeepPartition bool
	// Partitioner hashes the keys. The records without one follow their source partition.
	Partitioner pipeline.Partitioner
	// AnyOrder lets the records of a key from several source partitions meet in one of the target.
	AnyOrder bool
	// IgnoreSchema omits the Note on records that do not fit a schema which is attached to the target.
	IgnoreSchema bool
	// Max ends the copy once the state counts that many records. 0 is no limit.
	Max int64
	// CatchUp says that the ranges stand for the end of the source, and so may grow (see compacted.go).
	CatchUp bool
	// DryRun reads, selects and places the records, and counts them in the state, but writes nothing.
	DryRun bool
	// NewTimestamps stamps records with the time of their copy.
	NewTimestamps bool
	// AllowExpired also writes the records that the target will delete at once, although the source keeps them.
	AllowExpired bool
	// Rate limits the records written per second. 0 is no limit.
	Rate float64
	// Patience limits each wait: for a leader, a response or the end of a transaction.
	Patience time.Duration

	// Select reports whether to copy a record, and may change it.
	Select func(*kgo.Record) (bool, error)
	// Progress is called before the first write, and whenever the state has changed.
	// An error stops the copy.
	Progress func() error
	// Note receives what the user should know about the copy, each kind once.
	Note func(string)
}

// TargetError wraps a failure of the target's cluster.
type TargetError struct{ Err error }

func (e *TargetError) Error() string { return e.Err.Error() }
func (e *TargetError) Unwrap() error { return e.Err }

// Run copies what the state has left, and updates it. It creates a missing target. When ctx ends, it
// first awaits the writes in flight, so that the state is exact.
func (j Job) Run(ctx context.Context, s *State) error {
	source := j.leadersOf(j.Source)
	if err := source.Open(ctx, &s.SourceID); err != nil {
		return err
	}
	w, err := j.openTarget(ctx, source, s)
	if err != nil {
		return &TargetError{err}
	}
	c := &copying{Job: j, state: s, writer: w, lists: make([][]*kgo.Record, len(w.sequences))}
	c.schemas = j.schemasToFit(ctx, w.configs)
	c.began = time.Now()
	c.sourceConfigs = sync.OnceValue(func() map[string]string {
		ctx, cancel := context.WithTimeout(ctx, j.Patience)
		defer cancel()
		return client.VisibleConfigs(ctx, j.Source.Kafka, j.Source.Name)
	})
	passed := s.passed()
	c.router, err = newRouter(j, s, source.Partitions(), len(c.lists), func(visit func(*kgo.Record)) error {
		return readAll(ctx, source, passed, visit)
	})
	if err != nil {
		return err
	}
	if j.Rate > 0 && !j.DryRun {
		c.limiter = rate.NewLimiter(rate.Limit(j.Rate), int(min(max(j.Rate/stepsPerSecond, 1), 1<<30)))
	}
	if err := c.Progress(); err != nil { // before the first write, in case the state cannot be saved
		return err
	}
	if s.Left() == 0 { // a finished copy must not catch up again
		return nil
	}
	if err := c.copyRanges(ctx, source); err != nil || c.isFull(0) {
		return err
	}
	return c.catchUp(ctx, source)
}

// copyRanges copies what the state has left, up to Max.
func (c *copying) copyRanges(ctx context.Context, source *client.Leaders) error {
	for ch := range readAhead(ctx, source, c.state.Ranges) {
		if ch.err != nil {
			return ch.err
		}
		if ch.waiting != nil {
			c.noteWait(ch.waiting)
			continue
		}
		if err := c.copyChunk(ctx, ch); err != nil || c.isFull(0) {
			return err
		}
	}
	if c.state.Left() > 0 {
		return context.Cause(ctx)
	}
	return nil
}

func (j Job) leadersOf(t Topic) *client.Leaders {
	return &client.Leaders{Kafka: t.Kafka, Name: t.Name, Patience: j.Patience}
}

// copying is one Run.
type copying struct {
	Job
	state   *State
	writer  *writer
	limiter *rate.Limiter // nil without a Rate
	router  *router
	schemas []attachedSchema // nil after their Note

	began         time.Time // a record that expires during a long run must not end it
	sourceConfigs func() map[string]string

	lists [][]*kgo.Record // the records of the current step, by target partition

	notedExpiry, notedWait, notedHashing bool // each is set with its Note
}

func (c *copying) noteWait(reason error) {
	if errors.Is(reason, ErrOpenTransaction) && !c.notedWait {
		c.notedWait = true
		c.Note(fmt.Sprintf("waiting for up to %v: %v", c.Patience, reason))
	}
}

// isFull reports whether Max is reached with that many more records.
func (c *copying) isFull(more int) bool { return c.Max > 0 && c.state.Copied+int64(more) >= c.Max }

func (c *copying) write(ctx context.Context) (acknowledged []int, _ error) {
	if !c.DryRun {
		return c.writer.write(context.WithoutCancel(ctx), c.lists)
	}
	for _, list := range c.lists {
		acknowledged = append(acknowledged, len(list))
	}
	return acknowledged, nil
}

// copyChunk writes a chunk in steps. Without a Rate, that is one step.
func (c *copying) copyChunk(ctx context.Context, ch chunk) error {
	r := &c.state.Ranges[ch.index]
	for records := ch.records; r.Next < ch.next && !c.isFull(0); {
		taken, selected, skipped, err := c.gather(records, r)
		if err == nil && c.limiter != nil {
			err = c.limiter.WaitN(ctx, selected)
		}
		if err != nil {
			return err
		}
		acknowledged, err := c.write(ctx)
		for _, n := range acknowledged {
			c.state.Copied += int64(n)
		}
		if err != nil {
			r.remember(c.lists, acknowledged)
			return &TargetError{err}
		}
		c.state.Skipped += int64(skipped)
		c.state.Deleted += ch.deleted // such a chunk has no records, and so one step
		records = records[taken:]
		if len(records) > 0 {
			r.advance(records[0].Offset)
		} else {
			r.advance(ch.next)
		}
		if err := c.Progress(); err != nil {
			return err
		}
	}
	return nil
}

// gather fills lists with the next step. It takes records from the start until it has selected enough.
func (c *copying) gather(records []*kgo.Record, from *Range) (taken, selected, skipped int, err error) {
	for i := range c.lists {
		clear(c.lists[i])
		c.lists[i] = c.lists[i][:0]
	}
	now := time.Now().Truncate(time.Millisecond)
	oldest := now
	for _, r := range records {
		if c.limiter != nil && selected == c.limiter.Burst() || c.isFull(selected) {
			break
		}
		taken++
		if _, written := slices.BinarySearch(from.Written, r.Offset); written {
			continue
		}
		storedKey := r.Key
		wanted, err := c.Select(r)
		if err == nil && wanted && c.DryRun {
			err = c.writer.predictRefusal(r)
		}
		if err != nil {
			return 0, 0, 0, fmt.Errorf("%s: %w", describe(r), err)
		}
		if !wanted {
			skipped++
			continue
		}
		selected++
		c.noteUnfit(r)
		if c.NewTimestamps || r.Timestamp.IsZero() { // message format v0 has none
			r.Timestamp = now
		}
		if r.Timestamp.UnixMilli() >= 0 && r.Timestamp.Before(now) {
			if err := c.checkExpiry(r.Timestamp); err != nil {
				return 0, 0, 0, fmt.Errorf("%s: %w", describe(r), err)
			}
			if r.Timestamp.Before(oldest) {
				oldest = r.Timestamp
			}
		}
		partition, err := c.place(r, storedKey)
		if err != nil {
			return 0, 0, 0, fmt.Errorf("%s: %w", describe(r), err)
		}
		c.lists[partition] = append(c.lists[partition], r)
	}
	if warning := client.ExpiryWarning(c.Target.Name, c.writer.configs, now.Sub(oldest)); warning != "" && !c.notedExpiry {
		c.notedExpiry = true
		c.Note(warning)
	}
	return taken, selected, skipped, nil
}

// checkExpiry fails if the target would delete at once a record that the source keeps. A topic has expired
// records until their whole segment has expired, so a copy to a topic like it must accept those.
func (c *copying) checkExpiry(timestamp time.Time) error {
	age := c.began.Sub(timestamp)
	if err := client.CheckExpiry(c.Target.Name, c.writer.configs, age); err != nil && !c.AllowExpired && !client.Outlives(c.sourceConfigs(), age) {
		return err
	}
	return nil
}

func (c *copying) place(r *kgo.Record, storedKey []byte) (int32, error) {
	partition, err := c.router.route(r, storedKey)
	if err == nil && r.Key != nil && !c.notedHashing && c.router.assumesJava() {
		c.notedHashing = true
		c.Note("the topics have different numbers of partitions, so keys are hashed as by the Java client")
	}
	if err == nil && c.router.doubtsJava() {
		err = ErrNotJavas
	}
	return partition, err
}

func describe(r *kgo.Record) string {
	return fmt.Sprintf("offset %d of %s-%d", r.Offset, r.Topic, r.Partition)
}
