// Package queues serves the console's pages of queues and their dead letters.
package queues

import (
	"sluice/addon/console/call"
	"sluice/broker/web/route"
)

// Routes returns the package's part of /api/v1.
func Routes(c call.Console) []route.Route {
	return []route.Route{
		call.Route(c, "GET /console/queues", call.Describes, "List queues", allQueues),
		call.Route(c, "GET /console/queues/list", call.Describes, "List the queues of prompt brokers", ListQueues),
		call.Route(c, "GET /console/queue", call.Describes, "Describe a queue", describeQueue),
		call.Route(c, "POST /console/queue/preview", call.Describes, "Count the records that a new queue skips or runs", previewCreateQueue),
		call.Route(c, "POST /console/queue", call.Writes, "Create a queue", createQueue),
		call.Route(c, "GET /console/queue/settings", call.Describes, "Describe the settings that apply to a queue", describeSettings),
		call.Route(c, "POST /console/queue/settings/preview", call.Describes, "Name the jobs that an edit drops or reorders", previewEdit),
		call.Route(c, "PUT /console/queue/settings", call.Writes, "Edit a queue", editQueue),
		call.Route(c, "GET /console/queue/deletion", call.Describes, "Count the jobs that a queue's deletion leaves in its topics", previewDeleteQueue),
		call.Route(c, "DELETE /console/queue", call.Destroys, "Delete a queue", deleteQueue),
		call.Route(c, "GET /console/queue/records", call.Reads, "Peek at a queue", peekQueue),
		call.Route(c, "GET /console/queue/extent", call.Describes, "Preview a purge or a redrive", queueExtent),
		call.Route(c, "DELETE /console/queue/records", call.Destroys, "Purge a queue", purgeQueue).WithBodyLimit(call.LargeBodyBytes),
		call.Route(c, "POST /console/queue/redrive", call.Destroys, "Redrive dead letters", redriveAll).WithBodyLimit(call.LargeBodyBytes),
		call.Route(c, "GET /console/queue/letter", call.Reads, "Read the original of a dead letter", readOriginal),
		call.Route(c, "POST /console/queue/letter/redrive", call.Destroys, "Redrive one dead letter", redriveLetter),
		call.Route(c, "DELETE /console/queue/letter", call.Destroys, "Discard one dead letter", purgeLetter),
	}
}
