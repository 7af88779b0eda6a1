package groups

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/internal/retry"
)

// protocol holds the requests that describe one type of group.
type protocol struct {
	key              kmsg.Key // of the members request
	members, offsets func(batch, context.Context, kmsg.Requestor) error
}

var protocols = map[Type]protocol{
	Classic:  {kmsg.DescribeGroups, batch.describeClassic, batch.fetchOffsets},
	Consumer: {kmsg.ConsumerGroupDescribe, batch.describeConsumer, batch.fetchOffsets},
	Share:    {kmsg.ShareGroupDescribe, batch.describeShare, batch.fetchShareOffsets},
	Streams:  {kmsg.StreamsGroupDescribe, batch.describeStreams, batch.fetchOffsets},
}

// Describe returns a group's members and offsets, without lag. A group that does not exist is not
// an error; see Group.Exists.
//
// Kafka has no request for the type of one group, and each describe request denies the existence of
// groups of other types. Describe therefore tries the types in turn.
func Describe(ctx context.Context, cl *kgo.Client, id string) (*Group, error) {
	return describe(ctx, cl, id, Consumer, Share, Streams)
}

// DescribeConsumers is Describe for a caller to whom only classic and consumer groups exist.
func DescribeConsumers(ctx context.Context, cl *kgo.Client, id string) (*Group, error) {
	return describe(ctx, cl, id, Consumer)
}

// coordinatorBackoff is the delay between attempts while a group has no working coordinator.
const coordinatorBackoff = 250 * time.Millisecond

// describe waits for the coordinator until ctx ends. A cluster creates its offsets topic on first
// use, so the first request about any group may find none.
func describe(ctx context.Context, cl *kgo.Client, id string, newerTypes ...Type) (g *Group, err error) {
	err = retry.Every(coordinatorBackoff).Do(ctx, kerr.IsRetriable, func() error {
		g, err = tryDescribe(ctx, cl, id, newerTypes)
		return err
	})
	return g, err
}

// tryDescribe tries the classic type first. Every broker has DescribeGroups and kgo routes it, so
// its response also tells where to send the newer requests.
func tryDescribe(ctx context.Context, cl *kgo.Client, id string, newerTypes []Type) (*Group, error) {
	routed := &router{client: cl}
	g, err := describeMembers(ctx, routed, id, Classic)
	for _, t := range newerTypes {
		if g != nil || err != nil {
			break
		}
		g, err = describeMembers(ctx, cl.Broker(int(routed.responder.NodeID)), id, t)
	}
	if err != nil {
		return nil, err
	}
	if g == nil {
		g = newGroup(id, "")
		g.Coordinator = routed.responder
		return g, nil
	}
	g.Coordinator = routed.responder
	if err := protocols[g.Type].offsets(batch{id: g}, ctx, cl); err != nil {
		return nil, err
	}
	if g.Err != nil {
		return nil, client.Failed("read the offsets of the group "+id, g.Err, "")
	}
	g.finish()
	return g, nil
}

// router sends a request about one group to its coordinator.
type router struct {
	client    *kgo.Client
	responder kgo.BrokerMetadata // of the last request, if that succeeded
}

func (r *router) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	shard := r.client.RequestSharded(ctx, request)[0]
	r.responder = shard.Meta
	return shard.Resp, shard.Err
}

// describeMembers returns nil if there is no such group of the type.
func describeMembers(ctx context.Context, coordinator kmsg.Requestor, id string, t Type) (*Group, error) {
	if t != Classic {
		offered, err := offers(ctx, coordinator, protocols[t].key)
		if err != nil || !offered {
			return nil, err
		}
	}
	g := newGroup(id, t)
	err := protocols[t].members(batch{id: g}, ctx, coordinator)
	switch {
	case err != nil:
		return nil, err
	case errors.Is(g.Err, kerr.GroupIDNotFound),
		errors.Is(g.Err, kerr.UnsupportedVersion), // the cluster has disabled this type
		g.Err == nil && g.State == "Dead":         // brokers before Kafka 4.0 say so of an unknown group
		return nil, nil
	case g.Err != nil:
		return nil, client.Failed("describe the group "+id, g.Err, "")
	}
	return g, nil
}

// offers reports whether a broker serves an API.
func offers(ctx context.Context, broker kmsg.Requestor, key kmsg.Key) (bool, error) {
	request := kmsg.NewPtrApiVersionsRequest()
	request.ClientSoftwareName = "sluice" // a broker rejects an empty name or version
	request.ClientSoftwareVersion = "unknown"
	response, err := request.RequestWith(ctx, broker)
	if err != nil {
		return false, err
	}
	offered := slices.ContainsFunc(response.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == key.Int16() })
	return offered, kerr.ErrorForCode(response.ErrorCode)
}

// DescribeOn describes the selected groups that one broker coordinates, without lag and in no
// particular order. A group that the broker lists but cannot describe has Err set.
func DescribeOn(ctx context.Context, cl *kgo.Client, broker int32, selected func(id string) bool) ([]*Group, error) {
	listed, err := ListOn(ctx, cl, broker)
	if err != nil {
		return nil, err
	}
	listed.Groups = slices.DeleteFunc(listed.Groups, func(g *Group) bool { return !selected(g.ID) })
	if err := listed.Describe(ctx); err != nil {
		return nil, err
	}
	return listed.Groups, nil
}

// DescribeListed describes many groups in a few requests to each broker, without lag. It omits those that no
// broker lists or can describe, for which Describe waits or gives the reason.
func DescribeListed(ctx context.Context, cl *kgo.Client, ids []string) client.Results[*Group] {
	cluster, err := kadm.NewClient(cl).BrokerMetadata(ctx)
	if err != nil {
		return client.Keyed[*Group](ids, nil, err, nil)
	}
	wanted, results := map[string]bool{}, client.Results[*Group]{}
	for _, id := range ids {
		wanted[id] = true
	}
	for _, broker := range cluster.Brokers {
		described, _ := DescribeOn(ctx, cl, broker.NodeID, func(id string) bool { return wanted[id] })
		for _, g := range described {
			if _, known := protocols[g.Type]; known && g.Err == nil && g.State != "Dead" {
				g.Coordinator = broker
				results[g.ID] = client.Result[*Group]{Value: g}
			}
		}
	}
	return results
}

// A Listing has the groups that one broker coordinates, with only their type and state.
type Listing struct {
	Groups      []*Group
	coordinator kmsg.Requestor
}

// ListOn lists the groups of one broker, in no particular order.
func ListOn(ctx context.Context, cl *kgo.Client, broker int32) (Listing, error) {
	l := Listing{coordinator: cl.Broker(int(broker))}
	listed, err := kmsg.NewPtrListGroupsRequest().RequestWith(ctx, l.coordinator)
	if err != nil {
		return l, err
	}
	if listed.ErrorCode != 0 {
		return l, kerr.ErrorForCode(listed.ErrorCode)
	}
	if listed.Version < firstVersionWithTypes {
		l.coordinator = cl // which splits a batch if the broker is too old for those as well
	}
	for _, entry := range listed.Groups {
		g := newGroup(entry.Group, cmp.Or(Type(strings.ToLower(entry.GroupType)), Classic))
		g.State = entry.GroupState
		g.Coordinator.NodeID = broker
		l.Groups = append(l.Groups, g)
	}
	return l, nil
}

// Describe adds the members and offsets to the groups.
func (l Listing) Describe(ctx context.Context) error {
	byType := map[Type][]*Group{}
	for _, g := range l.Groups {
		byType[g.Type] = append(byType[g.Type], g)
	}
	for t, all := range byType {
		if p, known := protocols[t]; known { // a type from a later release is only listed
			if err := p.describe(ctx, l.coordinator, all); err != nil {
				return err
			}
		}
	}
	for _, g := range l.Groups {
		g.finish()
	}
	return nil
}

// groupsPerRequest keeps each response, and the coordinator's work for it, small.
const groupsPerRequest = 500

func (p protocol) describe(ctx context.Context, coordinator kmsg.Requestor, groups []*Group) error {
	for part := range slices.Chunk(groups, groupsPerRequest) {
		b := batch{}
		for _, g := range part {
			b[g.ID] = g
		}
		if err := p.members(b, ctx, coordinator); err != nil {
			return err
		}
		if err := p.offsets(b, ctx, coordinator); err != nil {
			return err
		}
	}
	return nil
}

// firstVersionWithTypes is the version of ListGroups that added the group type (KIP-848).
const firstVersionWithTypes = 5
