package tests

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/broker/config"
	"sluice/client/queue"
)

// wantLeft checks the topics that exist, and that no group or config of queue q does.
func wantLeft(w *brokertest.Cluster, topics string) {
	w.Helper()
	w.Converge()
	listed, err := kadm.NewClient(w.Client()).ListTopics(w.Context())
	w.Equal(fmt.Sprint(listed.Names(), err), topics+" <nil>")
	groups, err := w.Admin.ListGroups(w.Context())
	w.Equal(fmt.Sprint(groups.Groups(), err), "[] <nil>")
	wantError(w, queue.ErrNotFound)(w.Queues.Describe(w.Context(), "q"))
}

func TestCreate_NamesTheReplicationFactorAtFault(t *testing.T) {
	t.Parallel()
	for _, key := range []string{"offsets.topic.replication.factor", "share.coordinator.state.topic.replication.factor", "default.replication.factor"} {
		brokertest.Run(t, 1, func(w *brokertest.Cluster) {
			ctx, cancel := context.WithTimeout(w.Context(), time.Minute)
			defer cancel()
			if _, err := w.Queues.Create(ctx, queue.Spec{Name: "q"}); !strings.Contains(fmt.Sprint(err), key) {
				w.Errorf("got %v, want a mention of %s", err, key)
			}
			wantLeft(w, "[]")
		}, key+"=3")
	}
}

func TestCreate_WritesAllOrNothing(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		// Without these rights, the check of the broker's configs is blind.
		denied, err := w.Admin.CreateACLs(w.Context(), kadm.NewACLs().Clusters().Deny("User:ANONYMOUS").
			ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpDescribeConfigs))
		w.Must(err)
		w.Must(denied[0].Err)
		w.Must(w.Admin.CreateTopic(w.Context(), 1, 1, nil, "old"))

		wantError(w, kerr.InvalidTopicException)(w.Queues.Create(w.Context(), queue.Spec{Name: "q", DeadLetterTopic: "dlq.a b"}))
		wantLeft(w, "[old]")

		// The group comes after the write.
		ctx, cancel := context.WithTimeout(w.Context(), 3*time.Second)
		defer cancel()
		_, err = w.Queues.Create(ctx, queue.Spec{Name: "q"})
		w.Contains(err, "the queue was created, but is not started")
		w.Contains(err, "share.coordinator.state.topic.replication.factor")
		w.Equal(w.Counts("q", "").NotStarted, "true")
		w.Must(w.Queues.Delete(w.Context(), "q"))
		wantLeft(w, "[old]")
	}, "share.coordinator.state.topic.replication.factor=3", "authorizer.class.name="+config.StandardAuthorizer, "allow.everyone.if.no.acl.found=true")
}

func TestLifecycle_NeedsOnlyTheDocumentedACLs(t *testing.T) {
	t.Parallel()
	settings := broker.Config{Overrides: map[string]string{"authorizer.class.name": config.StandardAuthorizer, "super.users": "User:admin;User:ANONYMOUS"}}
	for _, name := range []string{"admin", "create", "list", "work", "purge", "delete"} {
		settings.Users = append(settings.Users, broker.User{Name: name, Password: name})
	}
	brokertest.RunWith(t, 1, settings, func(w *brokertest.Cluster) {
		ctx := w.Context()
		type ops = []kadm.ACLOperation
		// The rights are in the order of the manual's table.
		as := func(user string, rights ...ops) *queue.Client {
			on := []*kadm.ACLBuilder{kadm.NewACLs().Groups("q"), kadm.NewACLs().Topics("q"), kadm.NewACLs().Topics("dlq.q"), kadm.NewACLs().Groups("q.redrive")}
			for i, granted := range rights {
				w.Must(w.Admin.CreateACLs(ctx, on[i].Allow("User:"+user).ResourcePatternType(kadm.ACLPatternLiteral).Operations(granted...)))
			}
			return queue.NewClient(w.ClientAs(user))
		}
		const read, describe, configs = kadm.OpRead, kadm.OpDescribe, kadm.OpDescribeConfigs
		creator := as("create", ops{read, kadm.OpAlterConfigs}, ops{kadm.OpCreate, read, configs}, ops{kadm.OpCreate, configs})
		w.Must(creator.Create(ctx, queue.Spec{Name: "q"}))
		w.Send("q", "a")

		w.Must(w.Queues.DeleteProgress(ctx, "q"))
		listed, err := as("list", ops{describe, configs}, ops{describe}, ops{describe}, ops{describe}).List(ctx)
		w.Must(err)
		w.Equal(fmt.Sprint(listed[0].NotStarted, listed[0].Total(), listed[0].Error), "true 1")
		w.Equal(fmt.Sprint(as("work").NamesOn(ctx, 1)), "[] <nil>")
		accept := func(queue.Job) (queue.Outcome, error) { return queue.Outcome{Verdict: queue.Accept}, nil }
		options := queue.WorkOptions{Max: 1, Handle: accept}
		wantError(w, kerr.TopicAuthorizationFailed)(nil, as("work", ops{read}).Work(ctx, "q", options))
		wantError(w, kerr.TopicAuthorizationFailed)(nil, as("work", ops{read}, ops{describe}).Work(ctx, "q", options))
		w.Must(as("work", ops{read}, ops{read}).Work(ctx, "q", options))

		w.Must(w.Queues.DeleteProgress(ctx, "q"))
		w.Equal(fmt.Sprint(as("purge", ops{read, configs}, ops{read}).Purge(ctx, "q")), "1 <nil>")
		w.Counts("q", "")

		deleter := as("delete", ops{kadm.OpDelete, configs}, ops{kadm.OpDelete, configs}, ops{kadm.OpDelete, configs}, ops{kadm.OpDelete})
		wantError(w, kerr.GroupAuthorizationFailed)(deleter.PreviewDelete(ctx, "q"))
		w.Must(as("delete", ops{kadm.OpAlterConfigs}).Delete(ctx, "q"))
		wantLeft(w, "[]")
	})
}

func TestWork_DoesNotTakeAHiddenTopicForNone(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateTopic("q", 1)
		w.Send("q", "unrelated")
		w.CreateQueue(queue.Spec{Name: "q", Topic: "events"})
		w.Deny(kadm.NewACLs().Topics("events").Operations(kadm.OpAll))
		d, err := w.Queues.Describe(w.Context(), "q")
		w.Must(err)
		w.Equal(d.NotStarted, "false")
		w.Contains(d.Error, "describe the topic of queue q") // its counts of 0 say nothing
		wantError(w, kerr.TopicAuthorizationFailed)(nil, w.Queues.Work(w.Context(), "q", queue.WorkOptions{}))
	}, brokertest.WithAuthorizer...)
}

func TestWork_DoesNotStartOnAnUnrelatedTopic(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateTopic("q", 1)
		w.Send("q", "unrelated")
		spec := queue.Spec{Name: "q", Topic: "events", FromBeginning: true}
		w.CreateQueue(spec)
		w.Send("events", "a", "b")
		w.Must(w.Queues.DeleteProgress(w.Context(), "q"))
		w.Must(w.Queues.TryStart(w.Context(), "q"))
		w.Equal(w.Counts("q", "").NotStarted, "true")
		wantError(w, queue.ErrNotStarted)(nil, w.Queues.Work(w.Context(), "q", queue.WorkOptions{}))
		w.Deny(kadm.NewACLs().Topics("q").Operations(kadm.OpAll))
		w.Equal(w.Counts("q", "").NotStarted, "true")
		w.CreateQueue(spec)
		w.Counts("q", "ready=2")
	}, brokertest.WithAuthorizer...)
}

func TestATopicThatIsCreatedAgain_TakesARedriveAndAPurge(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q"})
		w.Send("q", "a")
		worker := w.Worker("q", "q")
		w.Take(worker, "a", kgo.AckReject)
		worker.Close()
		w.Must(w.Admin.DeleteTopic(w.Context(), "q"))
		w.CreateTopic("q", 2)
		w.Pass(time.Second) // the client's metadata expires
		w.Equal(fmt.Sprint(w.Queues.Redrive(w.Context(), "q", queue.RedriveOptions{})), "{1 0 0} <nil>")
		extent, err := w.Queues.Extent(w.Context(), "q", false)
		w.Must(err)
		w.Equal(fmt.Sprint(w.Queues.PurgeBefore(w.Context(), "q", extent.Ends)), "1 <nil>")
		w.Counts("q", "")
	})
}

func TestCreate_IsDelayedByAMutationQuota(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.Must(w.Admin.AlterClientQuotas(w.Context(), []kadm.AlterClientQuotaEntry{{
			Entity: kadm.ClientQuotaEntity{{Type: "client-id"}}, Ops: []kadm.AlterClientQuotaOp{{Key: "controller_mutation_rate", Value: 1}},
		}}))
		w.CreateQueue(queue.Spec{Name: "q", Partitions: 12}) // more than the quota's burst
		w.Equal(len(w.Counts("q", "").Partitions), "12")
	})
}
