package advertise

import (
	"fmt"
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

func TestControllerEndpoints(t *testing.T) {
	for _, test := range []struct{ listener, advertised, want string }{
		{"CONTROLLER://:9093", ",CONTROLLER://public:19093", "public:19093"},
		{"CONTROLLER://:9093", "", "voter:9093"},
		{"CONTROLLER://bound:9093", "", "bound:9093"},
	} {
		c, _, err := config.Load(config.Sources{Profile: config.DevProfile(), File: map[string]string{
			"listeners": "PLAINTEXT://:9092," + test.listener, "advertised.listeners": "PLAINTEXT://a:9092" + test.advertised,
			"controller.listener.names": "CONTROLLER", "controller.quorum.voters": "2@other:9093,1@voter:9093",
		}})
		if err != nil {
			t.Fatal(err)
		}
		if got := ControllerEndpoints(c, c.Listeners); len(got) != 1 || fmt.Sprint(got[0].Host, ":", got[0].Port) != test.want {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}
