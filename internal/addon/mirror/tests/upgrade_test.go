package tests

import (
	"bytes"
	"context"
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker"
	"sluice/broker/memnet"
	"sluice/internal/addon/mirror/mirrors"
	"sluice/internal/addon/mirror/status"
	"sluice/internal/broker/wire/apitest"
	"sluice/internal/contract/mirror"
	"sluice/internal/contract/mirror/definition"
)

// withoutReports is a broker of an earlier release, to a client that asks for its mirrors.
type withoutReports struct{ net.Conn }

func (c withoutReports) Write(request []byte) (int, error) {
	return c.Conn.Write(bytes.ReplaceAll(request, []byte(status.OfMirrors.Name()), bytes.ToUpper([]byte(status.OfMirrors.Name()))))
}

// An earlier release would upload the login to the bucket, and its controller accepts any cluster config.
func TestMirror_GivesNoLoginToAnEarlierRelease(t *testing.T) {
	t.Parallel()
	var network *memnet.Network
	runMirror(t, 2, func(l mirrorLink) {
		source, spec := definition.Source{Seeds: l.source.Addresses()}, mirror.Spec{Topics: []string{"t"}}
		mixed := l.Client(kgo.Dialer(func(ctx context.Context, kind, address string) (net.Conn, error) {
			conn, err := network.DialContext(ctx, kind, address)
			if address == l.Addresses()[1] {
				conn = withoutReports{conn}
			}
			return conn, err
		}))
		l.Contains(mirrors.Create(l.Context(), mixed, l.name, source, spec), "broker 2")

		// The client does not see a broker that is down. The controller checks only new mirrors, so here the
		// broker that forwards the change must refuse it.
		l.source.CreateTopic("t", 1)
		l.create("t")
		l.awaitCopy("t")
		active := l.ActiveController()
		l.Must(apitest.Register(l.Dial(active.ControllerAddress()), active.ClusterID(), 3))
		l.Converge()
		l.Contains(mirrors.Alter(l.Context(), l.Kafka, mirrors.Mirror{Name: l.name}, mirrors.Change{Source: &source}), "Broker 3 does not support mirrors")
		l.Must(mirrors.Delete(l.Context(), l.Kafka, l.name))
	}, func(_, destination *broker.Config) { network = destination.Network })
}
