package connect

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/cmd/sluice/internal/cli/exit"
)

func TestListOffsets_WaitsForALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &Client{timeout: 10 * time.Second}
		failing := func(times int) offsetLister {
			return func(context.Context, ...string) (kadm.ListedOffsets, error) {
				switch times--; {
				case times < 0:
					return kadm.ListedOffsets{"t": {0: {Offset: 7}}}, nil
				case times%2 == 0:
					return kadm.ListedOffsets{"t": {0: {Err: kerr.NotLeaderForPartition}}}, nil
				}
				return nil, &kadm.ShardErrors{Errs: []kadm.ShardError{{Err: kerr.LeaderNotAvailable}}}
			}
		}
		if offsets, err := c.listOffsets(t.Context(), failing(4), nil); err != nil || offsets["t"][0].Offset != 7 {
			t.Errorf("after an election: %v, %v", offsets, err)
		}
		if _, err := c.listOffsets(t.Context(), failing(1000), nil); exit.Code(err) != exit.Unreachable {
			t.Errorf("with no leader: exit code %d, %v", exit.Code(err), err)
		}
	})
}
