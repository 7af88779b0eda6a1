package topicpartition

import (
	"fmt"
	"slices"
	"testing"
)

func TestName_SortsByTopicAndThenByNumber(t *testing.T) {
	names := []Name{Of("b", 0), Of("a", 10), Of("a-1", 0), Of("a", 2)}
	slices.SortFunc(names, Name.Compare)
	if got, want := fmt.Sprint(names), "[a-2 a-10 a-1-0 b-0]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
