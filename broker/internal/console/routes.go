package console

import (
	"context"
	"net/http"
	"reflect"
	"time"

	"sluice/broker/internal/control"
	"sluice/broker/internal/httpapi"
)

const (
	requestTimeout = 20 * time.Second
	// largeBodyBytes fits a record of Kafka's default maximum size, even in escaped JSON.
	largeBodyBytes = 8 << 20
)

// A need is what a route requires of sluice.console.access and of the admin port's guard.
type need struct {
	level  Level
	access control.Access
}

var (
	describes = need{Metadata, control.Read}
	reads     = need{Read, control.Read}
	writes    = need{Write, control.Write}
	destroys  = need{Write, control.Destroy}
)

type empty = httpapi.Empty

// Routes returns the console's part of /api/v1. Names are query parameters rather than path
// segments, because a group or a user may be called "..".
func (c Console) Routes() []httpapi.Route {
	return []httpapi.Route{
		c.guard(describes, httpapi.JSON("GET /console/settings", control.Read, "Describe the console", c.settings)),
		route(c, "GET /console/live", describes, "Sample the live view", (*call).live),
		route(c, "GET /console/cluster", describes, "Describe brokers and quorum", (*call).cluster),
		route(c, "GET /console/clients", describes, "List connected clients", (*call).clients),
		route(c, "GET /console/transactions", describes, "List open transactions", (*call).transactions),

		route(c, "GET /console/topics", describes, "List topics", (*call).listTopics),
		route(c, "GET /console/topic", describes, "Describe a topic", (*call).describeTopic),
		route(c, "POST /console/topic", writes, "Create a topic", (*call).createTopic),
		route(c, "DELETE /console/topic", destroys, "Delete a topic", (*call).deleteTopic),
		route(c, "PUT /console/topic/partitions", writes, "Add partitions", (*call).growTopic),
		route(c, "GET /console/configs", describes, "Describe configs", (*call).describeConfigs),
		route(c, "PUT /console/configs", writes, "Set or unset a config", (*call).alterConfig),

		route(c, "POST /console/records/search", reads, "Read a page of records", (*call).searchRecords).WithBodyLimit(largeBodyBytes),
		route(c, "GET /console/record", reads, "Read one whole record", (*call).readRecord),
		route(c, "POST /console/record", writes, "Produce a record", (*call).produce).WithBodyLimit(largeBodyBytes),
		route(c, "DELETE /console/records", destroys, "Delete a topic's records", (*call).deleteRecords),
		c.guard(reads, httpapi.Raw("GET /console/records/export", control.Read, "Export records", "application/jsonl",
			func(ctx context.Context, q recordQuery, w http.ResponseWriter) error {
				return c.run(ctx, func(c *call) error { return c.export(q, w) })
			})),

		route(c, "GET /console/groups", describes, "List groups", (*call).listGroups),
		route(c, "GET /console/group", describes, "Describe a group", (*call).describeGroup),
		route(c, "DELETE /console/group", writes, "Delete a group", (*call).deleteGroup),
		route(c, "PUT /console/group/offsets", writes, "Reset a group's offsets", (*call).resetOffsets),

		route(c, "GET /console/queues", describes, "List queues", (*call).listQueues),
		route(c, "GET /console/queue", describes, "Describe a queue", (*call).describeQueue),
		route(c, "POST /console/queue", writes, "Create a queue", (*call).createQueue),
		route(c, "DELETE /console/queue", destroys, "Delete a queue", (*call).deleteQueue),
		route(c, "GET /console/queue/records", reads, "Peek at a queue", (*call).peekQueue),
		route(c, "DELETE /console/queue/records", destroys, "Purge a queue", (*call).purgeQueue),
		route(c, "POST /console/queue/redrive", destroys, "Redrive dead letters", (*call).redrive),

		route(c, "GET /console/acls", describes, "List ACLs", (*call).listACLs),
		route(c, "POST /console/acl", writes, "Create an ACL", (*call).createACL),
		route(c, "DELETE /console/acl", writes, "Delete an ACL", (*call).deleteACL),
		route(c, "GET /console/users", describes, "List SCRAM credentials", (*call).listUsers),
		route(c, "PUT /console/user", writes, "Set a SCRAM credential", (*call).setUser),
		route(c, "DELETE /console/user", writes, "Delete a SCRAM credential", (*call).deleteUser),
		route(c, "GET /console/quotas", describes, "List quotas", (*call).listQuotas),
		route(c, "PUT /console/quota", writes, "Set or remove a quota", (*call).alterQuota),
	}
}

func route[Req, Resp any](c Console, pattern string, n need, summary string, handle func(*call, Req) (Resp, error)) httpapi.Route {
	return c.guard(n, httpapi.JSON(pattern, n.access, summary, func(ctx context.Context, request Req) (response Resp, err error) {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		err = c.run(ctx, func(c *call) (err error) {
			response, err = handle(c, request)
			return err
		})
		replaceNilSlices(reflect.ValueOf(&response))
		return response, err
	}))
}

func (c Console) guard(n need, r httpapi.Route) httpapi.Route {
	return r.GuardedBy(control.Guard.AsCaller).When(func() error { return c.Level.require(n.level) })
}

// replaceNilSlices makes empty lists encode as [] instead of null, as their schemas promise.
func replaceNilSlices(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		replaceNilSlices(v.Elem())
	case reflect.Struct:
		for i := range v.NumField() {
			replaceNilSlices(v.Field(i))
		}
	case reflect.Slice:
		if v.IsNil() && v.CanSet() {
			v.Set(reflect.MakeSlice(v.Type(), 0, 0))
		}
		if v.Type().Elem().Kind() == reflect.Struct {
			for i := range v.Len() {
				replaceNilSlices(v.Index(i))
			}
		}
	}
}
