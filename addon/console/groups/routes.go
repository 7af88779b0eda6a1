// Package groups serves the console's pages of groups.
package groups

import (
	"sluice/addon/console/call"
	"sluice/broker/web/route"
)

// Routes returns the package's part of /api/v1.
func Routes(c call.Console) []route.Route {
	return []route.Route{
		call.Route(c, "GET /console/topics/lags", call.Describes, "Find the largest lag in each topic", maxLags),
		call.Route(c, "GET /console/groups", call.Describes, "List groups", listGroups),
		call.Route(c, "GET /console/group", call.Describes, "Describe a group", describeGroup),
		call.Route(c, "GET /console/group/diagnosis", call.Describes, "Explain a group's lag", diagnoseGroup),
		call.Route(c, "GET /console/group/deletion", call.Describes, "Count the jobs that a group's deletion skips or repeats", previewDeleteGroup),
		call.Route(c, "DELETE /console/group", call.Writes, "Delete a group", deleteGroup),
		call.Route(c, "POST /console/group/offsets/preview", call.Describes, "Preview a reset", previewReset),
		call.Route(c, "PUT /console/group/offsets", call.Writes, "Reset a group's offsets", resetOffsets).WithBodyLimit(call.LargeBodyBytes),
	}
}
