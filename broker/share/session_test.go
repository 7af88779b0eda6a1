package share

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/config"
	"sluice/internal/clock"
	"sluice/protocol/topicpartition"
	"sluice/replication/metadata"
)

func newSessions(t *testing.T) (*Leader, func(want error, member string, epoch int32, add, forget []topicpartition.Key) *Session) {
	settings, _, err := config.Load(config.Sources{Profile: config.DevProfile()})
	if err != nil {
		t.Fatal(err)
	}
	l := NewLeader(Options{Config: func() *config.Broker { return settings }, Image: metadata.NewMachine(metadata.Settings{}).Image, Clock: clock.System()})
	return l, func(want error, member string, epoch int32, add, forget []topicpartition.Key) *Session {
		t.Helper()
		s, _, err := l.Begin(context.Background(), SessionRequest{Group: "g", Member: member, Epoch: epoch, Add: add, Forget: forget})
		if !errors.Is(err, want) {
			t.Fatalf("%s at epoch %d: %v, want %v", member, epoch, err, want)
		}
		return s
	}
}

func TestSessions_CountLimit(t *testing.T) {
	l, begin := newSessions(t)
	replaced := begin(nil, "0", OpenEpoch, nil, nil)
	for i := range l.Config().Share().MaxSessions {
		begin(nil, fmt.Sprint(i), OpenEpoch, nil, nil)
	}
	replaced.Close()
	begin(kerr.ShareSessionLimitReached, "late", OpenEpoch, nil, nil)
	begin(kerr.InvalidShareSessionEpoch, "1", 2, nil, nil)
	begin(nil, "1", OpenEpoch, nil, nil).Close() // a member may replace its session at the limit
	begin(kerr.ShareSessionNotFound, "1", 1, nil, nil)
	begin(nil, "late", OpenEpoch, nil, nil)
}

func TestSessions_PartitionLimits(t *testing.T) {
	_, begin := newSessions(t)
	ids := make([]topicpartition.Key, maxPartitionsPerSession+1)
	for i := range ids {
		ids[i].Index = int32(i)
	}
	begin(kerr.ShareSessionLimitReached, "0", OpenEpoch, ids, nil)
	begin(nil, "0", OpenEpoch, ids[1:], nil)
	begin(kerr.ShareSessionLimitReached, "0", 1, ids[:1], nil)
	begin(nil, "0", 1, ids[1:], nil) // the refusal did not advance the epoch
	for i := 1; i < maxSessionPartitions/maxPartitionsPerSession; i++ {
		begin(nil, fmt.Sprint(i), OpenEpoch, ids[1:], nil)
	}
	begin(kerr.ShareSessionLimitReached, "late", OpenEpoch, ids[:1], nil)
	begin(nil, "0", 2, nil, ids[1:2])
	begin(nil, "late", OpenEpoch, ids[:1], nil)
}

func TestSessions_EndWithTheConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _ := newSessions(t)
		connection, disconnect := context.WithCancel(t.Context())
		_, _, err := l.Begin(connection, SessionRequest{Group: "g", Member: "m", Add: []topicpartition.Key{{}}})
		disconnect()
		if synctest.Wait(); err != nil || len(l.groups)+l.sessions+l.sessionPartitions != 0 {
			t.Errorf("%d groups, %d sessions and %d partitions remain: %v", len(l.groups), l.sessions, l.sessionPartitions, err)
		}
	})
}
