package listener

import (
	"testing"

	"sluice/broker/config"
)

func TestRenewsAsBrokers_AControllerListenerWithTheSameStores(t *testing.T) {
	for _, test := range []struct {
		brokers, controllerStore string
		want                     bool
	}{{"SSL", "node.pem", true}, {"SSL", "other.pem", false}, {"PLAINTEXT", "node.pem", false}} {
		c, _, err := config.Load(config.Sources{Profile: config.DevProfile(), File: map[string]string{
			"listeners": "BROKER://localhost:1,CLIENT://localhost:2,CONTROLLER://localhost:3", "inter.broker.listener.name": "BROKER",
			"controller.listener.names": "CONTROLLER", "listener.security.protocol.map": "CLIENT:SSL,CONTROLLER:SSL,BROKER:" + test.brokers,
			"ssl.keystore.location": "node.pem", "listener.name.controller.ssl.keystore.location": test.controllerStore,
		}})
		if err != nil {
			t.Fatal(err)
		}
		if got := renewsAsBrokers(c, "CONTROLLER"); got != test.want || !renewsAsBrokers(c, "BROKER") || renewsAsBrokers(c, "CLIENT") {
			t.Errorf("%+v: the controller listener: %t", test, got)
		}
	}
}
