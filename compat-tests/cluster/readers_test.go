package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/compat-tests/sluicetest"
)

// installReaders makes the consumers in other languages runnable, and returns their command lines without their arguments. The writers are installed.
func installReaders(t *testing.T) [][]string {
	t.Helper()
	classpath := sluicetest.InstallJava(t, "java/pom.xml", "java/out/4.4.0", "java/Reader.java")
	return [][]string{sluicetest.Java(classpath, "Reader"), {"python/out/bin/python", "python/reader.py"}}
}

// note notes a record that a group of one consumer was given. What it has not committed it may get again; it never gets a later one first.
func (h *history) note(group string, at place, v value) {
	h.read(at, v)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.groups[group] == nil {
		h.groups[group] = map[int32]int64{}
	}
	next := h.groups[group]
	if at.offset > next[at.partition] {
		h.problemLocked("partition %d: the group %s was given offset %d, not %d", at.partition, group, at.offset, next[at.partition])
	}
	next[at.partition] = max(next[at.partition], at.offset+1)
}

// consumeBy runs a consumer in another language until ctx ends. It reads as a group, and commits.
func (h *history) consumeBy(life, ctx context.Context, command, seeds []string, group string) {
	h.runBy(life, ctx, "the group "+group, command, []any{strings.Join(seeds, ","), topic, group}, func(line string) (known bool) {
		var at place
		var v value
		if _, err := fmt.Sscanf(line, "read %d %d %d/%d", &at.partition, &at.offset, &v.writer, &v.number); err != nil {
			return false
		}
		h.note(group, at, v)
		return true
	})
}

// consume does the same in Go.
func (h *history) consume(ctx context.Context, cl *kgo.Client, group string) {
	defer cl.Close()
	for ctx.Err() == nil {
		fetches := cl.PollFetches(ctx)
		fetches.EachError(func(_ string, partition int32, err error) {
			if _, ofSession := errors.AsType[*kgo.ErrGroupSession](err); ctx.Err() == nil && !(ofSession && h.outages) {
				h.problem("partition %d: the group %s: %v", partition, group, err)
			}
		})
		fetches.EachRecord(func(r *kgo.Record) {
			v, err := parseValue(r.Value)
			if err != nil {
				h.problem("partition %d: what is this at offset %d? %q", r.Partition, r.Offset, r.Value)
				return
			}
			h.note(group, place{r.Partition, r.Offset}, v)
		})
		if err := cl.CommitUncommittedOffsets(ctx); err != nil && ctx.Err() == nil && !h.outages {
			h.problem("the group %s: commit failed: %v", group, err)
		}
	}
}

// awaitGroups waits until every group has read all that was acknowledged.
func (n *trial) awaitGroups(t *testing.T) {
	t.Helper()
	sluicetest.Eventually(t, progressLimit, func(context.Context) error {
		ends := map[int32]int64{}
		for l, count := range n.lanes() {
			ends[l.partition] += int64(count)
		}
		n.mu.Lock()
		defer n.mu.Unlock()
		for group, next := range n.groups {
			if !maps.Equal(next, ends) {
				return fmt.Errorf("the group %s is at %v of %v", group, next, ends)
			}
		}
		return nil
	})
}

func openConsumer(t testing.TB, seeds []string, group string) *kgo.Client {
	return open(t, seeds, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.DisableAutoCommit(),
		kgo.FetchMaxWait(200*time.Millisecond))
}
