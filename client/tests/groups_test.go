package tests

import (
	"context"
	"errors"
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"sluice/broker/brokertest"
	"sluice/client/groups"
	"sluice/client/offsets"
)

// fill creates topic t with three partitions of ten records each, one per millisecond from 1000.
func fill(w *brokertest.Cluster) {
	w.Must(w.Admin.CreateTopic(w.Context(), 3, 1, map[string]*string{"retention.ms": new("-1")}, "t"))
	producer := w.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for i := range int32(30) {
		r := &kgo.Record{Topic: "t", Partition: i % 3, Timestamp: time.UnixMilli(1000 + int64(i/3))}
		w.Must(producer.ProduceSync(w.Context(), r).FirstErr())
	}
}

func describe(w *brokertest.Cluster, id string) *groups.Group {
	w.Helper()
	g, err := groups.Describe(w.Context(), w.Kafka, id)
	w.Must(err)
	groups.ReadLag(w.Context(), w.Kafka, g)
	return g
}

func reset(w *brokertest.Cluster, id string, selection offsets.Selection, target groups.Target) {
	w.Helper()
	g := describe(w, id)
	moves, err := g.PlanReset(w.Context(), w.Kafka, selection, target)
	w.Must(err)
	w.Must(g.Reset(w.Context(), w.Kafka, moves))
}

func at(offset int64) groups.Target { return groups.To(offsets.AtOffset(offset)) }

// lags formats a group as "COMMITTED+LAG ... = TOTAL".
func lags(g *groups.Group) string {
	var text string
	for _, p := range g.Partitions {
		text += fmt.Sprintf("%d+%d ", p.Committed, p.Lag)
	}
	return fmt.Sprint(text, "= ", g.Lag())
}

func TestLag(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 3, func(w *brokertest.Cluster) {
		fill(w)
		reset(w, "g", offsets.Selection{"t": {0}}, at(4))
		w.Equal(lags(describe(w, "g")), "4+6 -1+10 -1+10 = 26")

		var deleted, beyond kadm.Offsets
		deleted.AddOffset("t", 0, 7, -1)
		deleted.AddOffset("t", 1, 2, -1)
		w.Must(w.Admin.DeleteRecords(w.Context(), deleted))
		beyond.AddOffset("t", 2, 99, -1)
		w.Must(w.Admin.CommitAllOffsets(w.Context(), "g", beyond))
		w.Equal(lags(describe(w, "g")), "4+3 -1+8 99+0 = 11")
	})
}

func TestAnOfflinePartitionAffectsOnlyItself(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 3, func(w *brokertest.Cluster) {
		fill(w)
		reset(w, "g", offsets.Selection{"t": nil}, at(4))
		topics, err := w.Admin.ListTopics(w.Context(), "t")
		w.Must(err)
		victim := topics["t"].Partitions[0].Leader
		w.Must(w.Controls.StopNode(w.Context(), victim))
		w.Pass(30 * time.Second)
		// A new client, as for a command: the old one may have cached the stopped node as coordinator.
		w.Kafka = w.Client()
		w.Must(w.Kafka.Ping(w.Context()))

		g := describe(w, "g")
		w.Equal(lags(g), "4+-1 4+6 4+6 = 12")
		w.Equal(errors.Is(g.Partitions[0].Err, kerr.LeaderNotAvailable), "true")
		reset(w, "g", offsets.Selection{"t": {1}}, at(9))

		ctx, cancel := context.WithTimeout(w.Context(), time.Minute)
		defer cancel()
		_, err = g.PlanReset(ctx, w.Kafka, nil, at(0))
		if !errors.As(err, new(*offsets.NoLeaderError)) && !errors.Is(err, context.DeadlineExceeded) {
			w.Fatalf("without a leader: %v", err)
		}

		planned := make(chan error)
		go func() {
			_, err := g.PlanReset(w.Context(), w.Kafka, nil, at(0))
			planned <- err
		}()
		w.Pass(20 * time.Second)
		w.Must(w.Controls.StartNode(w.Context(), victim))
		w.Must(<-planned)
	})
}

func TestEveryType(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 3, func(w *brokertest.Cluster) {
		fill(w)
		for kind, options := range map[groups.Type][]kgo.Opt{
			groups.Classic:  {kgo.ConsumerGroup("classic"), kgo.DisableAutoCommit()},
			groups.Consumer: {kgo.ConsumerGroup("consumer"), kgo.DisableAutoCommit(), kgo.ServerSideBalancer()},
			groups.Share:    {kgo.ShareGroup("share")},
		} {
			id := string(kind)
			member := w.Client(append(options, kgo.ConsumeTopics("t"))...)
			w.Pass(20 * time.Second)
			g := describe(w, id)
			w.Equal(fmt.Sprint(g.Type, " ", len(g.Members), g.Members[0].Assigned()), id+" 1 3")
			w.Equal(g.Partitions[2].Owner == nil, fmt.Sprint(kind == groups.Share))
			if kind != groups.Share {
				w.Equal(lags(g), "-1+10 -1+10 -1+10 = 30")
			}
			_, err := g.PlanReset(w.Context(), w.Kafka, nil, at(0))
			w.Equal(errors.Is(err, groups.ErrActive), "true")

			member.Close()
			reset(w, id, offsets.Selection{"t": nil}, at(8))
			g = describe(w, id)
			w.Equal(lags(g), "8+2 8+2 8+2 = 6")
			batch, err := groups.DescribeOn(w.Context(), w.Kafka, g.Coordinator.NodeID, func(name string) bool { return name == id })
			w.Must(err)
			groups.ReadLag(w.Context(), w.Kafka, batch[0])
			w.Equal(lags(batch[0]), lags(g))

			if g.Type == groups.Share {
				w.Must(w.Admin.DeleteShareGroupOffsets(w.Context(), id, "t"))
			} else {
				w.Must(w.Admin.DeleteOffsets(w.Context(), id, kadm.TopicsSet{"t": {0: {}, 1: {}, 2: {}}}))
			}
			w.Equal(lags(describe(w, id)), "= -1")
		}
		w.Equal(describe(w, "missing").Exists(), "false")
		g, err := groups.DescribeConsumers(w.Context(), w.Kafka, "share")
		w.Equal(fmt.Sprint(g.Exists(), err), "false <nil>")
	})
}

func TestPlanReset(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		fill(w)
		reset(w, "g", offsets.Selection{"t": {0}}, at(4))
		g := describe(w, "g")
		two := offsets.Selection{"t": {1, 0, 1}}
		for _, test := range []struct {
			selection offsets.Selection
			target    groups.Target
			want      string
		}{
			{two, groups.To(offsets.Beginning), "[{t 0 4 0} {t 1 -1 0}] <nil>"},
			{two, groups.Current(), "[{t 0 4 4} {t 1 -1 10}] <nil>"},
			{nil, groups.To(offsets.End), "[{t 0 4 10}] <nil>"},
			{nil, at(99), "[{t 0 4 10}] <nil>"},
			{nil, groups.To(offsets.BeforeEnd(3)), "[{t 0 4 7}] <nil>"},
			{nil, groups.To(offsets.AtTime(1006)), "[{t 0 4 6}] <nil>"},
			{nil, groups.To(offsets.AtTime(5000)), "[{t 0 4 10}] <nil>"},
			{nil, groups.To(offsets.AtTime(-1)), "[{t 0 4 0}] <nil>"},
			{nil, groups.By(-1), "[{t 0 4 3}] <nil>"},
			{nil, groups.By(math.MaxInt64), "[{t 0 4 10}] <nil>"},
			{nil, groups.By(math.MinInt64), "[{t 0 4 0}] <nil>"},
			{two, groups.By(1), "[] cannot shift t-1: it has no committed offset"},
			{offsets.Selection{"t": {3}}, at(0), "[] the topic t has no partition 3"},
			{offsets.Selection{"u": nil}, at(0), "[] the topic u does not exist"},
		} {
			w.Equal(fmt.Sprint(g.PlanReset(w.Context(), w.Kafka, test.selection, test.target)), test.want)
		}
		w.Equal(lags(describe(w, "g")), lags(g))
	})
}

// The client limits itself to the APIs and versions of an older broker.
func TestOlderProtocolVersions(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		fill(w)
		reset(w, "a", offsets.Selection{"t": {0}}, at(4))
		reset(w, "b", offsets.Selection{"t": {0}}, at(4))
		for _, versions := range []*kversion.Versions{kversion.V2_4_0(), kversion.V3_6_0()} {
			old := w.Client(kgo.MaxVersions(versions))
			g, err := groups.Describe(w.Context(), old, "a")
			w.Must(err)
			all, err := groups.DescribeOn(w.Context(), old, g.Coordinator.NodeID, func(string) bool { return true })
			w.Must(err)
			w.Equal(len(all), "2")
			for _, g := range append(all, g) {
				groups.ReadLag(w.Context(), old, g)
				w.Equal(g.State+" "+lags(g), "Empty 4+6 -1+10 -1+10 = 26")
			}
		}
	})
}
