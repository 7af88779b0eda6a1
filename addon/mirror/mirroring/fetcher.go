package mirroring

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/mirror/cursor"
	"sluice/addon/mirror/fetchplan"
	"sluice/addon/mirror/schemagate"
	"sluice/internal/clock"
	"sluice/internal/wake"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/mirror/definition"
	"sluice/storage/partlog"
)

// A fetch waits for records this long, or briefly if other partitions need the fetcher.
const (
	longWait  = 500 * time.Millisecond
	shortWait = 10 * time.Millisecond
)

// fetcher copies the partitions of one connection. It has one request in flight.
type fetcher struct {
	o          *Options
	copier     *copier
	definition *definition.Definition
	reroute    wake.Signal // tells the copier's goroutine that a partition has lost its route
	connection connectionID
	source     *kgo.Client
	schemas    *schemaWaits // nil unless the mirror copies schemas

	session fetchplan.Session
	size    fetchplan.Size
}

func newFetcher(r *router, id connectionID) *fetcher {
	return &fetcher{
		o: r.o, copier: r.copier, definition: &r.definition, reroute: r.changed, connection: id,
		source: r.sources[id.number], schemas: r.schemas, size: fetchplan.NewSize(len(r.sources), r.roundTrip),
	}
}

func (f *fetcher) serves(p *partitionCopy) bool {
	return p.route != nil && p.route.connection == f.connection && p.mark.Phase == mirror.Copying
}

// step is a round and the pause after it.
func (f *fetcher) step(ctx context.Context) {
	began := f.o.Clock.Elapsed()
	copies := f.copier.take(f.serves)
	appended := f.round(ctx, copies)
	f.copier.release(copies)
	if appended == 0 { // a source may respond at once without anything new
		_ = clock.Sleep(ctx, f.o.Clock, began+shortWait-f.o.Clock.Elapsed()) // the queue looks at ctx
	}
	if limit := f.copier.shareOf(f.definition.Spec.BytesPerSecond); limit > 0 {
		f.copier.pacer.Reserve(appended, limit, f.o.Clock.Elapsed())
		_ = clock.Sleep(ctx, f.o.Clock, f.copier.pacer.Reserve(0, limit, f.o.Clock.Elapsed()))
	}
}

// round sends at most one request of each kind. It returns the bytes appended.
func (f *fetcher) round(ctx context.Context, copies []*partitionCopy) (appended int64) {
	now, nowMs := f.o.Clock.Elapsed(), f.o.NowMs()
	for _, p := range copies {
		if err := p.prepare(f.definition, now, nowMs); err != nil {
			f.copier.fail(err, p)
		}
	}
	f.listOffsets(ctx, asking(copies, cursor.ListOffset))
	f.endEpochs(ctx, asking(copies, cursor.EndOfEpoch))
	f.describeTopics(ctx, copies)
	f.readLogs(asking(copies, cursor.ReadLog))
	ready := slices.DeleteFunc(asking(copies, cursor.Fetch), func(p *partitionCopy) bool { return !p.hasRoom() })
	wait := longWait
	if len(ready) < len(copies) {
		wait = shortWait
	}
	batches := f.fetch(ctx, ready, wait)
	f.awaitSchemas(ctx, batches)
	f.save(ctx, copies)
	return f.append(ctx, copies, batches)
}

// awaitSchemas fails the copies whose batches use a schema that this cluster may lack.
func (f *fetcher) awaitSchemas(ctx context.Context, batches map[*partitionCopy][]byte) {
	if f.schemas == nil {
		return
	}
	var waiting []*partitionCopy
	all := map[schemagate.Use]bool{}
	for p, own := range batches {
		if held := f.schemas.held(p.name, own); len(held) > 0 {
			waiting = append(waiting, p)
			maps.Copy(all, held)
		}
	}
	if len(waiting) == 0 {
		return
	}
	if err := f.schemas.await(ctx, all); err != nil {
		f.copier.fail(err, waiting...)
	}
}

// save stores the progress that the cursors need stored before their batches are appended.
func (f *fetcher) save(ctx context.Context, copies []*partitionCopy) {
	var unsaved []*partitionCopy
	for _, p := range copies {
		if p.cursor != nil && p.needsSaving() {
			unsaved = append(unsaved, p)
		}
	}
	withProgress := func(p *partitionCopy, old storedPartition) storedPartition {
		old.Progress = p.cursor.Clone()
		old.Compared = p.compared()
		return old
	}
	for _, p := range f.copier.write(ctx, unsaved, withProgress) {
		p.cursor.Changed = false
	}
}

func (f *fetcher) append(ctx context.Context, copies []*partitionCopy, batches map[*partitionCopy][]byte) (appended int64) {
	now, nowMs := f.o.Clock.Elapsed(), f.o.NowMs()
	for _, p := range copies {
		if p.cursor == nil { // it has failed in this round
			f.reroute.Notify()
			continue
		}
		appended += int64(len(batches[p]))
		err := p.append(batches[p], nowMs)
		if large, ok := errors.AsType[*partlog.TooLarge](err); ok && large.Segment {
			err = cmp.Or(f.raiseSegmentBytes(ctx, p.name, large.Bytes), err)
		}
		if err == nil {
			err = p.advanceStart(now)
		}
		if err == nil && p.cursor.Next().Kind == cursor.Halted {
			err = p.cursor.Condition
		}
		if err != nil {
			f.copier.fail(err, p)
			f.reroute.Notify()
		}
	}
	return appended
}

// readLogs gives the cursors their own batches back, a few in each round.
func (f *fetcher) readLogs(copies []*partitionCopy) {
	const maxBytes = 4 << 20
	for _, p := range copies {
		batches, err := p.replica.ReadCopied(p.cursor.Next().At, maxBytes)
		if err != nil {
			f.copier.fail(err, p)
			continue
		}
		p.cursor.ReadBack(batches)
		// Reading a long log is no silence of the source. A new cursor would begin the audit again.
		p.answeredAt = f.o.Clock.Elapsed()
	}
}

// asking returns the copies whose cursors need a kind of request.
func asking(copies []*partitionCopy, kind cursor.Kind) (selected []*partitionCopy) {
	for _, p := range copies {
		if p.cursor != nil && p.cursor.Next().Kind == kind {
			selected = append(selected, p)
		}
	}
	return selected
}
