// Package topics serves the console's pages of topics.
package topics

import (
	"sluice/addon/console/call"
	"sluice/broker/web/route"
)

// Routes returns the package's part of /api/v1.
func Routes(c call.Console) []route.Route {
	return []route.Route{
		call.Route(c, "GET /console/topics", call.Describes, "List topics", listTopics),
		call.Route(c, "GET /console/topic", call.Describes, "Describe a topic", describeTopic),
		call.Route(c, "GET /console/topic/dependents", call.Describes, "List what uses a topic", topicDependents),
		call.Route(c, "POST /console/topic", call.Writes, "Create a topic", createTopic),
		call.Route(c, "DELETE /console/topic", call.Destroys, "Delete a topic", deleteTopic),
		call.Route(c, "PUT /console/topic/partitions", call.Writes, "Add partitions", growTopic),
		call.Route(c, "DELETE /console/records", call.Destroys, "Delete a topic's records", deleteRecords).WithBodyLimit(call.LargeBodyBytes),
	}
}
