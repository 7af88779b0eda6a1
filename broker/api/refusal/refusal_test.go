package refusal

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"sluice/broker/metrics"
	"sluice/internal/clock"
	"sluice/protocol/ext/report"
	"sluice/protocol/record"
	"sluice/replication/partition"
	"sluice/storage/partlog"
	"sluice/storage/producer"
)

type world struct {
	*Log
	clock.Clock
	now   time.Duration
	lines *observer.ObservedLogs
}

func (w *world) Elapsed() time.Duration { return w.now }

func newWorld() *world {
	core, lines := observer.New(zap.WarnLevel)
	w := &world{lines: lines}
	w.Log = NewLog(zap.New(core), w)
	return w
}

func (w *world) expect(t *testing.T, refusals, lines int) {
	t.Helper()
	if r := w.Recent(); len(r.Latest)+r.More != refusals || w.lines.Len() != lines {
		t.Fatalf("%d refusals and %d lines, want %d and %d", len(r.Latest)+r.More, w.lines.Len(), refusals, lines)
	}
}

func records(client string, err error) Event {
	return Event{Kind: report.RefusedRecords, ClientID: client, Topic: "t", Err: err}
}

func TestRefusal_IsLoggedOnceAMinuteAndExpires(t *testing.T) {
	w := newWorld()
	for range 100 {
		w.Note(records("app", kerr.MessageTooLarge))
		w.now += time.Second
	}
	w.expect(t, 1, 2)
	if r := w.Recent().Latest[0]; r.Count != 100 || r.AgeMs != 1000 {
		t.Errorf("got %+v", r)
	}
	w.now += keepFor
	w.expect(t, 0, 2)
	w.Note(records("app", kerr.MessageTooLarge))
	w.expect(t, 1, 3)
	if r := w.Recent().Latest[0]; r.Count != 1 {
		t.Errorf("an expired refusal goes on counting: %+v", r)
	}
}

func TestRetriedError_CountsOnlyIfItPersistsOrIsUnanswered(t *testing.T) {
	w := newWorld()
	e := records("app", kerr.NotLeaderForPartition)
	for range 5 { // separate failovers
		w.Note(e)
		w.now += longestPause + time.Second
	}
	for range persistsAfter / time.Second {
		w.Note(e)
		w.now += time.Second
	}
	w.expect(t, 0, 0)
	w.Note(e)
	w.expect(t, 1, 1)
	e.Unanswered = true
	w.Note(e)
	w.expect(t, 2, 2)
}

func TestALostShareSession_IsNotReportedAtOnce(t *testing.T) {
	w := newWorld()
	w.Note(Event{Kind: report.RefusedFetch, Err: kerr.ShareSessionNotFound})
	w.Note(Event{Kind: report.RefusedAcknowledgements, Err: kerr.InvalidShareSessionEpoch})
	w.expect(t, 0, 0)
}

func TestFlood_IsBounded(t *testing.T) {
	w := newWorld()
	w.Note(records("app", kerr.MessageTooLarge))
	for i := range 3 * maxKept {
		w.Note(records(fmt.Sprint(i), kerr.NotLeaderForPartition))
	}
	w.expect(t, 1, 1)
	long := strings.Repeat("<\x1b\xff", 10_000)
	for i := range 3 * maxKept {
		w.Note(Event{Kind: report.RefusedOffsets, ClientID: fmt.Sprint(i, long), User: long, Topic: long, Group: long, Err: kerr.UnknownMemberID})
	}
	w.expect(t, maxKept, maxLines)
	if w.retried.Len() != maxKept {
		t.Errorf("%d retried errors are kept", w.retried.Len())
	}
	w.now += logInterval
	w.Note(records("app", kerr.MessageTooLarge))
	w.Note(Event{Kind: report.RefusedTopic, Err: kerr.InvalidTopicException})
	w.expect(t, maxKept, maxLines+2)

	text := w.Report()
	var reported report.Refusals
	if err := json.Unmarshal([]byte(text), &reported); err != nil || len(text) > report.MaxBytes || len(reported.Latest)+reported.More != maxKept {
		t.Fatalf("a report of %d bytes with %d and %d refusals: %v", len(text), len(reported.Latest), reported.More, err)
	}
	if reported.Latest[0].ClientID != "app" || reported.Latest[2].Group != strings.Repeat("<??", maxTextBytes/3) {
		t.Errorf("got %+v", reported.Latest[:3])
	}
}

func TestMetrics_HaveNoRepeatedSeries(t *testing.T) {
	w := newWorld()
	for _, user := range []string{"alice", "bob"} {
		w.Note(Event{Kind: report.RefusedRecords, User: user, Err: kerr.MessageTooLarge})
	}
	var got []string
	for r, count := range w.Metrics {
		got = append(got, fmt.Sprint(r, count))
	}
	want := fmt.Sprint(metrics.Refusal{Kind: "records", Error: "MESSAGE_TOO_LARGE", Setting: "max.message.bytes"}, 2)
	if len(got) != 1 || got[0] != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

func TestEveryError_IsExplained(t *testing.T) {
	for code := int16(-1); code < 200; code++ {
		if err := kerr.ErrorForCode(code); err != nil {
			if c := causeOf(report.RefusedRecords, code, err); c.reason == "" || c.change == "" {
				t.Errorf("%v: %+v", err, c)
			}
		}
	}
}

func TestCauses(t *testing.T) {
	secret := []record.RecordError{{Message: "the value secret is no number"}}
	for _, test := range []struct {
		err             error
		setting, reason string
	}{
		{&record.Invalid{Kind: record.KindInvalidRecord, Message: "secret", RecordErrors: secret, Config: "confluent.key.schema.validation"}, "confluent.key.schema.validation", "no schema"},
		{&record.Invalid{Kind: record.KindTooLarge, Message: "message of 9 bytes"}, "max.message.bytes", "9 bytes"},
		{&record.Invalid{Kind: record.KindCorrupt, Message: "wrong checksum"}, "", "wrong checksum"},
		{&partlog.TooLarge{Segment: true}, "segment.bytes", "segment"},
		{&partition.NotEnoughReplicas{}, "min.insync.replicas", "in sync"},
		{producer.ErrOvertakes, "", "earlier batch"},
		{&partition.ReadOnly{}, "sluice.mirror", "mirror"},
		{kerr.TopicAuthorizationFailed, "ACL WRITE on the topic", "right"},
	} {
		w := newWorld()
		e := records("app", test.err)
		e.Unanswered = true
		w.Note(e)
		if r := w.Recent().Latest[0]; r.Setting != test.setting || !strings.Contains(r.Reason, test.reason) || strings.Contains(w.Report(), "secret") {
			t.Errorf("%v: got %+v", test.err, r)
		}
	}
}

func TestRefusal_EndsOnlyIfAnOutageCausedItAndTheClientWasTold(t *testing.T) {
	unanswered := records("acks=0", kerr.NotEnoughReplicas)
	unanswered.Unanswered = true
	w := newWorld()
	for range 30 {
		w.now += time.Second
		for _, e := range []Event{records("outage", kerr.NotEnoughReplicas), records("typo", kerr.UnknownTopicOrPartition), unanswered} {
			w.Note(e)
		}
	}
	for _, want := range []string{"", "outage"} {
		w.now += endedAfter
		ended := ""
		for _, r := range w.Recent().Latest {
			if r.Ended {
				ended += r.ClientID
			}
		}
		if ended != want {
			t.Errorf("%q has ended, want %q", ended, want)
		}
	}
}

func TestAccepted_EndsOnlyTheClientsOwnRefusal(t *testing.T) {
	w := newWorld()
	refused := Event{Kind: report.RefusedSchema, ClientID: "c", User: "u", Host: "h", Subject: "s", Err: Explained{Name: "error 40901"}}
	w.Note(refused)
	for i := range 4 {
		other := refused
		*[]*string{&other.ClientID, &other.User, &other.Host, &other.Subject}[i] = "other"
		w.Accepted(other)
		w.expect(t, 1, 1)
	}
	w.Accepted(refused)
	w.expect(t, 0, 1)
}
