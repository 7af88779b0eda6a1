package tests

import (
	"context"
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/brokertest"
	"sluice/internal/memory"
)

func TestCoordinators_RefuseOnlyNewIDsOnceTheirMemoryIsFull(t *testing.T) {
	t.Parallel()
	separately(t, []string{brokertest.Combined}, func(c *brokertest.Separate) {
		c.StartNodes(0)
		c.CreateTopic("t", 1)
		commit := func(group string) error {
			offsets := kadm.Offsets{}
			offsets.AddOffset("t", 0, 0, -1)
			return c.Admin.CommitAllOffsets(c.Context(), group, offsets)
		}
		initialize := func(id string) error {
			ctx, cancel := context.WithTimeout(c.Context(), time.Minute)
			defer cancel()
			_, _, err := c.Client(kgo.TransactionalID(id)).ProducerID(ctx)
			return err
		}
		for share, use := range map[memory.Share]func(string) error{memory.Groups: commit, memory.Transactions: initialize} {
			c.Internals(0).Memory().Pool(share).SetLimit(2000)
			admitted := 0
			for ; admitted < 20 && use(strconv.Itoa(admitted)) == nil; admitted++ {
				c.Pass(time.Millisecond)
			}
			if err := use("new"); admitted < 3 || !errors.Is(err, kerr.PolicyViolation) {
				t.Errorf("%s: after %d: %v", share, admitted, err)
			}
			c.Must(use("0"))
		}
		c.Contains(c.Warnings(), "groups use all of their memory")

		c.Must(c.Admin.DeleteGroups(c.Context(), "0", "1"))
		c.Pass(time.Millisecond)
		c.Must(commit("new"))
		c.Must(c.Admin.DeleteGroups(c.Context(), "2", "3", "new"))
		c.Pass(time.Millisecond)
		c.Equal(c.Internals(0).Memory().Pool(memory.Groups).Used(), "0")
	})
}
