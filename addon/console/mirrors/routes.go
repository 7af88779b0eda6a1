// Package mirrors serves the console's pages of mirrors.
package mirrors

import (
	"sluice/addon/console/call"
	"sluice/broker/web/route"
)

// Routes returns the package's part of /api/v1.
func Routes(c call.Console) []route.Route {
	return []route.Route{
		call.Route(c, "GET /console/mirrors", call.Describes, "Describe the mirrors", listMirrors),
		call.Route(c, "GET /console/mirror/audit", call.Describes, "Compare a mirror's two clusters", verifyMirror),
		call.Route(c, "POST /console/mirror/pause", call.Writes, "Pause a mirror", pauseMirror),
		call.Route(c, "POST /console/mirror/resume", call.Destroys, "Resume a mirror, and accept losses", resumeMirror),
		call.Route(c, "POST /console/mirror/stop", call.Destroys, "Switch a mirror or some of its topics over", stopMirror),
		call.Route(c, "POST /console/mirror/rejoin", call.Destroys, "Undo a switch-over", rejoinMirror),
	}
}
