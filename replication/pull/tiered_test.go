package pull

import (
	"testing"

	"sluice/protocol/record"
	"sluice/replication/partition"
)

// downloadingLog needs two calls for each restart: the first only starts the download.
type downloadingLog struct {
	*epochLog
	loading bool
}

func (l *downloadingLog) StartAfterTiered(record.LeaderEpoch, partition.TieredOffsets) (partition.Position, error) {
	l.loading = !l.loading
	if l.loading {
		return partition.Position{}, &partition.Loading{}
	}
	return l.Position(), nil
}

// A busy leader can offload more while the follower restarts its log. Were each attempt to wait longer,
// the follower would never reach the leader's local part.
func TestStartAfterTiered_RepeatsWithoutGrowingBackoff(t *testing.T) {
	p := New(Settings{Replica: 1, Limits: func() Limits { return limits }})
	log := &downloadingLog{epochLog: &epochLog{}}
	p.Assign(Assignment{Key: key("t", 0), Topic: "t", Log: log})
	p.release(1) // a new partition starts held
	for attempt := range int64(5) {
		nowMs := 1000 * (attempt + 1)
		p.startAfterTiered(p.parts[key("t", 0)], nowMs)
		p.release(nowMs + firstBackoffMs)
		if log.loading {
			t.Fatalf("attempt %d has not used its download after %d ms", attempt+1, firstBackoffMs)
		}
	}
}
