package fetching

import (
	"context"
	"fmt"
	"iter"
	"testing"
	"testing/synctest"

	"sluice/protocol/topicpartition"
)

func first(count int32) iter.Seq[topicpartition.Name] {
	return func(yield func(topicpartition.Name) bool) {
		for i := range count {
			if !yield(topicpartition.Of("t", i)) {
				return
			}
		}
	}
}

func TestSet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		want := func(got any, text string) {
			t.Helper()
			if fmt.Sprint(got) != text {
				t.Fatalf("got %v, want %s", got, text)
			}
		}
		other, disconnect := context.WithCancel(t.Context())
		s.Note(t.Context(), "a", first(1), first(0))
		s.Note(t.Context(), "a", first(9), first(2))
		s.Note(other, "a", first(1), first(0))
		s.Forget("b")
		want(s.Report(), "map[a:map[t-0:2 t-1:1]]")

		s.Forget("a")
		want(s.Report(), "map[a:map[]]")
		s.Note(other, "a", first(maxEntries+1), first(0))
		want(len(s.Report()["a"]), "100000")
		s.Note(t.Context(), "a", func(func(topicpartition.Name) bool) { t.Error("a full set lists a session") }, first(1))

		disconnect()
		synctest.Wait()
		s.Note(t.Context(), "a", first(1), first(0))
		want(s.Report(), "map[a:map[t-0:1]]")
	})
}
