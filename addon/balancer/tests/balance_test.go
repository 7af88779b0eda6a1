package tests

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/doctor/health"
	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	queues "sluice/client/queue"
	"sluice/client/reassign"
	"sluice/replication/balance"
)

// balanceLab watches the balancer of a cluster that runs in virtual time.
type balanceLab struct {
	*brokertest.Cluster
	cl *kgo.Client
}

// set changes cluster-wide broker configs, as KEY=VALUE without the prefix sluice.balance.
func (l balanceLab) set(text string) {
	l.Helper()
	var changes []kadm.AlterConfig
	for setting := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(setting, "=")
		changes = append(changes, kadm.AlterConfig{Name: "sluice.balance." + key, Value: &value})
	}
	altered, err := kadm.NewClient(l.cl).AlterBrokerConfigs(l.Context(), changes)
	l.Must(err)
	l.Must(altered[0].Err)
}

// await polls until the cluster, the balancer's status and its plan satisfy done.
func (l balanceLab) await(what string, done func(balance.Cluster, balance.Status, balance.Plan) bool) {
	l.Helper()
	var last string
	for range 120 {
		c, err := reassign.ReadCluster(l.Context(), l.cl)
		status, statusErr := reassign.ReadBalancer(l.Context(), l.cl, &c)
		plan := balance.Whole(c, status.Policy)
		if err = errors.Join(err, statusErr); err == nil && done(c, status, plan) {
			return
		}
		last = fmt.Sprintf("%v\n%+v\n%+v", err, status, plan)
		elapse(time.Second)
	}
	l.Fatalf("timed out until %s: %s", what, last)
}

func (l balanceLab) awaitBalanced() {
	l.Helper()
	l.await("the cluster is balanced", func(c balance.Cluster, s balance.Status, p balance.Plan) bool {
		return len(p.Moves) == 0 && p.Waiting == "" && len(c.Copying()) == 0 && s.Moving == 0
	})
}

// dynamicConfigs returns the names of all dynamic configs of a broker and a topic.
func (l balanceLab) dynamicConfigs(id int32, topic string) (names []string) {
	ofBroker, err := kadm.NewClient(l.cl).DescribeBrokerConfigs(l.Context(), id)
	l.Must(err)
	ofTopic, err := kadm.NewClient(l.cl).DescribeTopicConfigs(l.Context(), topic)
	l.Must(err)
	for _, c := range slices.Concat(ofBroker[0].Configs, ofTopic[0].Configs) {
		if strings.HasPrefix(c.Source.String(), "DYNAMIC") {
			names = append(names, c.Key)
		}
	}
	slices.Sort(names)
	return names
}

func (l balanceLab) findings(id int32) (codes []string) {
	b, err := health.ReadBroker(l.Context(), l.cl.Broker(int(id)), id, health.Reading{Configs: true})
	l.Must(err)
	for _, f := range health.Check(health.Cluster{Brokers: []health.Broker{b}}) {
		codes = append(codes, f.Code)
	}
	return codes
}

// quickBalancer ignores how full the machine's disk is.
var quickBalancer = map[string]string{"sluice.balance.interval.ms": "1000", "sluice.balance.max.disk.percent": "100", "replica.fetch.max.bytes": "20000"}

// The brokers have only CLUSTER_ACTION.
func TestBalancer_FillsABrokerUnderItsThrottle(t *testing.T) {
	t.Parallel()
	brokertest.RunLeastPrivilege(t, quickBalancer, func(c *brokertest.Separate) {
		l := balanceLab{c.Cluster, c.Kafka}
		c.CreateAssigned("t", [][]int32{{1, 2}, {1, 2}, {1, 2}})
		for i := range int32(90) {
			c.Must(c.Kafka.ProduceSync(c.Context(), &kgo.Record{Topic: "t", Partition: i % 3, Value: make([]byte, 10_000)}).First())
		}
		var plan struct{ Partitions int }
		c.Must(json.Unmarshal([]byte(c.Get(2, "/api/v1/console/balance")), &plan))
		if plan.Partitions < 2 || strings.Contains(c.Get(1, "/metrics"), "sluice_balance") {
			t.Errorf("while off, the console plans %d moves, or there are metrics", plan.Partitions)
		}
		want := append(l.dynamicConfigs(1, "t"), "sluice.balance.bytes.per.second", "sluice.balance.enable")
		slices.Sort(want)

		l.set("enable=true bytes.per.second=1000")
		l.await("the copies start", func(_ balance.Cluster, s balance.Status, _ balance.Plan) bool { return s.Moving == 2 })
		// An operator's clean-up must not lift the balancer's throttle.
		c.Must(reassign.RemoveThrottle(c.Context(), c.Kafka, []int32{1, 2, 3}, []string{"t"}))
		elapse(10 * time.Second)
		if metrics := c.Get(1, "/metrics"); !strings.Contains(metrics, "sluice_balance_moving_partitions 2\n") {
			t.Error("600 kB were copied within 10 s at 1 kB/s")
		}

		l.set("bytes.per.second=100000000")
		l.awaitBalanced()
		l.await("each broker has its share", func(c balance.Cluster, _ balance.Status, p balance.Plan) bool {
			return !slices.ContainsFunc(p.Brokers, func(b balance.Load) bool { return b.Before.Replicas != 2 || b.Before.Leaders != 1 })
		})
		if got := l.dynamicConfigs(1, "t"); !slices.Equal(got, want) {
			t.Errorf("dynamic configs: %v, want %v", got, want)
		}
		if n := c.SumOf(c.Admin.ListEndOffsets(c.Context(), "t")); n != 90 {
			t.Errorf("%d records remain", n)
		}
	})
}

func TestBalancer_GivesWayToAnOperator(t *testing.T) {
	t.Parallel()
	brokertest.RunLeastPrivilege(t, quickBalancer, func(c *brokertest.Separate) {
		l := balanceLab{c.Cluster, c.Kafka}
		c.CreateAssigned("t", [][]int32{{1}, {1}, {1}, {1}})
		for range 30 {
			c.Must(c.Kafka.ProduceSync(c.Context(), &kgo.Record{Topic: "t", Value: make([]byte, 10_000)}).First())
		}
		own := balance.Move{Topic: "t", Before: []int32{1}, Replicas: []int32{2}}
		c.Must(reassign.Throttle(c.Context(), c.Kafka, []balance.Placement{own.Placement}, 1))
		c.Must(reassign.Start(c.Context(), c.Kafka, []balance.Move{own}))
		l.set("enable=true")
		elapse(5 * time.Second)
		want := l.dynamicConfigs(1, "t")
		l.await("the balancer waits", func(c balance.Cluster, s balance.Status, p balance.Plan) bool {
			return strings.Contains(s.Waiting, "somebody else is moving t-0") && p.Brokers[0].Before.Replicas == 3 && len(c.Copying()) == 1
		})

		c.Must(reassign.Throttle(c.Context(), c.Kafka, []balance.Placement{own.Placement}, 1<<30))
		l.awaitBalanced()
		if got := l.dynamicConfigs(1, "t"); !slices.Equal(got, want) {
			t.Errorf("dynamic configs: %v, want %v", got, want)
		}
	})
}

// The broker in charge goes, with its part of a queue and of the internal topics.
func TestBalancer_RecreatesTheReplicasOfAGoneBroker(t *testing.T) {
	t.Parallel()
	extra := map[string]string{
		"sluice.balance.enable": "true", "sluice.balance.interval.ms": "1000", "sluice.balance.gone.ms": "20000", "sluice.balance.max.disk.percent": "100",
		"offsets.topic.replication.factor": "2", "share.coordinator.state.topic.replication.factor": "2", "share.coordinator.state.topic.min.isr": "1",
	}
	brokertest.RunLeastPrivilege(t, extra, func(c *brokertest.Separate) {
		survivor := c.ClientOf(2) // a client returns to its seed now and then, and that of c.Kafka is to stop
		l, client := balanceLab{c.Cluster, survivor}, queues.NewClient(survivor)
		c.Must(client.Create(c.Context(), queues.Spec{Name: "t", Partitions: 3, Replicas: 2}))
		c.CreateAssigned("wide", [][]int32{{1, 2, 3}})
		for partition := range int32(3) {
			c.Must(c.Kafka.ProduceSync(c.Context(), &kgo.Record{Topic: "t", Partition: partition, Value: []byte("a job")}).First())
		}
		l.awaitBalanced()

		c.StopNode(1)
		elapse(10 * time.Second)
		l.await("it is only down", func(_ balance.Cluster, s balance.Status, p balance.Plan) bool {
			return s.InCharge && p.Brokers[0].State == balance.Down && p.Brokers[0].Before.Replicas > 4
		})
		l.await("only the topic with three replicas names it", func(c balance.Cluster, s balance.Status, p balance.Plan) bool {
			return p.Brokers[0].Before.Replicas == 1 && len(c.Copying()) == 0 && len(s.Obstacles) == 1
		})
		if codes := l.findings(2); !slices.Contains(codes, "balance-blocked") {
			t.Errorf("findings: %v", codes)
		}
		if messages, err := client.Peek(c.Context(), "t", 10); err != nil || len(messages) != 3 {
			t.Errorf("peeked at %d messages: %v", len(messages), err)
		}
		c.StartEmpty(1)
		l.awaitBalanced()
	})
}

// The defaults of the configs are those with which the commands plan for Apache Kafka.
func TestBalancer_DefaultPolicy(t *testing.T) {
	t.Parallel()
	cl := brokertest.StartOnLoopback(t, 1, broker.Config{}).Client()
	c, err := reassign.ReadCluster(t.Context(), cl)
	status, statusErr := reassign.ReadBalancer(t.Context(), cl, &c)
	if diff := cmp.Diff(balance.Status{Policy: balance.DefaultPolicy()}, status, cmpopts.EquateEmpty()); diff != "" || err != nil || statusErr != nil {
		t.Error(diff, err, statusErr)
	}
}

// elapse advances virtual time, and lets the cluster finish what was due in it.
func elapse(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}
