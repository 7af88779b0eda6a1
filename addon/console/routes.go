package console

import (
	"context"
	"net/http"
	"reflect"
	"time"

	"sluice/broker/web/guard"
	"sluice/broker/web/route"
)

const (
	requestTimeout = 20 * time.Second
	// largeBodyBytes fits a record of Kafka's default maximum size, even in escaped JSON. It also fits an
	// offset for each of 50,000 partitions.
	largeBodyBytes = 8 << 20
)

// A need is what a route requires of sluice.console.access and of the admin port's guard.
type need struct {
	level  Level
	access guard.Access
}

var (
	describes = need{Metadata, guard.Read}
	reads     = need{Read, guard.Read}
	writes    = need{Write, guard.Write}
	destroys  = need{Write, guard.Destroy}
)

type empty = route.Empty

// Routes returns the console's part of /api/v1. Names are query parameters rather than path
// segments, because a group or a user may be called "..".
func (c Console) Routes() []route.Route {
	c.shared = &shared{
		evaluations: make(chan struct{}, maxEvaluations), bucketReads: make(chan struct{}, 1),
		exports: make(chan struct{}, maxExports), reads: make(chan struct{}, maxReads),
	}
	return []route.Route{
		c.restrict(describes, route.JSON("GET /console/settings", guard.Read, "Describe the console", c.settings)),
		callRoute(c, "GET /console/live", describes, "Sample the live view", (*call).live),
		callRoute(c, "GET /console/cluster", describes, "Describe brokers and quorum", (*call).cluster),
		callRoute(c, "GET /console/balance", describes, "Explain the plan for balancing", (*call).balancePlan),
		callRoute(c, "GET /console/mirrors", describes, "Describe the mirrors", (*call).listMirrors),
		callRoute(c, "GET /console/mirror/audit", describes, "Compare a mirror's two clusters", (*call).verifyMirror),
		callRoute(c, "POST /console/mirror/pause", writes, "Pause a mirror", (*call).pauseMirror),
		callRoute(c, "POST /console/mirror/resume", destroys, "Resume a mirror, and accept losses", (*call).resumeMirror),
		callRoute(c, "POST /console/mirror/stop", destroys, "Switch a mirror or some of its topics over", (*call).stopMirror),
		callRoute(c, "POST /console/mirror/rejoin", destroys, "Undo a switch-over", (*call).rejoinMirror),
		callRoute(c, "GET /console/clients", describes, "List connected clients", (*call).clients),
		callRoute(c, "GET /console/overview", describes, "Sum up lag and problems", (*call).overview),
		callRoute(c, "GET /console/protection", describes, "List the findings and describe the backups", (*call).protection),
		callRoute(c, "GET /console/protection/states", describes, "List the stored states", (*call).storedStates),
		callRoute(c, "GET /console/protection/recovery", describes, "Show the plan of sluice recover", (*call).recoveryPlan),
		callRoute(c, "GET /console/charts", describes, "Read the last hour's history", (*call).charts),

		callRoute(c, "GET /console/transactions", describes, "List open transactions", (*call).allTransactions),
		callRoute(c, "GET /console/transactions/list", describes, "List the open transactions of prompt brokers", (*call).listTransactions),
		callRoute(c, "DELETE /console/transaction", writes, "Abort a transaction", (*call).abortTransaction),
		callRoute(c, "GET /console/transactions/hanging", describes, "Find hanging transactions", (*call).listHanging),
		callRoute(c, "DELETE /console/transaction/hanging", writes, "Abort a hanging transaction", (*call).abortHanging),

		callRoute(c, "GET /console/topics", describes, "List topics", (*call).listTopics),
		callRoute(c, "GET /console/topics/lags", describes, "Find the largest lag in each topic", (*call).maxLags),
		callRoute(c, "GET /console/topic", describes, "Describe a topic", (*call).describeTopic),
		callRoute(c, "GET /console/topic/dependents", describes, "List what uses a topic", (*call).topicDependents),
		callRoute(c, "POST /console/topic", writes, "Create a topic", (*call).createTopic),
		callRoute(c, "DELETE /console/topic", destroys, "Delete a topic", (*call).deleteTopic),
		callRoute(c, "PUT /console/topic/partitions", writes, "Add partitions", (*call).growTopic),
		callRoute(c, "GET /console/topic/schemas", describes, "Say which schema files a topic has", (*call).describeSchemaFiles),
		callRoute(c, "PUT /console/topic/schemas", writes, "Attach or remove a schema file", (*call).attachSchema).WithBodyLimit(largeBodyBytes),
		callRoute(c, "GET /console/configs", describes, "Describe configs", (*call).describeConfigs),
		callRoute(c, "PUT /console/configs", writes, "Set or unset a config", (*call).alterConfig),
		callRoute(c, "POST /console/configs/losses", describes, "Name the records that a change of a config deletes", (*call).configLosses),

		callRoute(c, "POST /console/records/search", reads, "Read a page of records", (*call).searchRecords).WithBodyLimit(largeBodyBytes),
		callRoute(c, "GET /console/record", reads, "Read one whole record", (*call).readRecord),
		callRoute(c, "POST /console/record", writes, "Produce a record", (*call).produce).WithBodyLimit(largeBodyBytes),
		callRoute(c, "POST /console/record/sample", reads, "Generate a value from a schema", (*call).generateSample),
		callRoute(c, "POST /console/records/copy", writes, "Copy the next matches to a topic", (*call).copyRecords).WithBodyLimit(largeBodyBytes),
		callRoute(c, "DELETE /console/records", destroys, "Delete a topic's records", (*call).deleteRecords).WithBodyLimit(largeBodyBytes),
		callRoute(c, "POST /console/records/export/check", reads, "Find out whether an export would fail", (*call).checkExport).WithBodyLimit(largeBodyBytes),
		c.restrict(reads, route.Raw("GET /console/records/export", guard.Read, "Export records", "application/jsonl",
			func(ctx context.Context, q exportQuery, w http.ResponseWriter) error {
				leave, err := enter(ctx, c.shared.exports)
				if err != nil {
					return err
				}
				defer leave()
				return c.run(ctx, func(c *call) error { return c.export(q, w) })
			})),

		callRoute(c, "GET /console/groups", describes, "List groups", (*call).listGroups),
		callRoute(c, "GET /console/group", describes, "Describe a group", (*call).describeGroup),
		callRoute(c, "GET /console/group/diagnosis", describes, "Explain a group's lag", (*call).diagnoseGroup),
		callRoute(c, "GET /console/group/deletion", describes, "Count the jobs that a group's deletion skips or repeats", (*call).previewDeleteGroup),
		callRoute(c, "DELETE /console/group", writes, "Delete a group", (*call).deleteGroup),
		callRoute(c, "POST /console/group/offsets/preview", describes, "Preview a reset", (*call).previewReset),
		callRoute(c, "POST /console/group/offsets/effect", describes, "Count the jobs that a reset skips or repeats", (*call).previewResetEffect),
		callRoute(c, "PUT /console/group/offsets", writes, "Reset a group's offsets", (*call).resetOffsets).WithBodyLimit(largeBodyBytes),

		callRoute(c, "GET /console/queues", describes, "List queues", (*call).allQueues),
		callRoute(c, "GET /console/queues/list", describes, "List the queues of prompt brokers", (*call).listQueues),
		callRoute(c, "GET /console/queue", describes, "Describe a queue", (*call).describeQueue),
		callRoute(c, "POST /console/queue/preview", describes, "Count the records that a new queue skips or runs", (*call).previewCreateQueue),
		callRoute(c, "POST /console/queue", writes, "Create a queue", (*call).createQueue),
		callRoute(c, "GET /console/queue/deletion", describes, "Count the jobs that a queue's deletion leaves in its topics", (*call).previewDeleteQueue),
		callRoute(c, "DELETE /console/queue", destroys, "Delete a queue", (*call).deleteQueue),
		callRoute(c, "GET /console/queue/records", reads, "Peek at a queue", (*call).peekQueue),
		callRoute(c, "GET /console/queue/extent", describes, "Preview a purge or a redrive", (*call).queueExtent),
		callRoute(c, "DELETE /console/queue/records", destroys, "Purge a queue", (*call).purgeQueue).WithBodyLimit(largeBodyBytes),
		callRoute(c, "POST /console/queue/redrive", destroys, "Redrive dead letters", (*call).redrive).WithBodyLimit(largeBodyBytes),
		callRoute(c, "GET /console/queue/letter", reads, "Read the original of a dead letter", (*call).readOriginal),
		callRoute(c, "POST /console/queue/letter/redrive", destroys, "Redrive one dead letter", (*call).redriveLetter),
		callRoute(c, "DELETE /console/queue/letter", destroys, "Discard one dead letter", (*call).purgeLetter),

		callRoute(c, "GET /console/schemas", describes, "List subjects", (*call).listSubjects),
		callRoute(c, "GET /console/schemas/list", describes, "List subjects in pages", (*call).pageSubjects),
		callRoute(c, "GET /console/subject", describes, "Describe two versions of a subject", (*call).describeSubject),
		callRoute(c, "POST /console/subject", writes, "Register a schema", (*call).registerSchema).WithBodyLimit(largeBodyBytes),
		callRoute(c, "DELETE /console/subject", destroys, "Delete a subject or one of its versions", (*call).deleteSubject),
		callRoute(c, "PUT /console/subject/compatibility", writes, "Set a subject's compatibility level", (*call).setCompatibility),
		callRoute(c, "GET /console/schema", describes, "Describe a schema by its ID", (*call).describeSchema),

		callRoute(c, "GET /console/acls", describes, "List ACLs", (*call).listACLs),
		callRoute(c, "POST /console/acl", writes, "Create an ACL", (*call).createACL),
		callRoute(c, "DELETE /console/acl", writes, "Delete an ACL", (*call).deleteACL),
		callRoute(c, "GET /console/users", describes, "List SCRAM credentials", (*call).listUsers),
		callRoute(c, "GET /console/users/list", describes, "List SCRAM credentials in pages", (*call).pageUsers),
		callRoute(c, "GET /console/user/change", describes, "Say what a new password or a deletion would break", (*call).previewUserChange),
		callRoute(c, "PUT /console/user", writes, "Set a SCRAM credential", (*call).setUser),
		callRoute(c, "DELETE /console/user", writes, "Delete a SCRAM credential", (*call).deleteUser),
		callRoute(c, "GET /console/quotas", describes, "List quotas", (*call).listQuotas),
		callRoute(c, "GET /console/quotas/list", describes, "List quotas in pages", (*call).pageQuotas),
		callRoute(c, "PUT /console/quota", writes, "Set or remove a quota", (*call).alterQuota),
	}
}

// callRoute returns a route whose handler acts as a Kafka client of the caller.
func callRoute[Req, Resp any](c Console, pattern string, n need, summary string, handle func(*call, Req) (Resp, error)) route.Route {
	return c.restrict(n, route.JSON(pattern, n.access, summary, func(ctx context.Context, request Req) (response Resp, err error) {
		err = c.admit(ctx, n, request, func(c *call) (err error) {
			response, err = handle(c, request)
			return err
		})
		replaceNilSlices(reflect.ValueOf(&response))
		return response, err
	}))
}

// admit runs a request's handler within the console's limits.
func (c Console) admit(ctx context.Context, n need, request any, handle func(*call) error) error {
	if q, isPaged := request.(interface{ checkPaging() error }); isPaged {
		if err := q.checkPaging(); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if n == reads {
		leave, err := enter(ctx, c.shared.reads)
		if err != nil {
			return err
		}
		defer leave()
	}
	return c.run(ctx, func(c *call) error {
		c.patient = n.level == Write
		return handle(c)
	})
}

func (c Console) restrict(n need, r route.Route) route.Route {
	return r.GuardedBy(guard.Guard.AsCaller).When(func() error { return c.Level.require(n.level) })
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
