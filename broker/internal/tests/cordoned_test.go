package tests

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

// A broker with all log directories cordoned accepts no topic until one is uncordoned.
func TestCordonedLogDirs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		one, two := t.TempDir(), t.TempDir()
		b := brokertest.Start(t, 1, broker.Config{Overrides: map[string]string{"log.dirs": one + "," + two, "cordoned.log.dirs": "*"}})
		admin := kadm.NewClient(b.Client())
		create := func() error {
			r, err := admin.CreateTopic(t.Context(), 4, 1, nil, "t")
			return errors.Join(err, r.Err)
		}
		if err := create(); !errors.Is(err, kerr.InvalidReplicationFactor) {
			t.Fatalf("created where nothing is taken: %v", err)
		}
		changed, err := admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "cordoned.log.dirs", Value: &two}}, b.Nodes[0].NodeID())
		if err != nil || changed[0].Err != nil {
			t.Fatal(err, changed)
		}
		brokertest.Until(t, "a heartbeat reports the uncordoned directory", func(context.Context) (bool, error) {
			err := create()
			if err != nil && !errors.Is(err, kerr.InvalidReplicationFactor) {
				t.Fatal(err)
			}
			return err == nil, err
		})
		dirs, err := admin.DescribeBrokerLogDirs(t.Context(), b.Nodes[0].NodeID(), nil)
		if err != nil || len(dirs[one].Topics["t"]) != 4 || len(dirs[two].Topics["t"]) != 0 {
			t.Errorf("%+v %v", dirs, err)
		}
	})
}
