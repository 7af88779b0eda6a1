package advertise

import (
	"os"
	"testing"

	"sluice/broker/config"
)

func TestBrokerEndpoints(t *testing.T) {
	machine, err := os.Hostname()
	if err != nil {
		t.Skip(err)
	}
	everywhere, here := config.Listener{Name: "CONTROLLER", Controller: true}, config.Listener{Name: "CONTROLLER", Host: "127.0.0.1", Controller: true}
	for _, test := range []struct {
		name       string
		voters     []string
		bootstrap  []string
		controller *config.Listener
		want       string
	}{
		{"a node without others", nil, nil, nil, "localhost"},
		{"controllers with addresses", []string{"10.0.0.1", "10.0.0.2"}, nil, &everywhere, machine},
		{"a controller elsewhere", []string{"kafka-1.example"}, nil, nil, machine},
		{"controllers on this machine", []string{"localhost", "127.0.0.1", "::1"}, nil, &everywhere, "localhost"},
		{"voters in the log", nil, []string{"kafka-1.example:9093"}, &everywhere, machine},
		{"voters in the log, reached by this machine's name", nil, []string{"localhost:9093"}, &everywhere, machine},
		{"voters in the log, only here", nil, []string{"localhost:9093", "[::1]:9093"}, &here, "localhost"},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := &config.Broker{ControllerQuorumBootstrapServers: test.bootstrap, AdvertisedListeners: []config.Listener{
				{Name: "ALL", Port: 9092}, {Name: "ZERO", Host: "0.0.0.0", Port: 9092}, {Name: "SET", Host: "set.example", Port: 9092},
			}}
			for _, host := range test.voters {
				c.ControllerQuorumVoters = append(c.ControllerQuorumVoters, config.Voter{Host: host})
			}
			if test.controller != nil {
				c.Listeners = append(c.Listeners, *test.controller)
			}
			listeners := BrokerEndpoints(c, c.AdvertisedListeners)
			for i, want := range []string{test.want, test.want, "set.example"} {
				if got := listeners[i].Host; got != want {
					t.Errorf("%s: %s, want %s", listeners[i].Name, got, want)
				}
			}
		})
	}
}
