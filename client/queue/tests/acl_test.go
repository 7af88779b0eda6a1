package tests

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest"
	"sluice/broker/config"
	"sluice/client"
	"sluice/client/queue"
	"sluice/protocol/ext/queuewire"
)

func TestDelete_ChangesNothingUnlessAllIsAllowed(t *testing.T) {
	t.Parallel()
	for name, withheld := range map[string]*kadm.ACLBuilder{
		"topic":             kadm.NewACLs().Topics("q").Operations(kadm.OpDelete),
		"dead-letter topic": kadm.NewACLs().Topics("dlq.q").Operations(kadm.OpDelete),
		"redrive group":     kadm.NewACLs().Groups("q.redrive").Operations(kadm.OpDelete),
		"configs":           kadm.NewACLs().Groups("q").Operations(kadm.OpAlterConfigs),
	} {
		t.Run(name, func(t *testing.T) {
			brokertest.Run(t, 1, func(w *brokertest.Cluster) {
				w.CreateQueue(queue.Spec{Name: "q"})
				w.Must(w.Queues.PurgeDead(w.Context(), "q")) // creates the redrive group
				w.Send("q", "job")
				all := kadm.NewACLs().Topics("*").Groups("*").Allow("User:ANONYMOUS").Operations(kadm.OpAll)
				cluster := kadm.NewACLs().Clusters().Allow("User:ANONYMOUS").Operations(kadm.OpAlter) // and so no DELETE
				for _, acls := range []*kadm.ACLBuilder{all, cluster, withheld.Deny("User:ANONYMOUS")} {
					w.Must(w.Admin.CreateACLs(w.Context(), acls.ResourcePatternType(kadm.ACLPatternLiteral)))
				}
				w.Converge()
				_, err := w.Queues.Delete(w.Context(), "q")
				if !errors.Is(err, kerr.TopicAuthorizationFailed) && !errors.Is(err, kerr.GroupAuthorizationFailed) {
					t.Fatalf("got %v, want a denial", err)
				}
				w.Counts("q", "ready=1")
			}, "authorizer.class.name="+config.StandardAuthorizer, "allow.everyone.if.no.acl.found=true")
		})
	}
}

func TestACLs(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		ctx := w.Context()
		// A resource without ACLs allows everything, so the first grant takes all other rights away.
		allow := func(on *kadm.ACLBuilder, operations ...kadm.ACLOperation) {
			results, err := w.Admin.CreateACLs(ctx, on.Allow("User:ANONYMOUS").ResourcePatternType(kadm.ACLPatternLiteral).Operations(operations...))
			w.Must(err)
			w.Must(results[0].Err)
		}
		w.CreateQueue(queue.Spec{Name: "q", TTL: time.Second})
		w.Send("q", "secret")
		allow(kadm.NewACLs().Topics("q"), kadm.OpAlterConfigs)
		hidden, err := w.Queues.Describe(ctx, "q")
		w.Must(err)
		w.Equal(hidden.Topics, "[]")
		w.Contains(hidden.Error, "cannot describe the topic of queue q")

		allow(kadm.NewACLs().Topics("q"), kadm.OpDescribe)
		wantError(w, kerr.TopicAuthorizationFailed)(w.Queues.Peek(ctx, "q", 1))
		wantError(w, kerr.TopicAuthorizationFailed)(w.Queues.Purge(ctx, "q"))
		w.Pass(2 * time.Second)
		w.Take(w.Worker("q", "q"), "", 0)
		w.Counts("q", "dying=1")

		allow(kadm.NewACLs().Topics("q"), kadm.OpRead)
		w.Take(w.Worker("q", "q"), "", 0)
		w.Counts("q", "dead=1")
		wantError(w, kerr.TopicAuthorizationFailed)(w.Queues.Redrive(ctx, "q", queue.RedriveOptions{}))
		w.Counts("q", "dead=1")

		allow(kadm.NewACLs().Groups("q"), kadm.OpDescribeConfigs)
		wantError(w, kerr.GroupAuthorizationFailed)(w.Queues.Describe(ctx, "q"))

		// Even with CLUSTER_ACTION, a client cannot reach a queue's calls through a tag of this request.
		call := kmsg.NewPtrReadShareGroupStateSummaryRequest()
		queuewire.Put(&call.UnknownTags, struct{}{})
		response, err := call.RequestWith(ctx, w.Kafka.Broker(1))
		w.Must(err)
		w.Equal(response.UnknownTags.Len(), "0")
	}, "authorizer.class.name="+config.StandardAuthorizer, "allow.everyone.if.no.acl.found=true")
}

func TestDelete_KeepsTheTopicsOfHiddenGroups(t *testing.T) {
	t.Parallel()
	group := func(op kadm.ACLOperation) *kadm.ACLBuilder { return kadm.NewACLs().Groups("other").Operations(op) }
	cluster := func() *kadm.ACLBuilder { return kadm.NewACLs().Clusters().Operations(kadm.OpDescribe) }
	reads := func(topic string) func(*brokertest.Cluster) {
		return func(w *brokertest.Cluster) { w.CreateQueue(queue.Spec{Name: "other", Topic: topic}) }
	}
	writesLetters := func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "other"})
		change := client.ConfigChange{Name: queuewire.DeadLetterTopic, Value: new("dlq.q")}
		w.Must(client.AlterConfigs(w.Context(), w.Kafka, kmsg.ConfigResourceTypeGroupConfig, "other", change))
	}
	for name, c := range map[string]struct {
		other  func(*brokertest.Cluster)
		denied []*kadm.ACLBuilder
		want   string
	}{
		"unlisted reader":       {reads("q"), []*kadm.ACLBuilder{group(kadm.OpAll), cluster()}, "[dlq.q] [q]"},
		"listed reader":         {reads("q"), []*kadm.ACLBuilder{group(kadm.OpAll)}, "[dlq.q] [q]"},
		"unlisted dead letters": {writesLetters, []*kadm.ACLBuilder{group(kadm.OpDescribe), cluster()}, "[q] [dlq.q]"},
		"unreadable configs":    {writesLetters, []*kadm.ACLBuilder{group(kadm.OpDescribeConfigs)}, "[q] [dlq.q]"},
		"unrelated":             {reads(""), []*kadm.ACLBuilder{group(kadm.OpAll), cluster()}, "[q dlq.q] []"},
	} {
		t.Run(name, func(t *testing.T) {
			brokertest.Run(t, 1, func(w *brokertest.Cluster) {
				w.CreateQueue(queue.Spec{Name: "q"})
				c.other(w)
				w.Deny(c.denied...)
				// A new client has to look for the other group's coordinator, which ACLs refuse too.
				d, err := queue.NewClient(w.Client()).Delete(w.Context(), "q")
				w.Must(err)
				w.Equal(fmt.Sprint(d.Deleted, d.Kept), c.want)
			}, brokertest.WithAuthorizer...)
		})
	}
}

func TestPurgeDead_KeepsTheRecordsOfAHiddenGroup(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		ctx := w.Context()
		w.CreateQueue(queue.Spec{Name: "q"})
		w.Send("dlq.q", "letter")
		w.Must(w.Admin.CommitAllOffsets(ctx, "audit", kadm.Offsets{"dlq.q": {0: {Topic: "dlq.q", LeaderEpoch: -1}}}))
		w.Deny(kadm.NewACLs().Groups("audit").Operations(kadm.OpAll))
		w.Must(w.Queues.PurgeDead(ctx, "q"))
		starts, err := w.Admin.ListStartOffsets(ctx, "dlq.q")
		w.Must(err)
		w.Equal(starts["dlq.q"][0].Offset, "0")
	}, brokertest.WithAuthorizer...)
}

func TestCreate_FindsAnExistingQueueWithoutARightOnItsDeadLetters(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q"})
		w.Deny(kadm.NewACLs().Topics("dlq.q", "dlq.new").Operations(kadm.OpAll))
		wantError(w, queue.ErrExists)(w.Queues.Create(w.Context(), queue.Spec{Name: "q"}))
		wantError(w, kerr.TopicAuthorizationFailed)(w.Queues.Create(w.Context(), queue.Spec{Name: "new"}))
		wantError(w, queue.ErrNotFound)(w.Queues.Describe(w.Context(), "new"))
	}, brokertest.WithAuthorizer...)
}

func TestCreate_MakesNoTopicThatItMayNotDescribe(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.Must(w.Admin.CreateACLs(w.Context(), kadm.NewACLs().Topics("q").Allow("User:ANONYMOUS").
			ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpCreate)))
		wantError(w, kerr.TopicAuthorizationFailed)(w.Queues.Create(w.Context(), queue.Spec{Name: "q", NoDeadLetters: true}))
		wantError(w, queue.ErrNotFound)(w.Queues.Describe(w.Context(), "q"))
	}, brokertest.WithAuthorizer...)
}
