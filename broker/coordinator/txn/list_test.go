package txn

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestDescribeAndList(t *testing.T) {
	h := newHarness(t, 2)
	h.mustInit("app-1")
	p := h.mustInit("app-2")
	h.wantErr(h.add("app-2", p, 2, parts("b", 1, 0), parts("a", 3)), nil)
	q := h.mustInit("other")
	h.wantErr(h.add("other", q, 2, parts("a", 3)), nil)
	h.mustEnd("other", q, withCommit, clientV2)
	h.sleep(5_000)

	d := h.m.Describe("app-2")
	if d.State != "Ongoing" || d.ProducerID != int64(p.ID) || d.TimeoutMillis != 60_000 || d.StartTimestamp != h.nowMs-5_000 || len(d.Topics) != 2 || d.Topics[1].Partitions[1] != 1 {
		t.Errorf("%+v", d)
	}
	if d := h.m.Describe("none"); d.ErrorCode != kerr.TransactionalIDNotFound.Code {
		t.Errorf("%+v", d)
	}
	pattern := func(s string) *string { return &s }
	for _, test := range []struct {
		name    string
		req     kmsg.ListTransactionsRequest
		want    string
		unknown int
		err     *kerr.Error
	}{
		{"all", kmsg.ListTransactionsRequest{DurationFilterMillis: -1}, "[app-1 app-2 other]", 0, nil},
		{"state", kmsg.ListTransactionsRequest{DurationFilterMillis: -1, StateFilters: []string{"Ongoing", "CompleteCommit"}}, "[app-2 other]", 0, nil},
		{"unknown state", kmsg.ListTransactionsRequest{DurationFilterMillis: -1, StateFilters: []string{"Ongoing", "Wrong"}}, "[app-2]", 1, nil},
		{"unknown states", kmsg.ListTransactionsRequest{DurationFilterMillis: -1, StateFilters: []string{"Wrong", "Odd", "Wrong"}}, "[]", 2, nil},
		{"a state that never shows", kmsg.ListTransactionsRequest{DurationFilterMillis: -1, StateFilters: []string{"Dead"}}, "[]", 0, nil},
		{"producer", kmsg.ListTransactionsRequest{DurationFilterMillis: -1, ProducerIDFilters: []int64{int64(q.ID), 99}}, "[other]", 0, nil},
		{"duration", kmsg.ListTransactionsRequest{DurationFilterMillis: 4_999}, "[app-1 app-2 other]", 0, nil},
		{"longer", kmsg.ListTransactionsRequest{DurationFilterMillis: 5_000}, "[app-1]", 0, nil},
		{"pattern", kmsg.ListTransactionsRequest{DurationFilterMillis: -1, TransactionalIDPattern: pattern("app-.*")}, "[app-1 app-2]", 0, nil},
		{"part of an id", kmsg.ListTransactionsRequest{DurationFilterMillis: -1, TransactionalIDPattern: pattern("app")}, "[]", 0, nil},
		{"alternatives", kmsg.ListTransactionsRequest{DurationFilterMillis: -1, TransactionalIDPattern: pattern("x|other")}, "[other]", 0, nil},
		{"empty pattern", kmsg.ListTransactionsRequest{DurationFilterMillis: -1, TransactionalIDPattern: pattern("")}, "[app-1 app-2 other]", 0, nil},
		{"no pattern", kmsg.ListTransactionsRequest{DurationFilterMillis: -1, TransactionalIDPattern: pattern("a)(b")}, "", 0, kerr.InvalidRegularExpression},
	} {
		f, unknown, err := NewFilter(&test.req)
		h.wantErr(err, test.err)
		if test.err != nil {
			continue
		}
		ids := []string{}
		for _, l := range h.m.List(h.nowMs, f) {
			ids = append(ids, l.TransactionalID)
		}
		if fmt.Sprint(ids) != test.want || len(unknown) != test.unknown {
			t.Errorf("%s: %v, unknown %v", test.name, ids, unknown)
		}
	}
}
