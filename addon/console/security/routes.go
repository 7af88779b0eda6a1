// Package security serves the console's pages of ACLs, users and quotas.
package security

import (
	"sluice/addon/console/call"
	"sluice/broker/web/route"
)

// Routes returns the package's part of /api/v1.
func Routes(c call.Console) []route.Route {
	return []route.Route{
		call.Route(c, "GET /console/acls", call.Describes, "List ACLs", listACLs),
		call.Route(c, "POST /console/acl", call.Writes, "Create an ACL", createACL),
		call.Route(c, "DELETE /console/acl", call.Writes, "Delete an ACL", deleteACL),
		call.Route(c, "GET /console/users", call.Describes, "List SCRAM credentials", listUsers),
		call.Route(c, "GET /console/users/list", call.Describes, "List SCRAM credentials in pages", pageUsers),
		call.Route(c, "GET /console/user/change", call.Describes, "Say what a new password or a deletion would break", previewUserChange),
		call.Route(c, "PUT /console/user", call.Writes, "Set a SCRAM credential", setUser),
		call.Route(c, "DELETE /console/user", call.Writes, "Delete a SCRAM credential", deleteUser),
		call.Route(c, "GET /console/quotas", call.Describes, "List quotas", listQuotas),
		call.Route(c, "GET /console/quotas/list", call.Describes, "List quotas in pages", pageQuotas),
		call.Route(c, "PUT /console/quota", call.Writes, "Set or remove a quota", alterQuota),
	}
}
