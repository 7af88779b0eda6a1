package mirroring

// Requests about the groups of either cluster.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/mirror/plan"
	"sluice/protocol/topicpartition"
)

// errActive means that a group's members decide its offsets.
var errActive = errors.New("the group has members")

// clusterGroups are the groups of one cluster.
type clusterGroups struct {
	states    map[plan.Group]string         // of the listed groups; empty before Kafka 2.6
	positions map[plan.Group]plan.Positions // lacks the groups that have failed
	denied    map[plan.Group]bool
	// lags has a share group's unfinished records in each partition, where the cluster counts them.
	lags map[plan.Group]map[topicpartition.Name]int64
}

func newClusterGroups() clusterGroups {
	return clusterGroups{map[plan.Group]string{}, map[plan.Group]plan.Positions{}, map[plan.Group]bool{}, map[plan.Group]map[topicpartition.Name]int64{}}
}

func (c clusterGroups) sorted() []plan.Group {
	return slices.SortedFunc(maps.Keys(c.positions), plan.Group.Compare)
}

// byTopic returns the positions of the groups that have any in each topic.
func (c clusterGroups) byTopic() map[string]map[plan.Group]plan.Positions {
	topics := map[string]map[plan.Group]plan.Positions{}
	for g, positions := range c.positions {
		for at, position := range positions {
			if topics[at.Topic] == nil {
				topics[at.Topic] = map[plan.Group]plan.Positions{}
			}
			if topics[at.Topic][g] == nil {
				topics[at.Topic][g] = plan.Positions{}
			}
			topics[at.Topic][g][at] = position
		}
	}
	return topics
}

// readGroups reads the states before the offsets, so a group that is seen empty has made its last commit.
// After an error it returns what it could read.
func readGroups(ctx context.Context, cluster *kgo.Client) (clusterGroups, error) {
	c := newClusterGroups()
	listed, err := kadm.NewClient(cluster).ListGroups(ctx)
	for _, l := range listed {
		c.states[plan.Group{Name: l.Group, Share: l.ProtocolType == "share"}] = l.State
	}
	return c, cmp.Or(err, c.read(ctx, cluster, slices.Collect(maps.Keys(c.states))))
}

// read asks for groups by name, and returns the first error other than a denial.
func (c clusterGroups) read(ctx context.Context, cluster *kgo.Client, groups []plan.Group) (failed error) {
	keep := func(g plan.Group, found plan.Positions, err error) {
		switch {
		case err == nil || errors.Is(err, kerr.GroupIDNotFound):
			c.positions[g] = found
		case errors.Is(err, kerr.GroupAuthorizationFailed):
			c.denied[g] = true
		case failed == nil:
			failed = fmt.Errorf("group %s: %w", g.Name, err)
		}
	}
	admin := kadm.NewClient(cluster)
	var consumers, shares []string
	for _, g := range groups {
		if g.Share {
			shares = append(shares, g.Name)
		} else {
			consumers = append(consumers, g.Name)
		}
	}
	for names := range slices.Chunk(shares, shareGroupsPerRequest) {
		described, err := admin.DescribeShareGroupOffsets(ctx, names...)
		for _, name := range names {
			g := plan.Group{Name: name, Share: true}
			d, answered := described[name]
			if !answered { // a group without a result must not pass for one without offsets
				d.Err = cmp.Or(err, errUnanswered)
			}
			found, err := c.readShare(g, d)
			keep(g, found, err)
		}
	}
	for name, r := range admin.FetchManyOffsets(ctx, consumers...) {
		found := plan.Positions{}
		r.Fetched.Each(func(o kadm.OffsetResponse) {
			if o.Err == nil && o.At >= 0 {
				found[topicpartition.Of(o.Topic, o.Partition)] = plan.Position{Offset: o.At, Metadata: o.Metadata}
			}
		})
		keep(plan.Group{Name: name}, found, cmp.Or(r.Err, r.Fetched.Error()))
	}
	return failed
}

// shareGroupsPerRequest is small because a coordinator describes the groups of a request one after another.
const shareGroupsPerRequest = 100

func (c clusterGroups) readShare(g plan.Group, described kadm.DescribedShareGroupOffsets) (plan.Positions, error) {
	err := described.Err
	found := plan.Positions{}
	c.lags[g] = map[topicpartition.Name]int64{}
	for _, partitions := range described.Offsets {
		for _, o := range partitions {
			err = cmp.Or(err, o.Err)
			at := topicpartition.Of(o.Topic, o.Partition)
			if o.StartOffset >= 0 {
				found[at] = plan.Position{Offset: o.StartOffset}
			}
			if o.StartOffset >= 0 && o.Lag >= 0 {
				c.lags[g][at] = o.Lag
			}
		}
	}
	return found, err
}

// within returns the positions in the topics that pass a test.
func within(all plan.Positions, has func(topic string) bool) plan.Positions {
	some := plan.Positions{}
	for at, position := range all {
		if has(at.Topic) {
			some[at] = position
		}
	}
	return some
}

// activity reports whether a group has members, and whether they may read a topic that passes a test. A group
// keeps its offsets in a topic for days after it has turned to others.
func (c clusterGroups) activity(ctx context.Context, cluster *kgo.Client, g plan.Group, has func(topic string) bool) (members, reads bool, _ error) {
	idle := func(state string) bool { return state == "Empty" || state == "Dead" }
	state, listed := c.states[g]
	if !listed || idle(state) {
		return false, false, nil
	}
	if g.Share {
		return true, true, nil
	}
	admin := kadm.NewClient(cluster)
	described, err := admin.DescribeGroups(ctx, g.Name)
	classic := described[g.Name]
	err = cmp.Or(err, classic.Err)
	var topics []string // stays empty if they are unknown
	switch {
	case state == "" && err != nil:
		return true, true, err
	case state == "" && idle(classic.State):
		return false, false, nil
	case err == nil && classic.State == "Stable":
		topics = append(classic.JoinTopics(), classic.AssignedPartitions().Topics()...)
	case state == "Stable":
		modern, _ := admin.DescribeConsumerGroups(ctx, g.Name) // a failure leaves the topics unknown
		if d := modern[g.Name]; d.Err == nil && d.State == "Stable" {
			topics = append(d.SubscribedTopics(), d.TargetPartitions().Topics()...)
		}
	}
	return true, len(topics) == 0 || slices.ContainsFunc(topics, has), nil
}

// writePositions commits without leader epochs, because the source's mean nothing here.
func writePositions(ctx context.Context, admin *kadm.Client, g plan.Group, changed plan.Positions) error {
	var all kadm.Offsets
	for at, p := range changed {
		all.Add(kadm.Offset{Topic: at.Topic, Partition: at.Partition, At: p.Offset, LeaderEpoch: -1, Metadata: p.Metadata})
	}
	switch {
	case len(all) == 0:
		return nil
	case g.Share:
		altered, err := admin.AlterShareGroupOffsets(ctx, g.Name, all)
		return orActive(cmp.Or(err, altered.Error()))
	}
	return orActive(admin.CommitAllOffsets(ctx, g.Name, all))
}

// removePositions deletes offsets. A share group loses those of the whole topics.
func removePositions(ctx context.Context, admin *kadm.Client, g plan.Group, partitions []topicpartition.Name) error {
	var set kadm.TopicsSet
	for _, at := range partitions {
		set.Add(at.Topic, at.Partition)
	}
	switch {
	case len(set) == 0:
		return nil
	case g.Share:
		deleted, err := admin.DeleteShareGroupOffsets(ctx, g.Name, set.Topics()...)
		return orActive(cmp.Or(err, deleted.Error()))
	}
	deleted, err := admin.DeleteOffsets(ctx, g.Name, set)
	return orActive(cmp.Or(err, deleted.Error()))
}

func orActive(err error) error {
	if errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.NonEmptyGroup) || errors.Is(err, kerr.GroupSubscribedToTopic) {
		return errActive
	}
	return err
}
