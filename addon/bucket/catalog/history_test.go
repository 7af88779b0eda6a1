package catalog

import (
	"fmt"
	"strings"
	"testing"
)

// historyOf parses entries of the form EPOCH@OFFSET.
func historyOf(text string) (history []Epoch) {
	for field := range strings.FieldsSeq(text) {
		var e Epoch
		_, _ = fmt.Sscanf(field, "%d@%d", &e.Epoch, &e.StartOffset)
		history = append(history, e)
	}
	return history
}

func wantHistory(t *testing.T, name string, got []Epoch, want string) {
	t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(historyOf(want)) {
		t.Errorf("%s: got %v, want %s", name, got, want)
	}
}

func TestValidHistory(t *testing.T) {
	for text, want := range map[string]bool{"": true, "0@0 1@1": true, "-1@0": false, "0@-1": false, "1@0 1@1": false, "1@1 2@1": false} {
		if ValidHistory(historyOf(text)) != want {
			t.Errorf("%q: want %v", text, want)
		}
	}
}

func TestEpochsBetween(t *testing.T) {
	for offsets, want := range map[[2]int64]string{{0, 5}: "", {0, 10}: "1@5", {7, 11}: "1@7 2@10", {10, 99}: "2@10 4@20", {12, 12}: ""} {
		wantHistory(t, fmt.Sprint(offsets), EpochsBetween(historyOf("1@5 2@10 4@20"), offsets[0], offsets[1]), want)
	}
}

func TestExtendBack(t *testing.T) {
	for name, test := range map[string][3]string{
		"nothing is known":      {"", "1@0 2@10", "1@0 2@10"},
		"the first epoch grows": {"2@40 3@50", "1@0 2@10 2@12", "1@0 2@10 3@50"},
		"a replaced epoch":      {"4@40", "1@0 2@10 3@10", "1@0 3@10 4@40"},
		"a later epoch":         {"2@40", "1@0 3@10", "1@0 2@40"},
	} {
		wantHistory(t, name, ExtendBack(historyOf(test[0]), historyOf(test[1])), test[2])
	}
}

func TestLineage_AnEmptyLogTakesItsEpochsFromTheCopies(t *testing.T) {
	lost := &Segment{EndOffset: 30, Epochs: historyOf("1@0"), State: Copied}
	replacement := &Segment{StartOffset: 10, EndOffset: 15, Epochs: historyOf("2@10"), State: Copying}
	l := Lineage{Remote: &Partition{Copies: []*Segment{lost}, Changing: []*Segment{replacement}}, History: historyOf("3@15"), LogEndOffset: 15}
	wantHistory(t, "unfinished", l.Completed().History, "1@0 3@15")
	if !l.ContinuedBy(lost) || l.ContinuedBy(replacement) {
		t.Error("only the longer copy continues the log")
	}
	l.Remote = &Partition{Copies: []*Segment{lost, replacement}}
	wantHistory(t, "finished", l.Completed().History, "1@0 2@10 3@15")
	if l.ContinuedBy(lost) {
		t.Error("a copy of replaced records continues the log")
	}
}
