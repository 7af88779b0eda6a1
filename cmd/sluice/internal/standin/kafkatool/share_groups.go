package kafkatool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client/groups"
	"sluice/client/queue"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/output"
)

var shareKind = groupKind{
	noun: "share", states: []string{"empty", "stable", "dead"}, load: loadShareGroup,
	includes: func(g kadm.ListedGroup) bool { return strings.EqualFold(g.GroupType, string(groups.Share)) },
}

func shareGroups(ctx context.Context, in *invocation) error {
	t := in.newGroupsTool(shareKind)
	return t.run(ctx, t.actions(t.describeShare, t.deleteShareOffsets))
}

// loadShareGroup refuses a group of another type, which the requests for its offsets would change.
func loadShareGroup(ctx context.Context, cl *kgo.Client, id string) (*groups.Group, error) {
	g, err := groups.Describe(ctx, cl, id)
	if err == nil && g.Exists() && g.Type != groups.Share {
		return nil, &notShareError{id}
	}
	return g, err
}

type notShareError struct{ id string }

func (e *notShareError) Error() string { return fmt.Sprintf("group '%s' is not a share group", e.id) }
func (e *notShareError) Unwrap() error { return kerr.GroupIDNotFound }

func (t *groupsTool) describeShare(ctx context.Context, c *connect.Client, g *groups.Group) error {
	if t.states == "" && !t.members {
		return t.describeShareOffsets(ctx, c, g)
	}
	// groups.Group has no epochs for a share group.
	response, err := (&kmsg.ShareGroupDescribeRequest{GroupIDs: []string{g.ID}}).RequestWith(ctx, c.Broker(int(g.Coordinator.NodeID)))
	if err != nil || len(response.Groups) != 1 {
		return c.Explain(cmp.Or(err, errors.New("the response omits the group")))
	}
	described := response.Groups[0]
	if err := kerr.ErrorForCode(described.ErrorCode); err != nil {
		return err
	}
	if !t.members {
		return t.printTable("GROUP|COORDINATOR (ID)|STATE|+GROUP-EPOCH|+ASSIGNMENT-EPOCH|#MEMBERS",
			[][]any{{g.ID, coordinatorText(g), g.State, described.GroupEpoch, described.AssignmentEpoch, len(g.Members)}})
	}
	var rows [][]any
	epochs := map[string]int32{}
	for _, m := range described.Members {
		epochs[m.MemberID] = m.MemberEpoch
	}
	for _, m := range g.Members {
		rows = append(rows, []any{g.ID, m.ID, m.Host, m.ClientID, m.Assigned(), epochs[m.ID], formatAssignment(m.Assignment)})
	}
	if rows == nil {
		return nil
	}
	return t.printTable("GROUP|CONSUMER-ID|HOST|CLIENT-ID|#PARTITIONS|+MEMBER-EPOCH|ASSIGNMENT", rows)
}

// describeShareOffsets prints the coordinator's own values, which include the leader epoch.
func (t *groupsTool) describeShareOffsets(ctx context.Context, c *connect.Client, g *groups.Group) error {
	request := kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: g.ID}}}
	response, err := request.RequestWith(ctx, c.Broker(int(g.Coordinator.NodeID)))
	if err != nil {
		return c.Explain(err)
	}
	var rows [][]any
	for _, group := range response.Groups {
		err = cmp.Or(err, kerr.ErrorForCode(group.ErrorCode))
		for _, topic := range group.Topics {
			for _, p := range topic.Partitions {
				err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
				rows = append(rows, []any{g.ID, topic.Topic, p.Partition, orDash(p.LeaderEpoch), orDash(p.StartOffset), orDash(p.Lag)})
			}
		}
	}
	if err != nil {
		return err
	}
	if rows == nil {
		t.printf("\nShare group '%s' has no offset information.\n", g.ID)
		return nil
	}
	slices.SortFunc(rows, func(a, b []any) int { // by topic and partition
		return cmp.Or(cmp.Compare(a[1].(string), b[1].(string)), cmp.Compare(a[2].(int32), b[2].(int32)))
	})
	return t.printTable("GROUP|TOPIC|PARTITION|+LEADER-EPOCH|START-OFFSET|LAG", rows)
}

func (t *groupsTool) deleteShareOffsets(ctx context.Context, c *connect.Client) error {
	if slices.ContainsFunc(t.topics, func(topic string) bool { return strings.Contains(topic, ":") }) {
		return errors.New("a share group's offsets are deleted by topic: --topic takes no partitions")
	}
	results, warning, err := queue.NewClient(c.Client).DeleteShareOffsets(ctx, t.groups[0], t.topics...)
	if err != nil {
		return c.Refused("delete the offsets of the group "+t.groups[0], err, "")
	}
	output.Warn(t.Err, warning)
	var rows [][]any
	for _, topic := range slices.Sorted(maps.Keys(results)) {
		rows = append(rows, []any{topic, deletionStatus(results[topic])})
		err = cmp.Or(err, results[topic])
	}
	return errors.Join(err, t.printTable("TOPIC|STATUS", rows))
}
