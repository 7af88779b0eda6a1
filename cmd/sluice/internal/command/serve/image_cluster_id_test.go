package serve

import (
	"strings"
	"testing"

	"sluice/broker/assembly/broker"
)

func TestContainerClusterID_IsSharedOnlyWhereOthersMayJoin(t *testing.T) {
	const controller = "KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER KAFKA_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093 "
	const voters, servers = "KAFKA_CONTROLLER_QUORUM_VOTERS=", "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS="
	idOf := func(c broker.Config, hasInitialControllers bool) string {
		t.Helper()
		id, err := containerClusterID(c, hasInitialControllers)
		if err != nil {
			t.Fatal(c.Environment, err)
		}
		return id
	}
	for env, shared := range map[string]bool{
		"":                                       false,
		controller + voters + "1@localhost:9093": false,
		controller + servers + "127.0.0.1:9093":  false,
		controller + voters + "1@kafka:9093":     true,
		controller + servers + "kafka:9093":      true,
		controller + voters + "1@localhost:9093,2@localhost:9094":                                                  true,
		controller + voters + "2@localhost:9093 KAFKA_PROCESS_ROLES=broker KAFKA_LISTENERS=PLAINTEXT://:1":         true,
		controller + voters + "1@localhost:9093 KAFKA_PROCESS_ROLES=controller KAFKA_LISTENERS=CONTROLLER://:9093": true,
	} {
		c := broker.Config{Dev: true, DataDir: t.TempDir(), Environment: strings.Fields(env)}
		if first, second := idOf(c, false), idOf(c, false); (first == second) != shared {
			t.Errorf("%s: two containers get %s and %s", env, first, second)
		}
	}

	c := broker.Config{Dev: true, DataDir: t.TempDir()}
	if id := idOf(c, true); id != sharedClusterID {
		t.Errorf("with initial controllers: %s", id)
	}
	first := idOf(c, false)
	if _, err := broker.Format(c, broker.Formatting{ClusterID: first}); err != nil {
		t.Fatal(err)
	}
	if again := idOf(c, false); again != first {
		t.Errorf("the volume has %s, and its next container %s", first, again)
	}
}
