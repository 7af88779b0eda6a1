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
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest"
	"sluice/client/queue"
	"sluice/internal/memory"
)

func TestCoordinators_RefuseOnlyNewIDsOnceTheirMemoryIsFull(t *testing.T) {
	t.Parallel()
	separately(t, []string{brokertest.Combined}, func(c *brokertest.Separate) {
		c.Configure(map[string]string{"offsets.retention.minutes": "10080"}) // so no group gives way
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

func TestGroups_TheLongestUnusedGiveWayToNewOnes(t *testing.T) {
	t.Parallel()
	separately(t, []string{brokertest.Combined}, func(c *brokertest.Separate) {
		c.StartNodes(0)
		c.CreateTopic("t", 1)
		c.CreateQueue(queue.Spec{Name: "mail"})
		offsets := kadm.Offsets{}
		offsets.AddOffset("t", 0, 0, -1)
		commit := func(group string) {
			c.Must(c.Admin.CommitAllOffsets(c.Context(), group, offsets))
			c.Pass(time.Second)
		}
		has := func(group string) bool {
			stored, _ := c.Admin.FetchOffsets(c.Context(), group)
			return len(stored) > 0
		}
		commit("member")
		c.Client(kgo.ConsumerGroup("member"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
		c.Pass(10 * time.Second)
		pool := c.Internals(0).Memory().Pool(memory.Groups)
		pool.SetLimit(20_000)
		for i := range 60 {
			commit(strconv.Itoa(i))
			commit("assigns-itself")
		}
		c.Equal([]bool{has("member"), has("assigns-itself"), has("0"), has("45"), has("59")}, "[true true false true true]")
		c.Contains(c.Warnings(), "expired the offsets of an idle group")

		pool.SetLimit(pool.Used() / 2) // as when another broker's groups move here
		commit("late")
		c.Equal([]bool{has("member"), has("late"), has("45")}, "[true true false]")

		pool.SetLimit(1)
		if err := c.Admin.CommitAllOffsets(c.Context(), "refused", offsets); !errors.Is(err, kerr.PolicyViolation) {
			t.Errorf("with no group left to give way: %v", err)
		}
		groups, err := c.Admin.ListGroups(c.Context())
		c.Must(err)
		c.Equal(groups.Groups(), "[mail member]")
	})
}

func TestGroupMembers_LeakedOnesAreRefusedBeforeOthers(t *testing.T) {
	t.Parallel()
	separately(t, []string{brokertest.Combined}, func(c *brokertest.Separate) {
		c.Configure(map[string]string{"group.initial.rebalance.delay.ms": "0"})
		c.StartNodes(0)
		c.CreateTopic("t", 1)
		offsets := kadm.Offsets{}
		offsets.AddOffset("t", 0, 0, -1)
		c.Must(c.Admin.CommitAllOffsets(c.Context(), "idle", offsets))
		pool := c.Internals(0).Memory().Pool(memory.GroupMembers)
		pool.SetLimit(1 << 20)
		cl, groups := c.Client(), 0
		fill := func(metadataBytes int) (admitted int) {
			for ; admitted < 1000; admitted++ {
				groups++
				resp, err := (&kmsg.JoinGroupRequest{
					Group: strconv.Itoa(groups), InstanceID: new("i"), SessionTimeoutMillis: 60_000, RebalanceTimeoutMillis: 60_000, ProtocolType: "test",
					Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "p", Metadata: make([]byte, metadataBytes)}},
				}).RequestWith(c.Context(), cl)
				c.Must(err)
				if resp.ErrorCode != 0 {
					c.Equal(kerr.ErrorForCode(resp.ErrorCode) == kerr.GroupMaxSizeReached, "true")
					break
				}
				c.Pass(time.Millisecond)
			}
			return admitted
		}
		if large, medium, small := fill(100<<10), fill(10<<10), fill(100); large != 9 || medium == 0 || small < 20 {
			t.Errorf("%d large members are admitted, then %d medium ones, and then %d small ones", large, medium, small)
		}
		c.Contains(c.Warnings(), "group members use their memory")
		c.Must(c.Admin.CommitAllOffsets(c.Context(), "new", offsets))

		c.Pass(2 * time.Minute) // The sessions end.
		c.Equal(pool.Used(), "0")
		c.Equal(fill(100<<10), "9")
	})
}
