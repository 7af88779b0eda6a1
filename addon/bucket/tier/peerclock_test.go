package tier

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"sluice/internal/clock"
	"sluice/replication/metadata"
)

func TestAheadMs(t *testing.T) {
	const dayMs = 24 * 3600_000
	for name, test := range map[string]struct {
		behindMs []int64 // of each other broker; negative if it does not respond
		wantDays int64
	}{
		"this clock is ahead":     {[]int64{30 * dayMs, 30 * dayMs}, 30},
		"another one is behind":   {[]int64{30 * dayMs, 0}, 0},
		"one broker responds":     {[]int64{-1, 30 * dayMs}, 30},
		"no other broker can say": {[]int64{-1, -1}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := clock.System()
			s := &Service{ctx: t.Context(), o: Options{Clock: c, Config: func() Config { return Config{} }}}
			s.o.PeerTimeMs = func(_ context.Context, id metadata.BrokerID) (int64, error) {
				if test.behindMs[id] < 0 {
					return 0, errors.New("unsupported")
				}
				return c.NowMs() - test.behindMs[id], nil
			}
			if s.aheadMs(c.NowMs()) != c.NowMs() {
				t.Errorf("%s: the clock is trusted before any comparison", name)
			}
			s.compareClocks([]metadata.BrokerID{0, 1})
			if days := (s.aheadMs(c.NowMs()) + dayMs/2) / dayMs; days != test.wantDays {
				t.Errorf("%s: %d days ahead, want %d", name, days, test.wantDays)
			}
		})
	}
}
