package initial

import (
	"context"
	"errors"
	"net"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/registry/schemas"
	"sluice/addon/setup"
	"sluice/broker/addon"
	"sluice/broker/config"
)

func TestPrepare_RetriesOnlyAFailedDial(t *testing.T) {
	refused := &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	mistake := errors.New("a mistake in the file")
	for refusals, want := range map[int]error{0: mistake, 3: mistake, 1_000_000: refused} {
		synctest.Test(t, func(t *testing.T) {
			attempts := 0
			a := onNode{env: addon.Environment{Static: &config.Broker{IsBroker: true}}, file: new(setup.File)}
			a.clients = func(context.Context) (*kgo.Client, *schemas.Client, error) {
				attempts++
				if attempts <= refusals {
					return nil, nil, refused
				}
				return nil, nil, mistake
			}
			if err := a.prepare(t.Context()); !errors.Is(err, want) || attempts > refusals+1 {
				t.Errorf("%d refusals: got %v after %d attempts, want %v", refusals, err, attempts, want)
			}
		})
	}
}
