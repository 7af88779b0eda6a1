package console

import (
	"context"
	"slices"

	"sluice/addon/console/call"
	"sluice/addon/console/cluster"
	"sluice/addon/console/configs"
	"sluice/addon/console/groups"
	"sluice/addon/console/mirrors"
	"sluice/addon/console/queues"
	"sluice/addon/console/records"
	"sluice/addon/console/security"
	"sluice/addon/console/subjects"
	"sluice/addon/console/topics"
	"sluice/broker/web/guard"
	"sluice/broker/web/route"
)

// Routes returns the console's part of /api/v1. Names are query parameters rather than path
// segments, because a group or a user may be called "..".
func Routes(c call.Console) []route.Route {
	c = c.WithLimits()
	return slices.Concat(
		[]route.Route{c.Restrict(call.Describes, route.JSON("GET /console/settings", guard.Read, "Describe the console",
			func(ctx context.Context, _ route.Empty) (settings, error) { return settingsOf(ctx, c) }))},
		cluster.Routes(c), mirrors.Routes(c), topics.Routes(c), configs.Routes(c), records.Routes(c),
		groups.Routes(c), queues.Routes(c), subjects.Routes(c), security.Routes(c),
	)
}
