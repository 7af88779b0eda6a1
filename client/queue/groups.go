package queue

// The operations on groups that can move a queue's progress. They work on groups of any type, so that
// no front end has to tell a queue from another group, and each returns the warning to show. It is
// counted before the change, and is empty if the group is no queue or the change fails.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/client/groups"
	"sluice/protocol/ext/queuewire"
)

// Reset commits the moves that Group.PlanReset has returned. If the group does not exist, it creates a
// share group for a queue's name, and a classic group for any other.
func (c *Client) Reset(ctx context.Context, g *groups.Group, moves []groups.Move) (warning string, err error) {
	g, err = c.resettable(ctx, g)
	if err != nil {
		return "", err
	}
	warning = c.resetWarning(ctx, g, moves)
	if err := g.Reset(ctx, c.kafka, moves); err != nil {
		return "", err
	}
	return warning, nil
}

// PreviewReset returns the warning that Reset would return now.
func (c *Client) PreviewReset(ctx context.Context, g *groups.Group, moves []groups.Move) (warning string, err error) {
	g, err = c.resettable(ctx, g)
	if err != nil {
		return "", err
	}
	return c.resetWarning(ctx, g, moves), nil
}

// CheckNotRedrive fails for the group in which a queue records its redrives. Only the queue's operations may
// move or delete that, or dead letters would be hidden or run again.
func (c *Client) CheckNotRedrive(ctx context.Context, group string) error {
	name := queuewire.RedrivenQueue(group)
	if name == "" {
		return nil
	}
	if _, err := c.settings(ctx, name); err != nil {
		return nil //nolint:nilerr // it is an ordinary group, as far as the caller may know
	}
	advice := fmt.Sprintf("it records which dead letters queue %s has dealt with; redrive or purge those, or delete the queue", name)
	return refusal("change group "+group, kerr.InvalidRequest, &advice)
}

// Owners returns the queue of each listed group that has one.
func (c *Client) Owners(ctx context.Context, listed kadm.ListedGroups) map[string]string {
	candidates := map[string]string{}
	for id, g := range listed {
		if g.ProtocolType == "share" {
			candidates[id] = id
		} else if name := queuewire.RedrivenQueue(id); name != "" {
			candidates[id] = name
		}
	}
	names := slices.Compact(slices.Sorted(maps.Values(candidates)))
	reader := client.NewReader(client.ReadConfigs(c.kafka, kmsg.ConfigResourceTypeGroupConfig, false), client.NamesPerRead, names)
	queues := map[string]bool{}
	for _, name := range names { // in any other order, most names would need a request of their own
		described, _ := client.Take(ctx, reader, name) // a list needs no such right
		configs, _ := configsOf(described)
		queues[name] = IsQueue(configs)
	}
	maps.DeleteFunc(candidates, func(_, name string) bool { return !queues[name] })
	return candidates
}

// resettable refuses the group of a redrive, and gives a queue's missing group its type. A classic group would
// take the name, and no worker could join.
func (c *Client) resettable(ctx context.Context, g *groups.Group) (*groups.Group, error) {
	if err := c.CheckNotRedrive(ctx, g.ID); err != nil {
		return nil, err
	}
	if g.Exists() {
		return g, nil
	}
	// Unlike reading the group's configs, this needs no right that a reset does not.
	names, err := c.NamesOn(ctx, g.Coordinator.NodeID)
	if err != nil || !slices.Contains(names, g.ID) {
		return g, err
	}
	typed := *g
	typed.Type = groups.Share
	return &typed, nil
}

// DeletedGroup is the result of deleting one group.
type DeletedGroup struct {
	kadm.DeleteGroupResponse
	Warning string
}

// DeleteGroups deletes groups, and returns their results sorted by name. Brokers refuse those of queues.
func (c *Client) DeleteGroups(ctx context.Context, names ...string) ([]DeletedGroup, error) {
	warnings := c.PreviewDeleteGroups(ctx, names)
	responses, err := client.DeleteGroups(ctx, c.admin, names...)
	var results []DeletedGroup
	for _, r := range responses.Sorted() {
		result := DeletedGroup{DeleteGroupResponse: r}
		if r.Err == nil {
			result.Warning = warnings[r.Group]
		}
		results = append(results, result)
	}
	return results, err
}

// DeleteNamedGroups is DeleteGroups for the names that a user has given. One name alone is no clean-up, so
// it may be a queue's, unless SQS has created that queue and so promised that a deleted message stays deleted.
func (c *Client) DeleteNamedGroups(ctx context.Context, names ...string) ([]DeletedGroup, error) {
	results, err := c.DeleteGroups(ctx, names...)
	if err != nil || len(results) != 1 || !errors.Is(results[0].Err, kerr.NonEmptyGroup) {
		return results, err
	}
	name := results[0].Group
	if queuewire.RedrivenQueue(name) != "" {
		results[0].Err = cmp.Or(c.CheckNotRedrive(ctx, name), results[0].Err)
		return results, nil
	}
	if configs, _ := c.settings(ctx, name); queuewire.CreatedBySQS(configs) {
		return results, nil
	}
	warning := c.PreviewDeleteGroups(ctx, names)[name]
	result := DeletedGroup{Group: name, Warning: warning, Err: c.DeleteProgress(ctx, name)}
	if result.Err != nil {
		result.Warning = ""
	}
	return []DeletedGroup{result}, nil
}

// DeleteProgress deletes a group, even that of a queue.
func (c *Client) DeleteProgress(ctx context.Context, name string) error {
	return retryStep(ctx, func() error {
		// franz-go drops the tagged fields of a request that it routes itself.
		coordinator := c.admin.FindGroupCoordinators(ctx, name)[name]
		if coordinator.Err != nil {
			return coordinator.Err
		}
		request := kmsg.DeleteGroupsRequest{Groups: []string{name}}
		queuewire.Put(&request.UnknownTags, queuewire.DeletesProgress{})
		response, err := request.RequestWith(ctx, c.kafka.Broker(int(coordinator.NodeID)))
		if err != nil {
			return err
		}
		if len(response.Groups) != 1 {
			return errors.New("the DeleteGroups response lacks the group")
		}
		return kerr.ErrorForCode(response.Groups[0].ErrorCode)
	})
}

// DeleteShareOffsets deletes a share group's offsets in some topics, and returns each topic's result.
func (c *Client) DeleteShareOffsets(ctx context.Context, name string, topics ...string) (results map[string]error, warning string, err error) {
	warnings := c.PreviewDeleteGroups(ctx, []string{name}, topics...)
	results, err = c.admin.DeleteShareGroupOffsets(ctx, name, topics...)
	if err != nil {
		return nil, "", err
	}
	return results, warnings[name], nil
}

// PreviewDeleteGroups returns, by name, the warnings that DeleteGroups would return now, or with topics
// those of DeleteShareOffsets. It does not tell whether the deletion would succeed.
func (c *Client) PreviewDeleteGroups(ctx context.Context, names []string, topics ...string) map[string]string {
	ctx, cancel := client.WithHalfTheTime(ctx) // a silent leader must not use up the time of the deletion
	defer cancel()
	warnings := map[string]string{}
	for batch := range slices.Chunk(names, queuesPerRead) {
		described, _ := c.admin.DescribeShareGroups(ctx, batch...) // the deletion reports what is wrong
		for name, g := range described {
			if g.Err != nil { // other groups cost no further request
				continue
			}
			if warning := c.deletionWarning(ctx, name, topics); warning != "" {
				warnings[name] = warning
			}
		}
	}
	return warnings
}
