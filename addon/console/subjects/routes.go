// Package subjects serves the console's pages of subjects and schema files.
package subjects

import (
	"sluice/addon/console/call"
	"sluice/broker/web/route"
)

// Routes returns the package's part of /api/v1.
func Routes(c call.Console) []route.Route {
	return []route.Route{
		call.Route(c, "GET /console/topic/schemas", call.Describes, "Say which schema files a topic has", describeSchemaFiles),
		call.Route(c, "PUT /console/topic/schemas", call.Writes, "Attach or remove a schema file", attachSchema).WithBodyLimit(call.LargeBodyBytes),
		call.Route(c, "GET /console/schemas", call.Describes, "List subjects", listSubjects),
		call.Route(c, "GET /console/schemas/list", call.Describes, "List subjects in pages", pageSubjects),
		call.Route(c, "GET /console/subject", call.Describes, "Describe two versions of a subject", describeSubject),
		call.Route(c, "POST /console/subject", call.Writes, "Register a schema", registerSchema).WithBodyLimit(call.LargeBodyBytes),
		call.Route(c, "DELETE /console/subject", call.Destroys, "Delete a subject or one of its versions", deleteSubject),
		call.Route(c, "PUT /console/subject/compatibility", call.Writes, "Set a subject's compatibility level", setCompatibility),
		call.Route(c, "GET /console/schema", call.Describes, "Describe a schema by its ID", describeSchema),
	}
}
