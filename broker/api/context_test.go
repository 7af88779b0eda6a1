package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

// One request can name a hundred thousand partitions that do not exist: the table is not searched for each of them.
func TestCode_OfKafkasOwnErrorsIsCheap(t *testing.T) {
	c := &Context{handlers: &Handlers{}}
	if allocations := testing.AllocsPerRun(10, func() { c.code(kerr.UnknownTopicOrPartition) }); allocations > 5 {
		t.Errorf("%v allocations", allocations)
	}
}
