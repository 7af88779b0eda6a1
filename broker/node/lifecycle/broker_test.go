package lifecycle

import (
	"context"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/broker/config"
	"sluice/protocol/uuid"
	"sluice/storage/logdir"
	"sluice/storage/vfs"
)

// activeController answers heartbeats as answer does.
type activeController struct {
	heartbeats int
	answer     func(*kmsg.BrokerHeartbeatRequest) (*kmsg.BrokerHeartbeatResponse, error)
}

func (c *activeController) Request(_ context.Context, request kmsg.Request) (kmsg.Response, error) {
	c.heartbeats++
	return c.answer(request.(*kmsg.BrokerHeartbeatRequest))
}

func noneCordoned() []uuid.UUID { return nil }

// TestRegistration_Leave: leaderships are handed back before a stop unless controlled.shutdown.enable is false.
func TestRegistration_Leave(t *testing.T) {
	for _, enabled := range []bool{true, false} {
		controller := &activeController{answer: func(r *kmsg.BrokerHeartbeatRequest) (*kmsg.BrokerHeartbeatResponse, error) {
			return &kmsg.BrokerHeartbeatResponse{ShouldShutdown: r.WantShutdown}, nil
		}}
		r := NewBroker(&config.Broker{BrokerSessionTimeoutMs: 9000, ControlledShutdownEnable: enabled}, controller, nil, func() int64 { return 0 }, noneCordoned, nil, zap.NewNop())
		if err := r.Leave(t.Context()); err != nil || (controller.heartbeats == 1) != enabled {
			t.Errorf("enabled %t: %d heartbeats, %v", enabled, controller.heartbeats, err)
		}
	}
}

// TestRegistration_DirectoryFailure: the active controller is told at once of a log directory that has failed. When nobody can be told for
// log.dir.failure.timeout.ms, the broker does not go on.
func TestRegistration_DirectoryFailure(t *testing.T) {
	for _, test := range []struct {
		name string
		back time.Duration // when the active controller answers again
		ends bool
	}{{"told at once", 0, false}, {"told in time", 20 * time.Second, false}, {"not told", time.Hour, true}} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dirs, err := logdir.OpenAll(vfs.NewMem(), []string{"/a", "/b"}, logdir.Options{ClusterID: "c", NodeID: 1, Create: true})
				if err != nil {
					t.Fatal(err)
				}
				begin, told := time.Now(), [][16]byte(nil)
				controller := &activeController{answer: func(r *kmsg.BrokerHeartbeatRequest) (*kmsg.BrokerHeartbeatResponse, error) {
					if time.Since(begin) < test.back {
						return nil, errNoController
					}
					told = r.OfflineLogDirs
					return &kmsg.BrokerHeartbeatResponse{}, nil
				}}
				r := NewBroker(&config.Broker{BrokerHeartbeatIntervalMs: 2000, BrokerSessionTimeoutMs: 9000, LogDirFailureTimeoutMs: 30_000},
					controller, nil, func() int64 { return 0 }, noneCordoned, dirs, zap.NewNop())
				dirs[1].Fail(syscall.EIO)
				r.HeartbeatNow()
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
				defer cancel()
				err = r.Run(ctx)
				if took := time.Since(begin); (err != nil) != test.ends || test.ends && (took < 30*time.Second || took > 33*time.Second) {
					t.Errorf("ended after %s with %v", took, err)
				}
				if want := [][16]byte{dirs[1].ID()}; !test.ends && !slices.Equal(told, want) {
					t.Errorf("told of %v, want %v", told, want)
				}
			})
		})
	}
}
