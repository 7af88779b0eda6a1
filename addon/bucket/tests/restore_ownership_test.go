package tests

// New brokers on an old bucket, and the take-over within a repair.

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/layout"
)

func TestNewClusterOnAnOldBucket_ServesAndWritesNothing(t *testing.T) {
	for name, id := range map[string]string{"same ID": oldID, "another ID": ""} {
		t.Run(name, func(t *testing.T) {
			atSite(t, 1, func(s *site) {
				old := s.start(machine{id: oldID})
				old.apply("topics: [{name: t, configs: {" + offloading + "}}]")
				old.fill("t", "a")
				old.halt()
				before := s.bucket.Objects()

				next := s.start(machine{id: id})
				next.Contains(next.health().Brokers[0].Configs["sluice.tiered.fenced"], "run `sluice recover`")
				next.apply("topics: [{name: early, configs: {" + offloading + "}}]")
				next.fill("early", "b")
				next.sleep(time.Minute)
				next.Equal(next.committed("early", 0), "[0=b]")
				next.Equal(next.fenced(), "true")
				next.Equal(maps.Equal(s.bucket.Objects(), before), "true")
			})
		})
	}
}

func TestRepair_NeverTakesTheStoreFromAnIdleWriter(t *testing.T) {
	atSite(t, 1, func(s *site) {
		// It begins no term and stores no state during the repair.
		old := s.start(machine{id: oldID, settings: map[string]string{"sluice.tiered.state.interval.ms": "300000"}})
		old.apply("topics: [{name: t, configs: {" + offloading + "}}]")
		old.fill("t", "a")
		old.sleep(time.Minute)
		terms := old.objects("sluice-terms/*")

		next := s.start(machine{})
		next.Contains(next.command(backup.Request{Repair: true, AcceptLoss: true}).LiveWriter, oldID)
		next.Contains(next.command(backup.Request{Repair: true, DryRun: true}).LiveWriter, oldID)
		next.Equal(next.objects("sluice-terms/*"), fmt.Sprint(terms))
		old.fill("t", "b")
		old.Equal(old.fenced(), "false")

		old.halt()
		next.Equal(next.repair(false).Damage, "[]")
		next.Equal(next.committed("t", 0), "[0=a 1=b]")
		next.settle()
		next.Equal(next.fenced(), "false")
	})
}

// The console gives a plan 20 s, which is less than the period of the heartbeats.
func TestWatchWriter_AnswersBeforeTheDeadline(t *testing.T) {
	atSite(t, 1, func(s *site) {
		old := s.start(machine{id: oldID, settings: defaultInterval})
		old.apply("topics: [{name: t, values: [a], configs: {" + tiered + "}}]")
		old.sleep(time.Minute)
		next := s.start(machine{})
		next.Contains(next.command(backup.Request{Repair: true}).LiveWriter, oldID) // it returns just after a heartbeat

		get, err := http.NewRequestWithContext(s.Context(), http.MethodGet, "http://"+next.Nodes[0].AdminAddress()+"/api/v1/console/protection/recovery", nil)
		next.Must(err)
		get.SetBasicAuth("admin", "admin")
		response, err := next.HTTP().Do(get)
		next.Must(err)
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		next.Must(err)
		next.Contains(string(text), "another cluster writes to the bucket")
	})
}

func TestRepair_AsksBeforeItFollowsAnEarlierRelease(t *testing.T) {
	atSite(t, 1, func(s *site) {
		old := s.start(machine{id: oldID})
		old.apply("topics: [{name: t, configs: {" + offloading + "}}]")
		old.fill("t", "a")
		old.halt()
		old.remove("sluice-heartbeats")
		for _, path := range old.objects("sluice-terms/*") {
			old.Must(os.WriteFile(path, []byte(strings.Replace(s.bucket.Objects()[path], "heartbeatMs", "unknown", 1)), 0o600))
		}
		next := s.start(machine{})
		refused := next.command(backup.Request{Repair: true})
		next.Equal(refused.Refused, "true")
		next.Contains(refused.Damage, "make sure that it is stopped")
		next.repair(true)
		next.Equal(next.committed("t", 0), "[0=a]")
	})
}

// Both copies of the cluster write in the same leader epoch, so only the batches differ.
func TestRepair_SetsAsideOnlyWhatHasDiverged(t *testing.T) {
	atSite(t, 1, func(s *site) {
		disks := machine{dir: s.TempDir(), id: oldID}
		w := s.start(disks)
		w.apply("topics: [{name: t, partitions: 2, configs: {" + offloading + "}}]")
		w.produce("t", 1, "base")
		w.fill("t", "base")
		w.halt()
		cold := s.copyOf(disks)
		w = s.start(disks)
		w.produce("t", 1, "kept")
		w.fill("t", "abandoned")
		w.fill("t", "abandoned")
		w.halt()

		w = s.start(cold)
		w.fill("t", "current")
		refused := w.command(backup.Request{Repair: true})
		w.Equal(fmt.Sprint(refused.Refused, len(refused.Damage)), "true 1")
		w.Contains(refused.Damage, "-0: from offset 1 on (segments: 2): another writer's records are set aside")
		w.repair(true)
		w.settle()
		const want = "[0=base 1=current] [0=base 1=kept]"
		w.Equal(fmt.Sprint(w.committed("t", 0), w.committed("t", 1)), want)
		w.halt()

		next := s.start(machine{})
		next.Equal(next.repair(false).Damage, "[]")
		next.Equal(fmt.Sprint(next.committed("t", 0), next.committed("t", 1)), want)
	})
}

func TestRepair_FillsAnEmptiedStoreAgain(t *testing.T) {
	atSite(t, 3, func(s *site) {
		w := s.start(machine{id: oldID})
		w.apply("topics: [{name: t, configs: {" + tiered + "}}]")
		w.fill("t", "a")
		w.remove("*")
		w.settle()
		w.Equal(w.missing(), "ownership")
		w.Equal(len(s.bucket.Objects()), "0")
		w.Equal(w.repair(false).Losses, "[]") // the disks have every record
		w.sleep(15 * time.Second)
		w.halt()

		next := s.start(machine{})
		next.Equal(next.repair(false).Damage, "[]")
		next.Equal(next.committed("t", 0), "[0=a]")
	})
}

// Each cluster issues IDs after its last state, and the last one also before its repair.
func TestIDs_AreNotReusedAfterALoss(t *testing.T) {
	atSite(t, 1, func(s *site) {
		schemaIDs, producerIDs := map[int32]bool{}, map[int64]bool{}
		issue := func(w *restoreWorld) {
			n := len(schemaIDs)
			schemaID := w.register(fmt.Sprint("s", n), fmt.Sprintf(`{"type":"fixed","name":"F","size":%d}`, n+1))
			producerID, _, err := w.client().ProducerID(w.Context())
			w.Must(err)
			if schemaIDs[schemaID] || producerIDs[producerID] {
				t.Fatalf("schema ID %d or producer ID %d is among %v, %v", schemaID, producerID, schemaIDs, producerIDs)
			}
			schemaIDs[schemaID] = true
			producerIDs[producerID] = true
		}
		w := s.start(machine{id: oldID})
		w.apply("topics: [{name: t, configs: {" + tiered + "}}]")
		issue(w)
		w.fill("t", "a")
		issue(w)
		w.Equal(schemaIDs, "map[1:true 2:true]")
		w.halt()

		w = s.start(successorOf(oldID))
		w.Equal(w.restore().Failures, "[]")
		issue(w)
		w.halt()

		w = s.start(machine{})
		issue(w)
		w.repair(false)
		issue(w)
		w.Equal(w.register("s0", `{"type":"fixed","name":"F","size":1}`), "1")
	})
}

func TestPreviousOwner_IsReplacedAlthoughTheStoreFailedAtTheStart(t *testing.T) {
	atSite(t, 1, func(s *site) {
		w := s.start(machine{id: oldID})
		w.apply("topics: [{name: t, configs: {" + tiered + "}}]")
		w.fill("t", "a")
		w.halt()

		owner := filepath.Join(s.bucket.Dir, layout.OwnerKey)
		w.Must(os.WriteFile(owner, make([]byte, len(oldID)), 0o600))
		w = s.start(successorOf(oldID))
		w.Must(os.WriteFile(owner, []byte(oldID), 0o600))
		w.Equal(w.restore().Failures, "[]")
		w.fill("t", "b")
		w.Equal(w.committed("t", 0), "[0=a 1=b]")
	})
}

func TestPreviousOwner_KeepsAStoreThatItHasTakenBack(t *testing.T) {
	atSite(t, 1, func(s *site) {
		s.start(machine{dir: s.TempDir(), id: oldID}).halt()
		w := s.start(successorOf(oldID))
		owner := filepath.Join(s.bucket.Dir, layout.OwnerKey)
		w.Must(os.WriteFile(owner, []byte(oldID), 0o600))
		w.apply("topics: [{name: t, configs: {" + tiered + "}}]")
		w.fill("t", "a")
		content, err := os.ReadFile(owner)
		w.Must(err)
		w.Equal(string(content), oldID)
	})
}

func TestRepair_SaysBeforehandThatBrokersAreMissing(t *testing.T) {
	atSite(t, 1, func(s *site) {
		old := s.start(machine{id: oldID})
		old.apply("topics: [{name: t, configs: {" + tiered + "}}]")
		old.fill("t", "a")
		old.halt()
		for replicas, want := range map[string]string{"1": "[]", "3": "needs 2 more brokers"} {
			next := s.start(machine{settings: map[string]string{"offsets.topic.replication.factor": replicas}})
			next.Contains(next.command(backup.Request{Repair: true, DryRun: true}).Failures, want)
			next.halt()
		}
	})
}
