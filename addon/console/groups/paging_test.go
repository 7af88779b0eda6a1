package groups

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"sluice/addon/console/call"
)

// The pages of a list have each matching row once, in order, whatever their size.
func TestPages_CoverTheList(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		var rows, want []GroupSummary
		q := call.Paging{Limit: 1 + random.IntN(9), Filter: []string{"", "G1", "absent"}[random.IntN(3)], Sort: "Lag", Desc: random.IntN(2) == 0}
		for i := range random.IntN(40) {
			g := GroupSummary{Name: fmt.Sprint("g", i), Lag: random.Int64N(4)}
			rows = append(rows, g)
			if strings.Contains(g.Name, strings.ToLower(q.Filter)) {
				want = append(want, g)
			}
		}
		slices.SortStableFunc(want, func(a, b GroupSummary) int { return int(a.Lag - b.Lag) })
		if q.Desc {
			slices.Reverse(want)
		}
		var got, last []GroupSummary
		for ; q.Offset < len(want); q.Offset += q.Limit {
			var part call.Paged
			last, part = groupListing().Cut(q, rows)
			if len(last) > q.Limit || part.Page.Total != len(rows) || part.Page.Matching != len(want) {
				t.Fatalf("seed %d: %d rows in %+v", seed, len(last), part.Page)
			}
			got = append(got, last...)
		}
		if beyond, _ := groupListing().Cut(q, rows); fmt.Sprint(got, beyond) != fmt.Sprint(want, last) {
			t.Fatalf("seed %d: got %v and then %v, want %v", seed, got, beyond, want)
		}
	}
}

func TestPages_BoundNestedLists(t *testing.T) {
	rows := []GroupSummary{{Topics: make([]topicLag, call.MaxNested+7)}}
	for _, q := range []call.Paging{{}, {Limit: 1, Whole: 1 + call.MaxNested + 7, Filter: "absent"}} {
		if got, part := groupListing().Cut(q, rows); part.Page != nil || len(got[0].Topics) != call.MaxNested+7 {
			t.Errorf("%+v does not select the whole list", q)
		}
	}
	got, _ := groupListing().Cut(call.Paging{Limit: 1, Whole: call.MaxNested + 7}, rows)
	if len(got[0].Topics) != call.MaxNested || got[0].More != 7 {
		t.Errorf("a page has %d topics, and %d more", len(got[0].Topics), got[0].More)
	}
}

func TestCompareNaturally(t *testing.T) {
	ordered := []string{"", "-", "0", "2", "10", "a", "a2", "a2b", "a03", "a10", "a99999999999999999999", "b", "é"}
	for i, a := range ordered {
		for _, b := range ordered[i+1:] {
			if call.CompareNaturally(a, b) >= 0 || call.CompareNaturally(b, a) <= 0 || call.CompareNaturally(a, a) != 0 {
				t.Errorf("%q does not precede %q", a, b)
			}
		}
	}
}
