package tests

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/queue"
	"sluice/broker/brokertest"
	"sluice/broker/config"
	"sluice/protocol/ext/queuewire"
)

func isCutShort(w *brokertest.Cluster, err error) bool {
	refused := errors.Is(err, kerr.InvalidConfig) && strings.Contains(err.Error(), queuewire.KeepUnfinished+"=true")
	if !refused {
		w.Must(err)
	}
	return refused
}

func TestWaits_AreCheckedAlikeAtCreationAndAtAChange(t *testing.T) {
	t.Parallel()
	const brokers, hour = "log.retention.hours=1", "retention.ms=3600000"
	for name, test := range map[string]struct {
		shared          bool
		brokers, config string
		refused         bool
	}{
		"built in, shared":            {shared: true},
		"built in, told not to wait":  {config: queuewire.KeepUnfinished + "=false", refused: true},
		"the brokers', own":           {brokers: brokers},
		"the brokers', shared":        {shared: true, brokers: brokers, refused: true},
		"the brokers' week, shared":   {shared: true, brokers: "log.retention.hours=168", refused: true},
		"the brokers', told to wait":  {shared: true, brokers: brokers, config: queuewire.KeepUnfinished + "=true"},
		"the brokers', for ever here": {shared: true, brokers: brokers, config: "retention.ms=-1"},
		"the brokers', compacted":     {shared: true, brokers: brokers, config: "cleanup.policy=compact"},
		"the topic's, own":            {config: hour, refused: true},
		"the topic's, shared":         {shared: true, config: hour, refused: true},
	} {
		t.Run(name, func(t *testing.T) {
			brokertest.Run(t, 1, func(w *brokertest.Cluster) {
				for i, long := range []queue.Spec{{Delay: 2 * week}, {TTL: 2 * week}, {Backoff: 2 * week, MaxBackoff: 2 * week}, {MaxBackoff: 2 * week}} {
					named := func(s queue.Spec, name string) queue.Spec {
						s.Name, s.NoDeadLetters = fmt.Sprint(name, i), true
						if test.shared {
							s.Topic = "of-" + s.Name
						}
						if key, value, set := strings.Cut(test.config, "="); set {
							s.TopicConfigs = map[string]string{key: value}
						}
						return s
					}
					_, withTopic := w.Queues.Create(w.Context(), named(long, "new"))
					if isCutShort(w, withTopic) {
						wantError(w, queue.ErrNotFound)(w.Queues.Describe(w.Context(), named(long, "new").Name))
					}
					w.CreateQueue(named(queue.Spec{Delay: 59 * time.Minute, TTL: time.Hour}, "q"))
					later := named(long, "q")
					later.Stated = queue.FieldDelay | queue.FieldTTL
					_, changed := w.Queues.Pending(w.Context(), later)
					w.Must(w.Queues.DeleteProgress(w.Context(), later.Name))
					_, onTopic := w.Queues.Create(w.Context(), later)
					w.Equal([]bool{isCutShort(w, withTopic), isCutShort(w, changed), isCutShort(w, onTopic)}, fmt.Sprint([]bool{test.refused, test.refused, test.refused}))
				}
			}, strings.Fields(test.brokers)...)
		})
	}
}

func TestWaits_AShorterRetentionBlocksNoOtherChange(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q", Delay: 3 * time.Hour})
		w.Set(kmsg.ConfigResourceTypeTopic, "q", "retention.ms", "3600000")
		refused := func(name, key, value string) bool {
			return isCutShort(w, w.Queues.CheckWaits(w.Context(), name, map[string]string{key: value}, nil))
		}
		w.Equal([]bool{
			refused("q", queuewire.DelayMs, "10800001"), refused("q", queuewire.DelayMs, "10800000"), refused("q", queuewire.DelayMs, "7200000"),
			refused("q", queuewire.DelayMs, ""), refused("q", queuewire.LockMs, "7200000"), refused("unknown", queuewire.DelayMs, "7200000"),
		}, "[true false false false false false]")
		w.Set(kmsg.ConfigResourceTypeTopic, "q", "retention.ms", "300000")
		w.Equal([]bool{refused("q", queuewire.BackoffMaxMs, "600000"), refused("q", queuewire.BackoffMaxMs, "1200000")}, "[false true]")
	})
}

func TestWaits_NeedNoRightToTheTopicsConfigs(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateTopic("events", 1)
		allow := kadm.NewACLs().Topics("events").Allow("User:ANONYMOUS").Operations(kadm.OpRead)
		w.Must(w.Admin.CreateACLs(w.Context(), allow.ResourcePatternType(kadm.ACLPatternLiteral)))
		w.Converge()
		w.CreateQueue(queue.Spec{Name: "q", Topic: "events", Delay: time.Hour, NoDeadLetters: true})
		w.Must(w.Queues.CheckWaits(w.Context(), "q", map[string]string{queuewire.DelayMs: "7200000"}, nil))
	}, "authorizer.class.name="+config.StandardAuthorizer, "allow.everyone.if.no.acl.found=true")
}

func TestWaits_MayBeLongOnATopicWithAnotherQueuesName(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateTopic("orders", 1)
		w.CreateQueue(queue.Spec{Name: "orders"})
		w.CreateQueue(queue.Spec{Name: "remind", Topic: "orders", Delay: 2 * week})
		w.Send("orders", "job")
		w.Equal(startAfter(w, 3*week, "orders"), "0")
	}, "log.retention.hours=168")
}
