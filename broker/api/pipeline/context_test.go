package pipeline

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

// A request can name 100,000 unknown partitions, so mapping each error must not search the table.
func TestCode_OfKafkasOwnErrorsIsCheap(t *testing.T) {
	c := &Context{pipeline: &Pipeline{}}
	if allocations := testing.AllocsPerRun(10, func() { c.Code(kerr.UnknownTopicOrPartition) }); allocations > 5 {
		t.Errorf("%v allocations", allocations)
	}
}
