package tests

import (
	"os"
	"strings"
	"testing"
	"time"

	"sluice/addon/bucket/backup"
)

// The steps of "After the loss of all disks" in docs/operate/restore.md, up to the deletion of what is left.
func TestLeftovers_CanBeDeletedAsAdvised(t *testing.T) {
	atSite(t, 1, func(s *site) {
		grace := map[string]string{"sluice.tiered.delete.grace.ms": "120000"}
		old := s.start(machine{id: oldID, settings: grace})
		old.apply(`
schemas: [{subject: s, schema: '"int"'}]
topics:
  - {name: t, values: [a, b], configs: {` + tiered + `}}
  - {name: table, records: [{key: k, value: v}], configs: {cleanup.policy: compact}}
  - {name: gone, values: [a], configs: {` + tiered + `}}
users: [{name: alice, password-env: PASSWORD}]`)
		work := old.BeginWork(tieredWork...)
		old.settle()
		old.Must(old.Admin.DeleteTopic(old.Context(), "gone"))
		old.settle()
		old.Equal(old.command(backup.Request{DryRun: true}).Leftovers, "[]")
		before := old.export()
		old.halt()

		next := s.start(machine{settings: grace})
		next.Equal(next.repair(false).Leftovers, "[]")
		next.Equal(next.command(backup.Request{Confirm: true}).Leftovers, "[]") // not while "gone" can come back
		next.sleep(4 * time.Minute)
		left := next.command(backup.Request{DryRun: true}).Leftovers
		if len(left) != 2 || !strings.Contains(left[0], "/sluice-state/") || !strings.Contains(left[1], "/gone-") {
			t.Fatalf("the leftovers are %q", left)
		}
		next.Equal(next.command(backup.Request{Repair: true, DryRun: true}).Leftovers, "["+strings.Join(left, " ")+"]")

		for path := range s.bucket.Objects() {
			url := "file://" + path
			if (strings.HasPrefix(url, left[0]) || strings.HasPrefix(url, left[1])) && !strings.HasSuffix(path, ".fork.json.gz") {
				next.Must(os.Remove(path))
			}
		}
		verified := next.command(backup.Request{Verify: true})
		next.Equal(verified.Leftovers, "[]")
		next.Equal(verified.Damage, "[]")
		next.halt()

		third := s.start(machine{})
		third.Equal(third.repair(false).Damage, "[]")
		third.Equal(third.command(backup.Request{DryRun: true}).Leftovers, "[]") // not before the confirmation
		third.Contains(third.command(backup.Request{Confirm: true}).Leftovers, "/sluice-state/")
		third.Equal(third.export(), before)
		third.Equal(third.committed("t", 0), "[0=a 1=b]")
		third.Contains(third.pairs("table", 0), "0:k=v")
		third.Audit(work)
	})
}
