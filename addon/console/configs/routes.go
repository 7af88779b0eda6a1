// Package configs serves the console's pages of configs.
package configs

import (
	"sluice/addon/console/call"
	"sluice/broker/web/route"
)

// Routes returns the package's part of /api/v1.
func Routes(c call.Console) []route.Route {
	return []route.Route{
		call.Route(c, "GET /console/configs", call.Describes, "Describe configs", DescribeConfigs),
		call.Route(c, "PUT /console/configs", call.Writes, "Set or unset a config", alterConfig),
		call.Route(c, "POST /console/configs/losses", call.Describes, "Name the records that a change of a config deletes", configLosses),
	}
}
