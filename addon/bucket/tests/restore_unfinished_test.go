package tests

// A segment with a manifest stays as long as its records, whatever the catalog says about it.

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	addon "sluice/addon/bucket"
	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/layout"
	"sluice/addon/bucket/objstore"
	"sluice/internal/units"
	"sluice/protocol/ext/bucket"
	"sluice/storage/vfs"
)

// An interception stands in for the requests of one method whose keys have an ending.
type interception struct {
	method, keyEnd string
	around         func(request func() error) error
}

// interceptions has an interception for the directory of each bucket in which a test needs one.
var interceptions sync.Map

func init() {
	open := addon.OpenStore
	addon.OpenStore = func(l bucket.Location, fsys vfs.FS, getenv func(string) string) (objstore.Store, error) {
		store, err := open(l, fsys, getenv)
		if _, wanted := interceptions.Load(filepath.Clean(l.Dir)); wanted {
			store = intercepted{store, filepath.Clean(l.Dir)}
		}
		return store, err
	}
}

// intercept replaces the last interception. The first call, or one of interceptNothing, must precede the cluster's start.
func (s *site) intercept(method, keyEnd string, around func(request func() error) error) {
	interceptions.Store(filepath.Clean(s.bucket.Dir), interception{method, keyEnd, around})
}

func (s *site) interceptNothing() { s.intercept("", "", nil) }

// afterFirst runs then once, after the first such request has taken effect. Its error is the request's.
func (s *site) afterFirst(method, keyEnd string, then func() error) {
	var used atomic.Bool
	s.intercept(method, keyEnd, func(request func() error) error {
		if err := request(); err != nil || used.Swap(true) {
			return err
		}
		return then()
	})
}

// refuseManifests returns the number of refusals.
func (s *site) refuseManifests() *atomic.Int64 {
	refusals := new(atomic.Int64)
	s.intercept("PUT", layout.ManifestSuffix, func(func() error) error {
		refusals.Add(1)
		return os.ErrPermission
	})
	return refusals
}

type intercepted struct {
	objstore.Store
	dir string
}

func (s intercepted) run(method, key string, request func() error) error {
	stored, _ := interceptions.Load(s.dir)
	if i := stored.(interception); i.method == method && strings.HasSuffix(key, i.keyEnd) {
		return i.around(request)
	}
	return request()
}

func (s intercepted) Put(ctx context.Context, key string, content io.ReaderAt, size int64) error {
	return s.run("PUT", key, func() error { return s.Store.Put(ctx, key, content, size) })
}

func (s intercepted) Get(ctx context.Context, key string, position, length int64) (r io.ReadCloser, err error) {
	err = s.run("GET", key, func() (err error) {
		r, err = s.Store.Get(ctx, key, position, length)
		return err
	})
	return r, err
}

// slowTopic creates t on the brokers 1 and 2, which both get the record a. It uploads nothing yet.
func (w *restoreWorld) slowTopic() {
	w.Helper()
	w.apply("topics: [{name: t, replicas: 2, configs: {remote.storage.enable: true, retention.ms: -1, min.insync.replicas: 1}}]")
	w.Must(w.Admin.AlterPartitionAssignments(w.Context(), map[string]map[int32][]int32{"t": {0: {1, 2}}}))
	w.settle()
	w.fill("t", "a")
}

// withBehindReplica leaves t-0 without a leader. Broker 1 has uploaded a and b, and is down. Broker 2
// has a in its active segment. The catalog has lost all but the announcement of a.
func (s *site) withBehindReplica() *restoreWorld {
	disks := machine{dir: s.TempDir()}
	w := s.start(disks)
	w.slowTopic()
	w.Must(w.Controls.StopNode(w.Context(), 2))
	w.configure("t", "sluice.remote.upload.max.age.ms", new("1000"))
	w.sleep(15 * time.Second)
	w.fill("t", "b")
	w.configure("t", "sluice.remote.upload.max.age.ms", nil)
	records := w.CommittedRecords(catalog.Topic)
	w.Equal(len(records), "4")

	w.halt()
	dirs, _ := filepath.Glob(filepath.Join(disks.dir, "*", catalog.Topic+"-[0-9]*"))
	lost, _ := filepath.Glob(filepath.Join(disks.dir, "*1", "t-0"))
	w.Equal(len(lost), "1")
	for _, dir := range append(dirs, lost...) {
		w.Must(os.RemoveAll(dir))
	}
	w = s.start(disks)
	w.settle()
	w.Must(w.Controls.StopNode(w.Context(), 1))
	w.sleep(15 * time.Second)
	w.electUnclean(catalog.Topic)
	w.appendToCatalog(records[:1])
	w.settle()
	return w
}

var restoreOfT = backup.Request{Topics: []string{"t"}, AcceptLoss: true}

func TestUnfinished_ALeaderThatIsBehindKeepsIt(t *testing.T) {
	atSite(t, 3, func(s *site) {
		w := s.withBehindReplica()
		w.electUnclean("t")
		w.sleep(3 * time.Minute)
		w.Equal(w.command(restoreOfT).Failures, "[]")
		w.Equal(w.committed("t", 0), "[0=a 1=b]")
	})
}

func TestUnfinished_AnElectionDuringARestoreKeepsIt(t *testing.T) {
	atSite(t, 3, func(s *site) {
		s.interceptNothing()
		w := s.withBehindReplica()
		s.afterFirst("GET", layout.IndexesSuffix, func() error { // the survey has listed the bucket
			w.electUnclean("t")
			w.sleep(2 * time.Minute)
			return nil
		})
		w.Equal(w.command(restoreOfT).Failures, "[]")
		w.Equal(w.committed("t", 0), "[0=a 1=b]")
	})
}

func TestUnfinished_AnIsolatedUploaderKeepsIt(t *testing.T) {
	atSite(t, 3, func(s *site) {
		s.interceptNothing()
		w := s.start(machine{})
		w.slowTopic()
		w.Must(w.Controls.StopNode(w.Context(), 2))
		w.sleep(15 * time.Second)
		w.fill("t", "b")
		timedOut := make(chan error)
		s.afterFirst("PUT", layout.ManifestSuffix, func() error { return <-timedOut })
		w.configure("t", "sluice.remote.upload.max.age.ms", new("1000"))
		w.settle()
		w.Must(w.Controls.IsolateNode(w.Context(), 1))
		w.Must(w.Controls.StartNode(w.Context(), 2))
		w.sleep(30 * time.Second)

		failures := w.command(restoreOfT).Failures
		timedOut <- context.DeadlineExceeded
		w.Equal(failures, "[]")
		w.sleep(time.Minute)
		w.Equal(len(w.objects("t-*/0/*.log")), "1")
		w.Must(w.Controls.HealNode(w.Context(), 1))
		w.sleep(30 * time.Second)
		w.Equal(w.localStart("t"), "2")
		w.Equal(w.committed("t", 0), "[0=a 1=b]")
	})
}

// A finished copy of the same offsets is no reason to delete either: the store may have lost that one.
func TestUnfinished_TheReplacementOfALostCopyStays(t *testing.T) {
	atSite(t, 1, func(s *site) {
		disks := machine{dir: s.TempDir()}
		w := s.start(disks)
		w.apply("topics: [{name: t, configs: {" + tiered + "}}]")
		w.fill("t", "a")
		w.remove("t-*/0/*")
		w.configure("t", "local.retention.ms", new("1000"))
		w.sleep(time.Minute)
		w.Equal(w.localStart("t"), "1")
		records := w.CommittedRecords(catalog.Topic)
		w.Equal(len(records), "4")

		w = s.withoutLogs(w, disks, catalog.Topic)
		w.electUnclean(catalog.Topic)
		w.appendToCatalog(records[:3])
		w.sleep(3 * time.Minute)
		w.Equal(len(w.objects("t-*/0/*.log")), "1")
		w.Equal(w.command(restoreOfT).Failures, "[]")
		w.Equal(w.committed("t", 0), "[0=a]")
	})
}

// The retries of an upload that fails before its manifest leave nothing behind.
func TestUnfinished_AFailedUploadIsDeleted(t *testing.T) {
	atSite(t, 1, func(s *site) {
		s.afterFirst("PUT", layout.IndexesSuffix, func() error { return io.ErrUnexpectedEOF })
		w := s.start(machine{})
		w.apply("topics: [{name: t, configs: {" + offloading + "}}]")
		w.fill("t", "a")
		w.Equal(len(w.objects("t-*/0/*")), "3")
		w.Equal(len(w.CommittedRecords(catalog.Topic)), "4") // announced and abandoned, then announced and copied
	})
}

func TestUnfinished_RefusedManifestsAddNoSegments(t *testing.T) {
	atSite(t, 1, func(s *site) {
		refusals := s.refuseManifests()
		w := s.start(machine{})
		w.apply("topics: [{name: t, configs: {" + offloading + "}}]")
		w.fill("t", "a")
		w.fill("t", "b")
		w.sleep(time.Minute)
		w.Equal(refusals.Load() > 10, "true")
		w.Equal(fmt.Sprint(len(w.objects("t-*/0/*")), len(w.CommittedRecords(catalog.Topic)), w.localStart("t")), "2 1 0")
		w.Equal(w.findings(), "store-failing")

		s.interceptNothing()
		w.sleep(15 * time.Second)
		w.Equal(fmt.Sprint(len(w.objects("t-*/0/*")), w.localStart("t")), "6 2")
		w.Equal(w.committed("t", 0), "[0=a 1=b]")
		w.Equal(w.findings(), "")
	})
}

func TestUnfinished_NoManifestFollowsDeletedRecords(t *testing.T) {
	atSite(t, 1, func(s *site) {
		s.refuseManifests()
		w := s.start(machine{})
		w.apply("topics: [{name: t, configs: {" + offloading + "}}]")
		w.fill("t", "a")
		w.purgeBefore(1)
		s.interceptNothing()
		w.fill("t", "b")
		w.settle()
		w.Equal(fmt.Sprint(len(w.objects("t-*/0/*"+layout.ManifestSuffix)), w.localStart("t"), w.committed("t", 0)), "1 2 [1=b]")
	})
}

// The end of tiering deletes the segment, although the log still has its records.
func TestUnfinished_NoManifestFollowsADeletedSegment(t *testing.T) {
	for name, pause := range map[string]time.Duration{"abandoned": 10 * time.Second, "erased": 3 * time.Minute} {
		t.Run(name, func(t *testing.T) {
			atSite(t, 1, func(s *site) {
				s.refuseManifests()
				w := s.start(machine{settings: map[string]string{"sluice.tiered.delete.grace.ms": "0"}})
				w.apply("topics: [{name: t, configs: {" + offloading + ", remote.log.delete.on.disable: true}}]")
				w.fill("t", "a")
				w.configure("t", "remote.storage.enable", new("false"))
				w.sleep(pause)
				s.interceptNothing()
				w.configure("t", "remote.storage.enable", new("true"))
				w.sleep(15 * time.Second)
				w.Equal(fmt.Sprint(len(w.objects("t-*/0/*"+layout.ManifestSuffix)), w.localStart("t"), w.committed("t", 0)), "1 1 [0=a]")
			})
		})
	}
}

// An operator may take the objects without a manifest for garbage.
func TestUnfinished_NoManifestFollowsRemovedObjects(t *testing.T) {
	for _, suffix := range []string{layout.LogSuffix, layout.IndexesSuffix} {
		t.Run(suffix, func(t *testing.T) {
			atSite(t, 1, func(s *site) {
				s.refuseManifests()
				w := s.start(machine{})
				w.apply("topics: [{name: t, configs: {" + offloading + "}}]")
				w.fill("t", "a")
				w.remove("t-*/0/*" + suffix)
				s.interceptNothing()
				w.sleep(15 * time.Second)
				w.Equal(w.command(backup.Request{Verify: true}).Losses, "[]")
				w.Equal(fmt.Sprint(w.localStart("t"), w.committed("t", 0)), "1 [0=a]")
			})
		})
	}
}

func TestUnfinished_RefusedManifestsAddNoSegmentsForAGap(t *testing.T) {
	atSite(t, 1, func(s *site) {
		s.interceptNothing()
		w := s.start(machine{})
		w.apply("topics: [{name: t, configs: {" + tiered + "}}]")
		w.fill("t", "a")
		w.configure("t", "sluice.remote.upload.max.age.ms", new("-1"))
		w.produce("t", 0, "never uploaded")
		w.purgeBefore(2)
		w.produce("t", 0, "b")

		refusals := s.refuseManifests()
		w.Contains(w.restore("t").Failures, "topic t: partition 0")
		w.Equal(fmt.Sprint(refusals.Load() > 10, len(w.objects("t-*/0/*.log"))), "true 2")
		s.interceptNothing()
		w.Equal(w.restore("t").Failures, "[]")
		w.Equal(w.committed("t", 0), "[0=a 2=b]")
	})
}

// A manifest that has timed out may still arrive, and would then replace the one that the broker has verified.
func TestUnfinished_AManifestIsSentAgainOnceTheLastCannotArrive(t *testing.T) {
	for failure, wantEarly := range map[error]string{context.DeadlineExceeded: "0", io.ErrUnexpectedEOF: "1"} {
		t.Run(failure.Error(), func(t *testing.T) {
			atSite(t, 1, func(s *site) {
				s.afterFirst("PUT", layout.ManifestSuffix, func() error { return failure })
				w := s.start(machine{})
				w.apply("topics: [{name: t, configs: {" + offloading + "}}]")
				w.fill("t", "a")
				w.settle()
				w.Equal(w.localStart("t"), wantEarly)
				w.sleep(30 * time.Second)
				w.Equal(fmt.Sprint(w.localStart("t"), len(w.objects("t-*/0/*"))), "1 3")
			})
		})
	}
}

// interruptedUpload leaves the record a in a segment that is complete, and that the catalog shows as unfinished.
func (s *site) interruptedUpload(disks machine) *restoreWorld {
	s.intercept("PUT", layout.ManifestSuffix, func(request func() error) error { return cmp.Or(request(), io.ErrUnexpectedEOF) })
	w := s.start(disks)
	w.apply("topics: [{name: t, configs: {" + tiered + "}}]")
	w.fill("t", "a")
	w.Equal(fmt.Sprint(len(w.objects("t-*/0/*")), len(w.CommittedRecords(catalog.Topic))), "3 1")
	return w
}

func TestUnfinished_ItHasTheGracePeriod(t *testing.T) {
	for name, remove := range map[string]func(*restoreWorld){
		"deleted topic": func(w *restoreWorld) { w.deleteTopic("t") },
		"purge":         func(w *restoreWorld) { w.purgeBefore(1) },
	} {
		t.Run(name, func(t *testing.T) {
			atSite(t, 1, func(s *site) {
				w := s.interruptedUpload(machine{settings: map[string]string{"sluice.tiered.delete.grace.ms": "240000"}})
				remove(w)
				w.sleep(3 * time.Minute)
				w.Equal(len(w.objects("t-*/0/*")), "3")
				w.sleep(3 * time.Minute)
				w.Equal(w.objects("t-*/0/*"), "[]")
			})
		})
	}
}

func TestUnfinished_ItComesBackWithItsTopic(t *testing.T) {
	atSite(t, 1, func(s *site) {
		w := s.interruptedUpload(machine{})
		w.deleteTopic("t")
		w.sleep(3 * time.Minute)
		w.Equal(w.restore("t").Failures, "[]")
		w.Equal(w.committed("t", 0), "[0=a]")
	})
}

func TestUnfinished_ItsBytesAreOnlyNoted(t *testing.T) {
	atSite(t, 1, func(s *site) {
		disks := machine{dir: s.TempDir()}
		s.interruptedUpload(disks).halt()
		var bytes int
		for path, content := range s.bucket.Objects() {
			if strings.HasPrefix(filepath.Base(path), "00000000000000000000-") {
				bytes += len(content)
			}
		}
		s.interceptNothing()
		w := s.start(disks)
		w.settle()
		w.Equal(len(w.objects("t-*/0/*.log")), "2")
		note := fmt.Sprintf("unfinished segments hold %s (segments: 1)", units.FormatSize(float64(bytes)))
		verified := w.command(backup.Request{Verify: true})
		w.Contains(verified.Notes, note)
		w.Equal(fmt.Sprint(verified.Damage, verified.Losses, w.findings(), w.missing()), "[] []")

		// A restore that names the topic finishes the segment.
		w.Equal(w.restore("t").Failures, "[]")
		w.Equal(w.command(backup.Request{Verify: true}).Notes, "[]")
		w.Equal(w.committed("t", 0), "[0=a]")
	})
}
