package serve

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"

	"sluice/broker"
	"sluice/broker/brokertest"
)

const bothRoles = "broker,controller"

// wantInternalReplicas uses both coordinators and checks their topics.
func wantInternalReplicas(t *testing.T, c *kgo.Client, want int) {
	t.Helper()
	admin := kadm.NewClient(c)
	brokertest.Until(t, "both coordinators", func(ctx context.Context) (bool, error) {
		return admin.FindGroupCoordinators(ctx, "g").Ok() && admin.FindTxnCoordinators(ctx, "t").Ok(), nil
	})
	for _, name := range []string{"__consumer_offsets", "__transaction_state"} {
		var topics kadm.TopicDetails
		brokertest.Until(t, name, func(ctx context.Context) (known bool, err error) { // another broker may not know it yet
			topics, err = admin.ListTopicsWithInternal(ctx, name)
			return topics.Has(name), err
		})
		if got := len(topics[name].Partitions[0].Replicas); got != want {
			t.Errorf("%s has %d replicas, want %d", name, got, want)
		}
	}
}

func TestDevProfile_InternalTopicsFitTheCluster(t *testing.T) {
	for name, test := range map[string]struct {
		roles   []string
		started []int32
		set     string
		want    int
	}{
		"one node":                 {roles: []string{bothRoles}, want: 1},
		"two nodes":                {roles: []string{bothRoles, bothRoles}, want: 2},
		"three nodes":              {roles: []string{bothRoles, bothRoles, bothRoles}, want: 3},
		"one voter, four brokers":  {roles: []string{bothRoles, "broker", "broker", "broker"}, want: 3},
		"three voters, one broker": {roles: []string{bothRoles, "controller", "controller"}, want: 1},
		"a voter never starts":     {roles: []string{bothRoles, bothRoles, bothRoles}, started: []int32{0, 1}, want: 2},
		"set by the operator":      {roles: []string{bothRoles, bothRoles, bothRoles}, set: "1", want: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := brokertest.NewSeparate(t, test.roles...)
				if test.set != "" {
					n.Configure(map[string]string{"offsets.topic.replication.factor": test.set, "transaction.state.log.replication.factor": test.set})
				}
				n.Must(n.TryStartNodes(test.started...))
				wantInternalReplicas(t, n.Client(), test.want)
				synctest.Wait()
				if warned := n.Logs.FilterMessageSnippet("--profile kafka").Len() > 0; warned != (len(test.roles) > 1) {
					t.Errorf("warned about the profile: %v", warned)
				}
			})
		})
	}
}

func TestDevProfile_InternalTopicsWaitForALateVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := brokertest.NewSeparate(t, bothRoles, bothRoles, bothRoles)
		n.Must(n.TryStartNodes(0, 1))
		early, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		kadm.NewClient(n.Client()).FindGroupCoordinators(early, "g")
		n.Must(n.TryStartNodes(2))
		wantInternalReplicas(t, n.Client(), 3)
	})
}

func TestServe_SelectsProfile(t *testing.T) {
	for _, test := range []struct {
		flag, environment, file string
		dev, fails              bool
	}{
		{dev: true},
		{flag: "kafka"},
		{environment: "kafka"},
		{flag: "dev", environment: "kafka", dev: true},
		{environment: "dev", file: "f"},
		{flag: "dev", file: "f", fails: true},
		{environment: "production", fails: true},
	} {
		t.Setenv("SLUICE_PROFILE", test.environment)
		if dev, err := (serveFlags{profile: test.flag, config: test.file}).devProfile(); dev != test.dev || (err != nil) != test.fails {
			t.Errorf("%+v: %v, %v", test, dev, err)
		}
	}
}

func TestServiceUnit_ServesGroupsAndRefusesReset(t *testing.T) {
	unit, err := os.ReadFile("../../../../../examples/sluice.service")
	if err != nil || !strings.Contains(string(unit), "serve --profile kafka") {
		t.Fatalf("the unit does not select Kafka's defaults: %v", err)
	}
	c, err := serveFlags{profile: "kafka", data: t.TempDir(), nodes: 1, listen: "127.0.0.1:0"}.brokerConfig(zap.NewNop())
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(unit)) {
		if variables, ok := strings.CutPrefix(line, "Environment="); ok {
			c.Environment = append(c.Environment, strings.Fields(variables)...)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	b, err := broker.Start(ctx, c)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = b.Stop(ctx) }()
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Address()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	wantInternalReplicas(t, client, 1)
	if err := b.Reset(ctx); !errors.Is(err, broker.ErrResetRefused) {
		t.Errorf("reset: %v", err)
	}
}
