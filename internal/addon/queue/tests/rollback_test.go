package tests

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/config"
	"sluice/internal/addon/queue"
	"sluice/internal/brokertest"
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

func TestCreate_UndoesItsOwnStepsOnly(t *testing.T) {
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		// Without these rights, the check of the broker's configs is blind.
		denied, err := w.Admin.CreateACLs(w.Context(), kadm.NewACLs().Clusters().Deny("User:ANONYMOUS").
			ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpDescribeConfigs))
		w.Must(err)
		w.Must(denied[0].Err)
		w.Must(w.Admin.CreateTopic(w.Context(), 1, 1, nil, "old"))

		wantError(w, kerr.InvalidTopicException)(w.Queues.Create(w.Context(), queue.Spec{Name: "q", DeadLetterTopic: "dlq.a b"}))
		wantLeft(w, "[old]")

		create := func(spec queue.Spec, want string) {
			w.Helper()
			ctx, cancel := context.WithTimeout(w.Context(), 3*time.Second)
			defer cancel()
			if _, err := w.Queues.Create(ctx, spec); !strings.Contains(fmt.Sprint(err), want) {
				w.Errorf("got %v, want %s", err, want)
			}
		}
		create(queue.Spec{Name: "q"}, "share.coordinator.state.topic.replication.factor")
		wantLeft(w, "[old]")

		// Only the share coordinator can take a topic that stays out of a group.
		create(queue.Spec{Name: "q", Topic: "old"}, "group q is left behind")
		listed, err := kadm.NewClient(w.Client()).ListTopics(w.Context())
		w.Equal(fmt.Sprint(listed.Names(), err), "[old] <nil>")
		wantError(w, queue.ErrNotFound)(w.Queues.Describe(w.Context(), "q"))
	}, "share.coordinator.state.topic.replication.factor=3", "authorizer.class.name="+config.StandardAuthorizer, "allow.everyone.if.no.acl.found=true")
}
