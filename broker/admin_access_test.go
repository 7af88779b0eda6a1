package broker

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"sluice/broker/memnet"
)

// A controller has no client listener, but its console reaches the brokers' plaintext one.
func TestAdmin_RemoteCallersNeedALoginOnEveryNodeIfClientsDo(t *testing.T) {
	t.Parallel()
	const jaas = `org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";`
	for protocol, want := range map[string][2]int{"PLAINTEXT": {200, 200}, "SASL_PLAINTEXT": {403, 401}} {
		synctest.Test(t, func(t *testing.T) {
			network := new(memnet.Network)
			var nodes []*Broker
			for _, own := range [][3]string{{"0", "controller", "CONTROLLER://kafka:1000"}, {"1", "broker", "INSIDE://kafka:1001,OUTSIDE://kafka:1002"}} {
				node, err := Start(t.Context(), Config{
					Dev: true, Ephemeral: true, Network: network, Admin: "localhost:0", ClusterID: "MkU3OEVBNTcwNTJENDM2Qg",
					Overrides: map[string]string{
						"node.id": own[0], "process.roles": own[1], "listeners": own[2], "inter.broker.listener.name": "INSIDE",
						"controller.quorum.voters": "0@kafka:1000", "controller.listener.names": "CONTROLLER",
						"listener.security.protocol.map": "CONTROLLER:PLAINTEXT,INSIDE:PLAINTEXT,OUTSIDE:" + protocol,
						"sasl.enabled.mechanisms":        "PLAIN", "listener.name.outside.plain.sasl.jaas.config": jaas,
					},
				})
				if err != nil {
					t.Fatal(err)
				}
				defer node.Stop(t.Context())
				nodes = append(nodes, node)
			}
			<-time.After(time.Second) // for the broker's registration
			for i, node := range nodes {
				for forwardedFor, status := range map[string]int{"": 200, "192.0.2.1": want[i]} {
					r, _ := http.NewRequest(http.MethodGet, "http://"+node.AdminAddress()+"/api/v1/console/settings", nil)
					if forwardedFor != "" {
						r.Header.Set("X-Forwarded-For", forwardedFor)
					}
					response, err := (&http.Transport{DialContext: network.DialContext, DisableKeepAlives: true}).RoundTrip(r)
					if err != nil {
						t.Fatal(err)
					}
					response.Body.Close()
					if response.StatusCode != status {
						t.Errorf("%s, node %d, forwarded for %q: %s, want %d", protocol, i, forwardedFor, response.Status, status)
					}
				}
			}
		})
	}
}
