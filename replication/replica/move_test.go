package replica

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"

	"sluice/internal/rate"
	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/replication/partition"
	"sluice/storage/checkpoint"
	"sluice/storage/partlog"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// moveWorld is a world with a partition that moves from one directory to the other.
type moveWorld struct {
	*world
	values []string // that were acknowledged
	buffer []byte
}

// Whether a moveWorld reports the directories of its replicas to the controller.
const withAssignments, withoutAssignments = true, false

func newMoveWorld(t *testing.T, fs vfs.FS, assign bool) *moveWorld {
	t.Helper()
	w := newWorld(t, fs, "/d1", "/d2")
	w.configs["t"] = moving()
	m := &moveWorld{world: w}
	if assign {
		if err := w.set.Close(); err != nil {
			t.Fatal(err)
		}
		w.assign = true
		w.replay(&logrecord.FeatureLevelRecord{Name: metadata.FeatureMetadataVersion, FeatureLevel: metadata.LatestMetadataVersion})
		w.start()
	}
	w.apply(topicRecords("t", topicID(1), 1)...)
	m.applyAssignments()
	return m
}

// moving returns a topic config with small segments that are flushed before acknowledgement.
func moving() *TopicConfig {
	c := &TopicConfig{Log: *partlog.DefaultConfig(), MinInSyncReplicas: 1}
	c.Log.SegmentBytes, c.Log.IndexIntervalBytes = 500, 100
	return c
}

func (m *moveWorld) r() *Replica { return m.get("t", 0) }

func (m *moveWorld) write(n int) {
	m.t.Helper()
	for range n {
		value := fmt.Sprint(len(m.values))
		m.append(m.r(), value)
		m.values = append(m.values, value)
	}
}

// other is the directory that the partition is not in.
func (m *moveWorld) other() string {
	if m.r().directory().Path() == "/d1" {
		return "/d2"
	}
	return "/d1"
}

// step runs one step of a move, or returns false if there is none.
func (m *moveWorld) step() bool {
	next, waiting := m.set.mover.take(m.nowMs)
	if next != nil {
		m.set.mover.work(next, &m.buffer)
	} else if waiting {
		m.nowMs += 10
	}
	return next != nil || waiting
}

// applyAssignments applies the pending directory assignments to the metadata, and returns the
// number of requests.
func (m *moveWorld) applyAssignments() (told int) {
	m.t.Helper()
	request := m.set.NextAssignment()
	if request == nil {
		return 0
	}
	for _, d := range request.Directories {
		for _, topic := range d.Topics {
			for _, p := range topic.Partitions {
				change := logrecord.NewPartitionChangeRecord()
				change.TopicID, change.PartitionID, change.Directories = topic.TopicID, p.Partition, []uuid.UUID{d.ID}
				m.apply(change)
			}
		}
	}
	return 1
}

// finish steps until no move is in progress, with occasional appends.
func (m *moveWorld) finish() {
	m.t.Helper()
	for i := 0; m.step(); i++ {
		if i > 10_000 {
			m.t.Fatal("the move does not end")
		}
		if i < 5 {
			m.write(1)
		}
		m.applyAssignments()
	}
}

func (m *moveWorld) move(dir string) {
	m.t.Helper()
	if err := m.set.MoveReplica("t", 0, dir); err != nil {
		m.t.Fatal(err)
	}
}

func (m *moveWorld) check(dir string) {
	m.t.Helper()
	r := m.r()
	if got := m.read(r, r.LogStartOffset()); !slices.Equal(m.all(r), m.values[r.LogStartOffset():]) {
		m.t.Fatalf("reads %d records, the first of them %v", len(m.all(r)), got)
	}
	if got := r.directory().Path(); got != dir {
		m.t.Fatalf("the partition is in %s, want %s", got, dir)
	}
}

// all reads the whole log.
func (m *moveWorld) all(r *Replica) []string {
	var values []string
	for at := r.LogStartOffset(); at < r.HighWatermark(); at = r.LogStartOffset() + int64(len(values)) {
		more := m.read(r, at)
		if len(more) == 0 {
			break
		}
		values = append(values, more...)
	}
	return values
}

func (m *moveWorld) reopen(fs vfs.FS, image *metadata.Image, values []string) *moveWorld {
	m.t.Helper()
	w := &world{t: m.t, fs: fs, dirs: m.dirs, nowMs: m.nowMs, moveRate: rate.Unlimited, expirationMs: m.expirationMs, configs: m.configs}
	w.startWith(image)
	return &moveWorld{world: w, values: slices.Clone(values)}
}

func TestMove_KeepsTheTimesOfTheWrites(t *testing.T) {
	disk, nowMs := vfs.NewMem(), int64(1)
	disk.SetClock(func() int64 { return nowMs })
	m := newMoveWorld(t, disk, withoutAssignments)
	m.write(40)
	nowMs = 2
	from := m.r().directory().Path()
	m.move(m.other())
	for m.r().directory().Path() == from {
		if !m.step() {
			t.Fatal("no move is under way")
		}
	}
	for _, offset := range []int64{0, 20, 39} {
		if atMs := m.r().log().WrittenMs(offset); atMs != 1 {
			t.Errorf("offset %d counts as written at %d", offset, atMs)
		}
	}
}

func TestMove_ServesMeanwhileAndIsTheSame(t *testing.T) {
	m := newMoveWorld(t, vfs.NewMem(), withAssignments)
	m.write(40)
	from, to := m.r().directory().Path(), m.other()
	if _, _, err := m.r().DeleteRecords(7); err != nil {
		t.Fatal(err)
	}
	m.move(to)
	dirs := m.set.LogDirs()
	at := slices.IndexFunc(dirs, func(d partition.LogDir) bool { return d.Path == to })
	if rs := dirs[at].Replicas; len(rs) != 1 || !rs[0].IsFuture || rs[0].OffsetLag != 33 {
		t.Errorf("described as %+v", rs)
	}
	serial := m.r().Serial()
	for m.r().LogEndOffset() != 45 || m.r().move.Load().log.LogEndOffset() < 40 {
		if !m.step() {
			t.Fatal("no move is under way")
		}
		if len(m.values) < 45 {
			m.write(1)
		}
	}
	if _, _, err := m.r().DeleteRecords(12); err != nil {
		t.Fatal(err)
	}
	// The future log follows, but does not take over until the metadata names its directory.
	for range 20 {
		m.step()
		m.check(from)
	}
	if m.applyAssignments() != 1 {
		t.Fatal("the controller is not asked")
	}
	m.finish()
	m.check(to)
	if got := m.dirNames(from); len(got) != 1 || !strings.HasSuffix(got[0], "-delete") {
		t.Errorf("left in %s: %v", from, got)
	}
	if got := m.dirNames(to); !slices.Equal(got, []string{"t-0"}) {
		t.Errorf("in %s: %v", to, got)
	}
	if m.r().Serial() != serial || m.r().LogStartOffset() != 12 {
		t.Errorf("serial %d, start %d", m.r().Serial(), m.r().LogStartOffset())
	}
	m.write(5)
	m.restart()
	m.check(to)
	m.move(from)
	m.finish()
	m.check(from)
}

// TestMove_CrashAnywhere simulates a kill and a power failure after every disk write of moves in
// both directions. Each acknowledged record survives once, and the move resumes or is complete.
func TestMove_CrashAnywhere(t *testing.T) {
	random := rand.New(rand.NewPCG(7, 7))
	type crash struct {
		disk  *vfs.Mem
		image *metadata.Image
		acked int
	}
	for _, assign := range []bool{true, false} {
		mem := vfs.NewMem()
		faults := errorfs.Wrap(mem, nil)
		m := newMoveWorld(t, faults, assign)
		m.write(12)
		var crashes []crash
		faults.SetInject(func(op errorfs.Op, path string, _ int) error {
			if op.Mutates() {
				crashes = append(crashes, crash{
					mem.CrashClone(vfs.CrashConfig{Rand: random, ProcessOnly: random.IntN(3) == 0}), m.machine.Image(), len(m.values),
				})
			}
			return nil
		})
		to := m.other()
		m.move(to)
		m.finish()
		m.check(to)
		if _, _, err := m.r().DeleteRecords(5); err != nil {
			t.Fatal(err)
		}
		m.set.SaveLogStartOffsets()
		m.move(m.other())
		m.finish()
		faults.SetInject(nil)
		for i, c := range crashes {
			again := m.reopen(c.disk, c.image, m.values[:c.acked])
			r := again.r()
			got := again.all(r)
			if start := int(r.LogStartOffset()); start > 5 || len(got)+start < c.acked || !slices.Equal(got[:c.acked-start], m.values[start:c.acked]) {
				t.Fatalf("crash %d (assign %v): starts at %d, %d records of %d", i, assign, start, len(got), c.acked)
			}
			again.values = append(slices.Clone(m.values[:r.LogStartOffset()]), got...)
			for j := 0; again.step(); j++ {
				if j > 1000 {
					t.Fatalf("crash %d: the move does not end", i)
				}
			}
			again.write(2)
			again.check(r.directory().Path())
			directories := 0
			for _, dir := range again.dirs {
				for _, name := range again.dirNames(dir) {
					if name == "t-0" {
						directories++
					}
					if strings.HasSuffix(name, "-future") {
						t.Fatalf("crash %d: %s is left in %s", i, name, dir)
					}
				}
			}
			if directories != 1 {
				t.Fatalf("crash %d: the partition is in %d directories", i, directories)
			}
		}
		t.Logf("assign %v: %d crashes", assign, len(crashes))
	}
}

// A replica's directory fails while the metadata names another one, or none. If the ISR has other
// members, the controller must be notified, or it would keep this broker as leader.
func TestFailedDirectory_IsKnownToTheController(t *testing.T) {
	for _, test := range []struct {
		what  string
		moves bool    // and the metadata names the copy's directory already
		isr   []int32 // this broker is 1
		told  bool
	}{
		{what: "nobody was told where it is", moves: false, isr: []int32{1, 2}, told: true},
		{what: "nobody was told where it is, and it is the only one", moves: false, isr: []int32{1}, told: true},
		{what: "it was about to move", moves: true, isr: []int32{1, 2}, told: true},
		{what: "it was about to move, and its copy is all that is left", moves: true, isr: []int32{1}, told: false},
	} {
		faults := errorfs.Wrap(vfs.NewMem(), nil)
		m := newMoveWorld(t, faults, withAssignments)
		m.write(3)
		from, named := m.r().directory(), metadata.DirectoryUnassigned
		if test.moves {
			m.move(m.other())
			for named == metadata.DirectoryUnassigned && m.step() {
				if r := m.set.NextAssignment(); r != nil {
					named = r.Directories[0].ID
				}
			}
		}
		assign := func(id uuid.UUID) {
			change := logrecord.NewPartitionChangeRecord()
			change.TopicID, change.PartitionID = topicID(1), 0
			change.Replicas, change.ISR, change.Directories = []int32{1, 2}, test.isr, []uuid.UUID{id, metadata.DirectoryUnassigned}
			m.apply(change)
		}
		assign(named)
		faults.SetInject(errorfs.FailWhen(func(_ errorfs.Op, path string) bool { return strings.HasPrefix(path, from.Path()) }, syscall.EIO))
		_, err := m.r().Append(batch(t, "x"), anyone, record.Client, m.nowMs)
		wantErr[*partition.StorageOffline](t, err)
		for range 2 { // before and after the move notices the failure
			r := m.set.NextAssignment()
			if told := r != nil; told != test.told || told && (len(r.Directories) != 1 || r.Directories[0].ID != from.dir.ID()) {
				t.Errorf("%s: the controller is told %+v", test.what, r)
			}
			m.step()
		}
		assign(from.dir.ID())
		if r := m.set.NextAssignment(); r != nil {
			t.Errorf("%s: the controller is told again: %+v", test.what, r)
		}
	}
}

// A failed target only ends the move. A failed source takes the partition offline.
func TestMove_FailingDirectories(t *testing.T) {
	for _, fault := range []error{syscall.EIO, syscall.ENOSPC} {
		for n := 0; ; n++ {
			faults := errorfs.Wrap(vfs.NewMem(), nil)
			m := newMoveWorld(t, faults, withoutAssignments)
			m.write(12)
			from, to := m.r().directory().Path(), m.other()
			count := 0
			faults.SetInject(func(op errorfs.Op, path string, _ int) error {
				if op.Mutates() && strings.HasPrefix(path, to) {
					count++
					if count > n {
						return fault
					}
				}
				return nil
			})
			err := m.set.MoveReplica("t", 0, to)
			for i := 0; err == nil && m.step(); i++ {
				if i > 1000 {
					t.Fatalf("%v, operation %d: the move does not end", fault, n)
				}
			}
			if count <= n {
				m.check(to)
				break
			}
			if r, err := m.set.Get("t", 0); err == nil && r.directory().Path() == from {
				m.write(1)
				m.check(from)
			} else if err != nil || fault == syscall.EIO && count == n {
				t.Fatalf("%v, operation %d: %v", fault, n, err)
			}
		}
	}
	faults := errorfs.Wrap(vfs.NewMem(), nil)
	m := newMoveWorld(t, faults, withoutAssignments)
	m.write(12)
	from := m.r().directory().Path()
	m.move(m.other())
	faults.SetInject(errorfs.FailWhen(func(op errorfs.Op, path string) bool { return strings.HasPrefix(path, from) }, syscall.EIO))
	for i := 0; m.step() && i < 1000; i++ {
		_, _ = m.set.Get("t", 0)
	}
	if _, err := m.set.Get("t", 0); err == nil {
		_, err := m.r().Append(batch(t, "x"), anyone, record.Client, m.nowMs)
		wantErr[*partition.StorageOffline](t, err)
	}
	good := m.set.dirs[slices.IndexFunc(m.set.dirs, func(d *directory) bool { return d.Path() != from })]
	if got := good.offlineError(); got != nil {
		t.Errorf("the good directory: %v", got)
	}
	_ = m.set.Close() // the failed directory cannot be closed cleanly
	if clean, _, err := checkpoint.ReadCleanShutdown(faults, good.Path()); clean || err != nil {
		t.Errorf("the directory in which an unfinished copy was left counts as cleanly shut down: %t, %v", clean, err)
	}
}

func TestMove_Refusals(t *testing.T) {
	m := newMoveWorld(t, vfs.NewMem(), withoutAssignments)
	m.write(3)
	from, to := m.r().directory().Path(), m.other()
	wantErr[*partition.LogDirNotFound](t, m.set.MoveReplica("t", 0, "/d3"))
	wantErr[*partition.NameTooLong](t, m.set.MoveReplica(strings.Repeat("x", 214), 0, to))
	wantErr[*partition.Unknown](t, m.set.MoveReplica("later", 0, to))
	wantErr[*partition.Unknown](t, m.set.MoveReplica("later", 1, to))
	m.apply(topicRecords("later", topicID(2), 2)...)
	for i := range int32(2) {
		if got := m.get("later", i).directory().Path(); got != to {
			t.Errorf("later-%d was created in %s", i, got)
		}
	}
	// Naming the current directory cancels a move, and naming its target changes nothing.
	m.move(from)
	m.move(to)
	under := m.r().move.Load()
	m.move(to)
	if m.r().move.Load() != under {
		t.Error("the move has begun again")
	}
	m.step()
	m.move(from)
	if m.r().move.Load() != nil {
		t.Error("the move goes on")
	}
	m.finish()
	m.check(from)
	// Deleting a topic also deletes its future log.
	m.move(to)
	m.step()
	m.apply(&logrecord.RemoveTopicRecord{TopicID: topicID(1)})
	for _, dir := range m.dirs {
		for _, name := range m.dirNames(dir) {
			if strings.HasPrefix(name, "t-") && !strings.HasSuffix(name, "-delete") {
				t.Errorf("%s is left in %s", name, dir)
			}
		}
	}
	for m.step() {
		m.nowMs++
	}
}

// A follower that truncates during a move ends up with the leader's records.
func TestMove_FollowsTruncation(t *testing.T) {
	m := newMoveWorld(t, vfs.NewMem(), withoutAssignments)
	m.apply(&logrecord.TopicRecord{Name: "f", TopicID: topicID(2)}, partitionRecord(topicID(2), 0, 2, int32(self)))
	r := m.get("f", 0)
	send := func(from int64, values ...string) {
		t.Helper()
		b := batch(t, values...)
		b.SetBaseOffset(from)
		b.SetLeaderEpoch(0)
		if _, err := r.AppendFetched(partition.Fetched{LeaderEpoch: 0, FetchOffset: from, Batches: b}, m.nowMs); err != nil {
			t.Fatal(err)
		}
	}
	for i := range int64(6) {
		send(i, fmt.Sprint("old", i))
	}
	to := "/d2"
	if r.directory().Path() == to {
		to = "/d1"
	}
	if err := m.set.MoveReplica("f", 0, to); err != nil {
		t.Fatal(err)
	}
	m.step()
	if _, err := r.Truncate(0, 2); err != nil {
		t.Fatal(err)
	}
	for i := int64(2); i < 8; i++ {
		send(i, fmt.Sprint("new", i))
	}
	for m.step() {
		m.nowMs++
	}
	if r.directory().Path() != to || r.LogEndOffset() != 8 {
		t.Fatalf("in %s, ends at %d", r.directory().Path(), r.LogEndOffset())
	}
	const atLeastOne = true
	slice, err := r.log().Read(0, 1<<20, atLeastOne, 8)
	if err != nil {
		t.Fatal(err)
	}
	defer slice.Close()
	bytes := make([]byte, slice.Bytes)
	if _, err := slice.File.ReadAt(bytes, slice.Position); err != nil {
		t.Fatal(err)
	}
	if s := string(bytes); strings.Contains(s, "old2") || !strings.Contains(s, "old1") || !strings.Contains(s, "new7") {
		t.Errorf("the log has %q", s)
	}
}

func TestMove_Throttled(t *testing.T) {
	m := newMoveWorld(t, vfs.NewMem(), withoutAssignments)
	m.write(40)
	m.set.mover.throttle.Set(100, 11, 1000)
	began := m.nowMs
	m.move(m.other())
	size := m.r().SizeBytes()
	for m.step() {
		m.nowMs += 5
	}
	if took := m.nowMs - began; took < size*1000/100/4 {
		t.Errorf("%d bytes at 100 a second took %d ms", size, took)
	}
	m.check(m.r().directory().Path())
}
