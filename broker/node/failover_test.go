package node

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/protocol/logrecord"
	"sluice/replication/metadata"
	"sluice/replication/transport"
)

func TestDisconnectFenced(t *testing.T) {
	for name, c := range map[string]struct {
		change logrecord.BrokerRegistrationChangeRecord
		fails  bool
	}{
		"fenced":               {logrecord.BrokerRegistrationChangeRecord{BrokerID: 2, Fenced: 1}, true},
		"another is fenced":    {logrecord.BrokerRegistrationChangeRecord{BrokerID: 3, Fenced: 1}, false},
		"controlled shutdown":  {logrecord.BrokerRegistrationChangeRecord{BrokerID: 2, Fenced: 1, InControlledShutdown: 1}, false},
		"changed but unfenced": {logrecord.BrokerRegistrationChangeRecord{BrokerID: 2}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			client := transport.New(transport.Options{Log: zap.NewNop(), Dial: func(context.Context, string, string) (net.Conn, error) {
				conn, _ := net.Pipe() // the peer is frozen
				return conn, nil
			}})
			defer client.Close()
			var clients peerClients
			clients.add(client, true)
			failed := make(chan error, 1)
			go func() {
				_, err := client.Request(t.Context(), transport.Node{ID: 2}, kmsg.NewPtrWriteTxnMarkersRequest())
				failed <- err
			}()

			m := metadata.NewMachine(metadata.Settings{})
			for _, r := range []logrecord.ClusterRecord{&logrecord.RegisterBrokerRecord{BrokerID: 2}, &logrecord.RegisterBrokerRecord{BrokerID: 3}, &c.change} {
				synctest.Wait()
				if err := m.Replay(m.NextOffset(), r); err != nil {
					t.Fatal(err)
				}
				clients.disconnectFenced(m.Publish(1))
			}
			synctest.Wait()
			if got := len(failed) > 0 && errors.Is(<-failed, errFenced); got != c.fails {
				t.Errorf("%s: the request has failed: %v", name, got)
			}
		})
	}
}
