package sim

import (
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"

	"sluice/broker/backend"
	"sluice/protocol/record"
	"sluice/replication/partition"
	"sluice/replication/pull"
	"sluice/storage/journal"
	"sluice/storage/partlog"
	"sluice/storage/vfs"
)

// TestHarm breaks one guarantee at a time at an interface of the code under test, and expects the
// checkers to detect it.
func TestHarm(t *testing.T) {
	for name, test := range map[string]struct {
		harm  harm
		rules []string // any of them
	}{
		"acknowledges before the replicas in sync have it": {
			harm{replica: func(r backend.Replica) backend.Replica { return hasty{r} }}, []string{ruleAcknowledged, ruleSequences},
		},
		"a disk that says it has flushed": {
			harm{disk: func(f vfs.FS) vfs.FS { return volatile{f} }}, []string{ruleAcknowledged, ruleCommittedStay, ruleOneMetadata, ruleMonotonic, ruleSequences, ruleStarts, ruleOnlyDisks},
		},
		"votes are forgotten": {
			harm{disk: func(f vfs.FS) vfs.FS { return forgetful{f} }}, []string{ruleOneLeader, ruleMonotonic},
		},
		"a follower that does not truncate": {
			harm{copy: func(l pull.Log) pull.Log { return stubborn{l} }}, []string{ruleSettles, ruleEqualLogs, ruleCommittedStay},
		},
		"read_committed does not hear of aborted transactions": {
			harm{replica: func(r backend.Replica) backend.Replica { return silent{r} }}, []string{ruleReadCommitted},
		},
		"read_committed reads open transactions": {
			harm{replica: func(r backend.Replica) backend.Replica { return open{r} }}, []string{ruleReadCommitted},
		},
		"a batch that is sent again is appended again": {
			harm{replica: func(r backend.Replica) backend.Replica { return anonymous{r} }}, []string{ruleSequences},
		},
	} {
		t.Run(name, func(t *testing.T) {
			const most = 300
			for seed := uint64(1); seed <= most; seed++ {
				if _, broken := play(seed, test.harm, false); broken != nil {
					if !slices.Contains(test.rules, broken.rule) {
						t.Fatalf("seed %d finds something else: %v", seed, broken)
					}
					t.Logf("seed %d, %v", seed, broken)
					return
				}
			}
			t.Fatalf("%d seeds do not find it", most)
		})
	}
}

// hasty reports records as committed as soon as they are appended.
type hasty struct{ backend.Replica }

func (r hasty) Append(b record.Batch, q partition.AppendQuery, o partlog.Origin, nowMs int64) (partition.AppendResult, error) {
	result, err := r.Replica.Append(b, q, o, nowMs)
	result.HighWatermark = result.LastOffset + 1
	return result, err
}

// volatile flushes nothing.
type volatile struct{ vfs.FS }

type volatileFile struct{ vfs.File }

func (volatileFile) Sync() error { return nil }

func (v volatile) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := v.FS.OpenFile(name, flag, perm)
	if err != nil || !strings.HasSuffix(name, ".log") && !strings.Contains(name, journal.Folder) {
		return f, err
	}
	return volatileFile{f}, nil
}

// forgetful loses the quorum-state file at each start.
type forgetful struct{ vfs.FS }

func (f forgetful) Open(name string) (vfs.File, error) {
	if strings.HasSuffix(name, "/quorum-state") {
		return nil, &fs.PathError{Op: "open", Path: name, Err: os.ErrNotExist}
	}
	return f.FS.Open(name)
}

// stubborn never truncates to match the leader.
type stubborn struct{ pull.Log }

func (s stubborn) Truncate(record.LeaderEpoch, int64) (partition.Position, error) {
	return s.Position(), nil
}

// silent reports no aborted transactions.
type silent struct{ backend.Replica }

func (silent) AbortedTransactions(int64, int64) ([]partlog.AbortedTransaction, error) {
	return nil, nil
}

// open lets read_committed consumers read up to the high watermark.
type open struct{ backend.Replica }

func (r open) Read(q partition.ReadQuery) (partition.ReadResult, partlog.Slice, error) {
	if q.Isolation == partition.ReadCommitted {
		q.Isolation = partition.ReadUncommitted
	}
	return r.Replica.Read(q)
}

// anonymous drops a batch's producer id.
type anonymous struct{ backend.Replica }

func (r anonymous) Append(b record.Batch, q partition.AppendQuery, o partlog.Origin, nowMs int64) (partition.AppendResult, error) {
	if !b.IsTransactional() {
		copied := record.NewBuilder(record.Unattributed())
		for one, err := range b.Records(1 << 20) {
			if err != nil {
				return partition.AppendResult{}, err
			}
			copied.Add(one)
		}
		var err error
		if b, err = copied.Build(); err != nil {
			return partition.AppendResult{}, err
		}
	}
	return r.Replica.Append(b, q, o, nowMs)
}
