package testctl

import (
	"context"
	"slices"
	"time"

	"sluice/broker/assembly/testctl/snapshot"
	"sluice/broker/testhook/fault"
	"sluice/broker/testhook/trace"
	"sluice/broker/web/guard"
	"sluice/broker/web/route"
)

// The requests and responses of the test controls' routes.
type (
	noContent = route.Empty

	faultID struct {
		ID int64 `path:"id" json:"-"`
	}
	faultList struct {
		Faults []fault.Status `json:"faults"`
	}
	nodeRequest struct {
		ID int32 `path:"id" json:"-"`
	}
	slowRequest struct {
		nodeRequest
		DelayMs int32 `json:"delay_ms" doc:"Added to each fetch from a leader; 0 ends the delay."`
	}
	nodeList struct {
		Nodes []NodeStatus `json:"nodes"`
	}
	leaderRequest struct {
		Topic     string `json:"topic"`
		Partition int32  `json:"partition"`
		Node      int32  `json:"node"`
	}
	rebalanceRequest struct {
		Group string `json:"group"`
	}
	advanceRequest struct {
		Ms int64 `json:"ms"`
	}
	snapshotName struct {
		Name string `path:"name" json:"-"`
	}
	snapshotList struct {
		Snapshots []snapshot.Snapshot `json:"snapshots"`
	}
)

// likeReset is the access level of the controls that act: they are allowed only where reset is.
const likeReset = guard.Destroy

// Routes returns the HTTP routes of the controls.
func (c *Controls) Routes() []route.Route {
	routes := slices.Concat(c.requestRoutes(), c.nodeRoutes(), c.stateRoutes())
	for i, r := range routes {
		routes[i] = r.When(c.Enabled)
	}
	return routes
}

func (c *Controls) requestRoutes() []route.Route {
	return []route.Route{
		route.JSON("GET /faults", guard.Read, "List the faults and their hits",
			func(context.Context, noContent) (faultList, error) { return faultList{c.Faults()}, nil }),
		route.JSON("POST /faults", likeReset, "Add a fault",
			func(_ context.Context, f fault.Fault) (fault.Status, error) { return c.AddFault(f) }),
		actionRoute("DELETE /faults/{id}", "Remove a fault",
			func(_ context.Context, r faultID) error { return c.RemoveFault(r.ID) }),
		actionRoute("DELETE /faults", "Remove all faults", func(context.Context, noContent) error {
			c.ClearFaults()
			return nil
		}),
		route.Stream("GET /trace", likeReset, "Stream requests and their responses", c.streamTrace),
	}
}

func (c *Controls) nodeRoutes() []route.Route {
	nodes := func(err error) (nodeList, error) { return nodeList{c.Nodes()}, err }
	onNode := func(f func(context.Context, int32) error) func(context.Context, nodeRequest) (nodeList, error) {
		return func(ctx context.Context, r nodeRequest) (nodeList, error) { return nodes(f(ctx, r.ID)) }
	}
	return []route.Route{
		route.JSON("GET /nodes", guard.Read, "List the nodes in this process",
			func(context.Context, noContent) (nodeList, error) { return nodes(c.usable()) }),
		route.JSON("POST /nodes/{id}/stop", likeReset, "Stop a node, except for its admin port", onNode(c.StopNode)),
		route.JSON("POST /nodes/{id}/start", likeReset, "Start a stopped node", onNode(c.StartNode)),
		route.JSON("POST /nodes/{id}/isolate", likeReset, "Cut a node off from the other nodes", onNode(c.IsolateNode)),
		route.JSON("POST /nodes/{id}/heal", likeReset, "End a node's isolation and follower delay", onNode(c.HealNode)),
		route.JSON("POST /nodes/{id}/slow", likeReset, "Delay a node's replication",
			func(ctx context.Context, r slowRequest) (nodeList, error) {
				return nodes(c.SlowFollower(ctx, r.ID, time.Duration(r.DelayMs)*time.Millisecond))
			}),
		actionRoute("POST /leader", "Move a partition's leader",
			func(ctx context.Context, r leaderRequest) error {
				return c.MoveLeader(ctx, r.Topic, r.Partition, r.Node)
			}),
		actionRoute("POST /rebalance", "Force a group to rebalance",
			func(ctx context.Context, r rebalanceRequest) error { return c.Rebalance(ctx, r.Group) }),
	}
}

func (c *Controls) stateRoutes() []route.Route {
	return []route.Route{
		route.JSON("GET /clock", guard.Read, "Read the clock",
			func(context.Context, noContent) (ClockStatus, error) { return c.Clock(), nil }),
		route.JSON("POST /clock/advance", likeReset, "Advance the clock and wait for the effects",
			func(ctx context.Context, r advanceRequest) (ClockStatus, error) {
				ms := min(max(r.Ms, 0), maxClockOffset.Milliseconds()+1) // stays invalid, but cannot overflow
				err := c.AdvanceClock(ctx, time.Duration(ms)*time.Millisecond)
				return c.Clock(), err
			}),
		route.JSON("GET /snapshots", guard.Read, "List the snapshots",
			func(context.Context, noContent) (snapshotList, error) {
				snapshots, err := c.Snapshots()
				return snapshotList{snapshots}, err
			}),
		route.JSON("PUT /snapshots/{name}", likeReset, "Save a snapshot",
			func(ctx context.Context, r snapshotName) (snapshot.Snapshot, error) {
				return c.SaveSnapshot(ctx, r.Name)
			}),
		actionRoute("POST /snapshots/{name}/restore", "Restore a snapshot",
			func(ctx context.Context, r snapshotName) error { return c.RestoreSnapshot(ctx, r.Name) }),
		actionRoute("DELETE /snapshots/{name}", "Delete a snapshot",
			func(ctx context.Context, r snapshotName) error { return c.DeleteSnapshot(ctx, r.Name) }),
	}
}

// actionRoute returns the route of a control that has no result.
func actionRoute[Req any](pattern, summary string, f func(context.Context, Req) error) route.Route {
	return route.JSON(pattern, likeReset, summary,
		func(ctx context.Context, r Req) (noContent, error) { return noContent{}, f(ctx, r) })
}

func (c *Controls) streamTrace(ctx context.Context, f trace.Filter, stream *route.Events[trace.Event]) error {
	events, err := c.Trace(ctx, f)
	if err != nil {
		return err
	}
	if err := stream.Open(); err != nil {
		return err
	}
	for e := range events {
		if err := stream.Send(e); err != nil {
			return err
		}
	}
	return nil
}
