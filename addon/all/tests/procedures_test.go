package tests

// The manual's routine procedures, on a secured cluster with a bucket and a producer that keeps writing.

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/setup"
	"sluice/addon/setup/provision"
	"sluice/broker/brokertest"
	"sluice/broker/config"
	"sluice/broker/node/datadir"
	"sluice/client/access"
	"sluice/client/reassign"
	"sluice/internal/auth/scram"
	"sluice/internal/retry"
	"sluice/replication/balance"
)

// site has three voters and a further broker. Its nodes log in as in docs/operate/authentication.md.
type site struct{ *brokertest.Separate }

func runSite(t *testing.T, procedure func(site)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := site{brokertest.NewOnDisks(t, brokertest.NewDisks(4), 3)}
		s.Secure("node")
		s.Configure(map[string]string{
			"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-512", "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-512",
			"listener.name.controller.sasl.enabled.mechanisms": "PLAIN", "connections.max.reauth.ms": "60000",
			"default.replication.factor": "3", "min.insync.replicas": "2", "sluice.tiered.storage": brokertest.NewBucket(t).URL(),
			"offsets.topic.replication.factor": "3", "offsets.topic.num.partitions": "1",
			"transaction.state.log.replication.factor": "3", "transaction.state.log.num.partitions": "1",
			"share.coordinator.state.topic.replication.factor": "3", "share.coordinator.state.topic.num.partitions": "1",
			"rlmm.config.remote.log.metadata.topic.num.partitions": "1",
		})
		s.setLogins("node", "node")
		for i, c := range s.Configs {
			s.Configs[i].Dev = false
			s.Configs[i].Admin = "localhost:0"
			loaded, _, err := config.Load(config.Sources{File: c.Properties})
			s.Must(err)
			s.Must(datadir.Format(s.Disks[i], loaded, datadir.Formatting{ClusterID: c.ClusterID, SCRAM: []string{"SCRAM-SHA-512=[name=node,password=node-secret]"}}))
		}
		s.StartNodes()
		work := s.BeginWork()
		s.CreateAssigned("t", [][]int32{{1, 2, 4}})

		ctx, stop := context.WithCancel(s.Context())
		defer stop()
		written := make(chan error, 1)
		go func() { written <- keepWriting(ctx, s.Client(kgo.MetadataMinAge(time.Second))) }()
		procedure(s)
		s.Pass(3 * time.Minute) // every session has ended since
		stop()
		s.Must(<-written)
		s.Audit(work)
	})
}

// keepWriting returns the error of the first write that fails, or that takes a minute.
func keepWriting(ctx context.Context, producer *kgo.Client) error {
	for range retry.Every(time.Second).Loop(ctx) {
		bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
		err := producer.ProduceSync(bounded, &kgo.Record{Topic: "t", Value: []byte("x")}).FirstErr()
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

// setLogins changes the nodes' files. Each user's password is its name and "-secret".
func (s site) setLogins(own string, accepted ...string) {
	login := fmt.Sprintf(` required username=%q password="%[1]s-secret"`, own)
	superUsers, accounts := "User:admin", ""
	for _, user := range accepted {
		superUsers += ";User:" + user
		accounts += fmt.Sprintf(` user_%s="%[1]s-secret"`, user)
	}
	s.Configure(map[string]string{
		"listener.name.broker.scram-sha-512.sasl.jaas.config": "org.apache.kafka.common.security.scram.ScramLoginModule" + login + ";",
		"listener.name.controller.plain.sasl.jaas.config":     "org.apache.kafka.common.security.plain.PlainLoginModule" + login + accounts + ";",
		"super.users": superUsers,
	})
}

func (s site) restartEach() {
	for _, id := range s.IDs() {
		s.StopNode(id)
		s.StartNodes(id)
		s.Pass(15 * time.Second)
	}
}

func TestProcedure_RotateTheNodesPassword(t *testing.T) {
	runSite(t, func(s site) {
		warning := func(user string) string { return access.NodeLoginWarning(s.Context(), s.Kafka, user) }
		credential := func(user string) []access.Credential {
			return []access.Credential{{User: user, Mechanism: kadm.ScramSha512, Iterations: scram.MinIterations}}
		}
		s.Contains(warning("node"), "move the nodes to a second user")
		s.Contains(s.Get(1, "/api/v1/console/user/change?user=node"), "as user node")
		s.Contains(fmt.Sprint(access.CheckDeletion(s.Context(), s.Kafka, "node")), "writes would fail without it")
		file, err := setup.ReadFrom(strings.NewReader("users: [{name: node, password-env: P, mechanisms: SCRAM-SHA-512}]"), "f")
		s.Must(err)
		for password, want := range map[string]string{"node-secret": "<nil>", "edited": "user node keeps its password, unless you add --set-passwords"} {
			_, err := provision.Cluster{Kafka: s.Kafka, Timeout: time.Minute}.Plan(s.Context(), file, provision.Options{Environ: []string{"P=" + password}})
			s.Contains(fmt.Sprint(err), want)
		}
		s.Must(access.SetPassword(s.Context(), s.Kafka, credential("node2"), "node2-secret"))
		s.setLogins("node", "node", "node2")
		s.restartEach()
		s.Equal(warning("node2"), "")

		s.setLogins("node2", "node", "node2")
		s.restartEach()
		s.Contains(warning("node2"), "as user node2")
		s.Equal(warning("node"), "")
		s.Must(access.CheckDeletion(s.Context(), s.Kafka, "node"))
		s.Must(access.DeleteCredentials(s.Context(), s.Kafka, credential("node")))
	})
}

// alerting matches the series that make an example alert fire during a move.
var alerting = regexp.MustCompile(`(?m)^sluice_(partition_under_replicated|partition_under_min_isr|replica_fetcher_failed_partitions|findings)(\{.*\})? [1-9].*`)

func (s site) alerts() string {
	var series []string
	for _, id := range s.IDs() {
		if !s.Stopped(id) {
			series = append(series, alerting.FindAllString(s.Get(id, "/metrics"), -1)...)
		}
	}
	takesADay := func(s string) bool { return strings.Contains(s, `code="drain-unfinished"`) }
	return strings.Join(slices.DeleteFunc(series, takesADay), "\n")
}

func TestProcedure_DrainABroker(t *testing.T) {
	runSite(t, func(s site) {
		s.Pass(2 * time.Minute)
		usual := s.alerts()
		producer := s.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
		for range 20 {
			s.Must(producer.ProduceSync(s.Context(), &kgo.Record{Topic: "t", Value: make([]byte, 900_000)}).FirstErr())
		}
		s.Set(kmsg.ConfigResourceTypeBroker, "4", "cordoned.log.dirs", "*")
		move := []balance.Placement{{Topic: "t", Replicas: []int32{1, 2, 3}, Before: []int32{1, 2, 4}}}
		s.Must(reassign.Throttle(s.Context(), s.Kafka, move, 1000))
		s.Must(reassign.Alter(s.Context(), s.Kafka, kadm.AlterPartitionAssignmentsReq{"t": {0: {1, 2, 3}}}))
		s.Pass(3 * time.Minute)
		s.Equal(reassign.TryList(s.Context(), s.Kafka)["t"][0].AddingReplicas, "[3]")
		s.Equal(s.alerts(), usual)

		s.StopNode(2) // an old replica that fails during the move still counts
		s.Pass(2 * time.Minute)
		s.Contains(s.alerts(), `sluice_partition_under_replicated{partition="0",topic="t"} 1`)
		s.Contains(s.alerts(), `code="out-of-sync"`)
		s.StartNodes(2)
		s.Must(reassign.RemoveThrottle(s.Context(), s.Kafka, s.IDs(), []string{"t"}))
		s.Eventually("the move", func() bool { return len(reassign.TryList(s.Context(), s.Kafka)) == 0 })
	})
}
