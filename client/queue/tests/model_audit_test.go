package tests

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http/httptest"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/broker/brokertest"
	"sluice/client/queue"
)

// queueView is what an operator can see of a queue at one moment.
type queueView struct {
	queue.Description
	pending, dead []queue.Message
	stable        kadm.ListedOffsets // the last stable offsets
}

// audit checks that every accepted job is accounted for.
func (m *queueModel) audit() (v queueView) {
	m.Helper()
	m.eventually(func() (err error) {
		v, err = m.look()
		return err
	})
	listed := map[*modelJob]bool{}
	for _, message := range append(v.pending, v.dead...) {
		j := m.jobOf(message.Record)
		listed[j] = true
		if j.aborted || message.State == "delayed" && message.Due.IsZero() || message.State == "blocked" && message.BlockedBy == nil {
			m.Fatalf("%+v is listed as %s, due %v", j, message.State, message.Due)
		}
	}
	for i, j := range m.jobs {
		// Peek cannot list these yet. The first audit after the transaction finds any that are missing.
		uncommitted := v.Partitions[j.partition].Uncommitted > 0 && (m.redrivenInTxn || j.offset >= v.stable[modelQueue][j.partition].Offset)
		if j.accepted && !j.finished && !j.removed && !listed[j] && !uncommitted {
			m.Fatalf("job %d has vanished: %+v\n%+v\n%s", i, j, v.Description, m.Warnings())
		}
	}
	return v
}

// look fails unless all sources agree, which they need not while a job changes its state.
func (m *queueModel) look() (v queueView, err error) {
	ctx := m.Context()
	var errs [5]error
	var ends kadm.ListedOffsets
	v.Description, errs[0] = m.queues.Describe(ctx, modelQueue)
	exported := m.exportedCounts()
	v.pending, errs[1] = m.queues.Peek(ctx, modelQueue, queue.MaxPeek)
	v.dead, errs[2] = m.queues.PeekDead(ctx, modelQueue, queue.MaxPeek) // second, as jobs move this way
	v.stable, errs[3] = m.admin.ListCommittedOffsets(ctx, modelQueue)
	ends, errs[4] = m.admin.ListEndOffsets(ctx, modelQueue)
	if err := cmp.Or(errors.Join(errs[:]...), v.stable.Error(), ends.Error()); err != nil {
		return v, err
	}
	if v.Error != "" || len(v.Partitions) != int(m.partitions) {
		return v, fmt.Errorf("describe has %d of %d partitions: %s", len(v.Partitions), m.partitions, v.Error)
	}
	described := map[string]int64{
		"ready": v.Ready, "in_flight": v.InFlight, "delayed": v.Delayed, "blocked": v.Blocked, "dying": v.Dying,
		"unscanned": v.Unscanned, "uncommitted": v.Uncommitted,
	}
	observed := map[string]int64{"ready": 0, "in_flight": 0, "delayed": 0, "blocked": 0, "dying": 0, "unscanned": 0, "uncommitted": 0}
	for _, message := range v.pending {
		observed[cmp.Or(map[string]string{"in-flight": "in_flight"}[message.State], message.State)]++
	}
	ends.Each(func(end kadm.ListedOffset) {
		observed["uncommitted"] += end.Offset - v.stable[modelQueue][end.Partition].Offset
	})
	if !maps.Equal(described, observed) || !maps.Equal(described, exported) || v.Dead != int64(len(v.dead)) {
		return v, fmt.Errorf("describe has %v and %d dead; clients see %v and %d; the metrics have %v", described, v.Dead, observed, len(v.dead), exported)
	}
	return v, nil
}

var queueRecordsSeries = regexp.MustCompile(`(?m)^sluice_queue_records\{.*state="(\w+)".*\} (\d+)$`)

func metricsPage(c *brokertest.Separate, id int32) string {
	page := httptest.NewRecorder()
	c.Internals(id).Metrics().Handler().ServeHTTP(page, httptest.NewRequest("GET", "/metrics", nil))
	return page.Body.String()
}

func (m *queueModel) exportedCounts() map[string]int64 {
	counts := map[string]int64{}
	for _, id := range m.IDs() {
		for _, series := range queueRecordsSeries.FindAllStringSubmatch(metricsPage(m.Separate, id), -1) {
			n, _ := strconv.ParseInt(series[2], 10, 64)
			counts[series[1]] += n
		}
	}
	return counts
}

// Describe needs the share coordinator, so the metrics must say why a queue stands still without it.
func TestQueue_ReportsThatItCannotSave(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := brokertest.NewReplicated(t, brokertest.NewDisks(3))
		c.Configure(map[string]string{
			"share.coordinator.state.topic.num.partitions": "1", "share.coordinator.state.topic.replication.factor": "1",
			"share.coordinator.state.topic.min.isr": "1",
		})
		c.StartNodes()
		_, err := queue.NewClient(c.Client()).Create(t.Context(), queue.Spec{Name: "jobs", Partitions: 3})
		c.Must(err)
		reported := func() (partitions int) {
			time.Sleep(time.Minute)
			for _, id := range c.IDs() {
				if !c.Stopped(id) {
					partitions += strings.Count(metricsPage(c, id), `reason="save",topic="jobs"} 1`)
				}
			}
			return partitions
		}
		states, _ := c.Internals(1).Image().Topic("__share_group_state")
		c.StopNode(int32(states.Partitions[0].Leader)) // its partition of the queue gets a leader that cannot load it
		if n := reported(); n != 3 {
			t.Errorf("%d of 3 partitions report the problem\n%s", n, c.Warnings())
		}
		c.StartNodes()
		if n := reported(); n != 0 {
			t.Errorf("%d partitions still report the problem", n)
		}
	})
}
