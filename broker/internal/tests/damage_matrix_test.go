package tests

import (
	"bytes"
	"flag"
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sluice/broker/brokertest"
	"sluice/protocol/record"
	"sluice/storage/checkpoint"
	"sluice/storage/journal"
	"sluice/storage/vfs"
)

var (
	damageFull = flag.Bool("damage.full", false, "run every cell of the damage matrix instead of a sample")
	damageSeed = flag.Uint64("damage.seed", 1, "selects the sample, and the file and position that each cell damages")
)

// damageSample is the inverse of the share of cells that run by default.
const damageSample = 240

// A damageCell is one damaged file on one node of a stopped cluster.
type damageCell struct{ role, stop, fileType, damage string }

// damageSystems are the file systems that the seed distributes over the cells.
var damageSystems = []vfs.Rules{{}, {FoldCase: true}, {FoldCase: true, WindowsSharing: true}}

func (c damageCell) String() string { return path.Join(c.role, c.stop, c.fileType, c.damage) }

// TestDamageMatrix damages one file, starts the cluster and compares what clients see with what
// they saw before. Three nodes must serve the same data, and so must the damaged node once it
// leads. A single node must serve the same data or name the file. The only exceptions are those
// that docs/reference/durability.md lists as undetectable.
//
// The stops "accepted" and "restored" make the damage the second fault of its node. In a third of
// the cells, the damaged node also runs on a full disk first.
func TestDamageMatrix(t *testing.T) {
	t.Parallel()
	exceptions := undetectableCells(t)
	single, three := buildDamageFixtures(t, 1), buildDamageFixtures(t, 3)
	for _, role := range []string{"single", "leader", "follower"} {
		for _, stop := range []string{"clean", "unclean", "abrupt", "accepted", "restored"} {
			f := three[stop]
			if role == "single" {
				f = single[stop]
			}
			if f == nil {
				continue // a single node has no peer to restore it
			}
			for _, fileType := range slices.Sorted(maps.Keys(filesByType(brokertest.ReadDisk(t, f.disks[f.holder], brokertest.DataDir)))) {
				if stop == "abrupt" && !strings.HasSuffix(fileType, "newest.log") {
					continue // the other files are as after an unclean stop
				}
				for _, damage := range []string{"deleted", "emptied", "truncated", "flipped", "older", "renumbered"} {
					f.run(t, damageCell{role, stop, fileType, damage}, exceptions)
				}
			}
		}
	}
	for _, e := range exceptions {
		if e.ran && !e.needed && !strings.Contains(flag.Lookup("test.run").Value.String(), "/") {
			t.Errorf("docs/reference/durability.md lists %s as undetectable, but all those cells pass", e.cells)
		}
	}
}

func (f *damageFixture) run(t *testing.T, cell damageCell, exceptions []*undetectable) {
	r := rand.New(rand.NewPCG(*damageSeed, uint64(crc32.ChecksumIEEE([]byte(cell.String())))))
	listed := slices.IndexFunc(exceptions, func(e *undetectable) bool { return e.cells.MatchString(cell.String()) })
	if r.IntN(damageSample) != 0 && !*damageFull {
		return
	}
	node := len(f.disks) - 1
	if f.lostSegment != "" {
		node = f.holder
	}
	if strings.HasPrefix(cell.fileType, "__cluster_metadata") {
		node = f.controller
	}
	if cell.role == "follower" {
		node = (node + 1 + r.IntN(2)) % 3
	}
	disks := brokertest.CloneDisks(f.disks)
	file, how := f.damage(t, r, cell, disks[node], node)
	if file == "" {
		return // such files are empty, or never change
	}
	rules, freeBytes := damageSystems[r.IntN(len(damageSystems))], int64(-1)
	if r.IntN(3) == 0 {
		freeBytes = r.Int64N(8) * 4096
	}
	for _, disk := range disks {
		disk.SetRules(rules)
	}
	t.Run(cell.String(), func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(time.Until(f.stoppedAt) + time.Second)
			c := newDamageCluster(t, disks)
			if freeBytes >= 0 {
				c.runWhileFull(node, freeBytes)
			}
			problem := f.check(c, node, file)
			holdsRecords := strings.HasSuffix(file, ".log") || path.Base(path.Dir(file)) == journal.Folder
			switch {
			case listed >= 0 && (holdsRecords || !strings.Contains(problem, `missing ["record`)):
				// Damage to any other file must not cost records, even if it is undetectable.
				exceptions[listed].ran = *damageFull
				exceptions[listed].needed = exceptions[listed].needed || problem != ""
			case problem != "":
				t.Errorf("node %d, %s %s, %+v, %d bytes free at first: %s\n%s", node+1, file, how, rules, freeBytes, problem, c.Warnings())
			}
		})
	})
}

// runWhileFull runs the cluster for a moment with little space on one node. That node may fail to
// start or to stop, but must not lose the evidence of its damage.
func (c damageCluster) runWhileFull(node int, freeBytes int64) {
	c.Disks[node].SetFreeBytes(freeBytes)
	_ = c.TryStartNodes()
	time.Sleep(10 * time.Second)
	_ = c.TryStopNodes()
	c.Disks[node].SetFreeBytes(-1)
}

var consentStep = regexp.MustCompile(`create the empty file (\S+)`)

// check starts the cluster and returns the violation of the rule, or "".
func (f *damageFixture) check(c damageCluster, node int, file string) string {
	files := func() map[string][]byte { // but for the journal, which even a failed start replays
		all := brokertest.ReadDisk(c.T, c.Disks[node], brokertest.DataDir)
		maps.DeleteFunc(all, func(name string, _ []byte) bool { return strings.Contains(name, journal.Folder) })
		return all
	}
	single, before := len(c.Disks) == 1, files()
	if err := c.TryStartNodes(); err != nil {
		switch {
		case !namesFile(err.Error(), file):
			return "the start fails without naming the file: " + err.Error()
		case strings.Contains(file, "__cluster_metadata") && !maps.EqualFunc(before, files(), bytes.Equal):
			return "the failed start changed files: " + err.Error()
		}
		if step := consentStep.FindStringSubmatch(err.Error()); step != nil {
			c.Must(checkpoint.WriteFile(c.Disks[node], step[1], nil))
		} else { // restore the named file from a backup
			c.Must(checkpoint.WriteFile(c.Disks[node], file, brokertest.ReadDisk(c.T, f.disks[node], brokertest.DataDir)[file]))
		}
		c.StartNodes()
		if single && strings.Contains(err.Error(), "discard all metadata") {
			return ""
		}
	}
	time.Sleep(40 * time.Second) // for elections, the first scrub and repairs
	missing, extra := f.compare(c.facts())
	wrongRecord := slices.ContainsFunc(extra, func(fact string) bool { return strings.HasPrefix(fact, "record") })
	// Without its ledger, the node reports the accepted gap again.
	named := namesFile(c.Warnings(), file) || file == eventsLedger && namesFile(c.Warnings(), f.lostSegment)
	if single && !wrongRecord && named {
		return ""
	}
	if !single && missing == nil && extra == nil {
		if err := c.Lead(int32(node + 1)); err != nil {
			return "the node has not recovered: " + err.Error()
		}
		missing, extra = f.compare(c.facts())
	}
	if missing != nil || extra != nil {
		return fmt.Sprintf("unexpected %q, missing %q", extra, missing)
	}
	return ""
}

// namesFile reports whether one line of text holds both the file's name and its directory.
func namesFile(text, file string) bool {
	return slices.ContainsFunc(strings.Split(text, "\n"), func(line string) bool {
		return strings.Contains(line, path.Base(file)) && strings.Contains(line, path.Dir(file))
	})
}

func (f *damageFixture) compare(facts []string) (missing, extra []string) {
	counts := map[string]int{}
	for _, fact := range facts {
		counts[fact]++
		if counts[fact] > 1 || !slices.Contains(f.facts, fact) {
			extra = append(extra, fact)
		}
	}
	for _, fact := range f.facts {
		if counts[fact] == 0 {
			missing = append(missing, fact)
		}
	}
	return missing, extra
}

// damage applies the cell's damage to one file of its type. It returns "" if no file qualifies.
func (f *damageFixture) damage(t *testing.T, r *rand.Rand, cell damageCell, disk *vfs.Mem, node int) (file, how string) {
	contents := brokertest.ReadDisk(t, disk, brokertest.DataDir)
	files := filesByType(contents)[cell.fileType]
	for _, i := range r.Perm(len(files)) {
		file, content := files[i], bytes.Clone(contents[files[i]])
		at, last := r.IntN(max(len(content), 1)), -1
		for next := 0; strings.HasSuffix(file, ".log") && next < len(content); next += int(record.SizeOf(content[next:])) {
			last = next
		}
		switch {
		case cell.damage == "deleted":
			if err := disk.Remove(file); err != nil {
				t.Fatal(err)
			}
			return file, "deleted"
		case len(content) == 0:
		case cell.damage == "emptied":
			content = nil
		case cell.damage == "truncated":
			content = content[:at]
		case cell.damage == "renumbered":
			if last >= 0 {
				content[last+6] ^= 1
			}
		case cell.damage == "flipped":
			if last >= 0 && at >= last && at < last+8 {
				at += 8 // the last base offset has a cell of its own
			}
			content[at] ^= 1 << r.IntN(8)
			how = fmt.Sprintf("byte %d from %#x to %#x, ", at, contents[file][at], content[at])
		case file == f.lostSegment: // an older copy would only bring back records that were given up
		default:
			for _, age := range r.Perm(len(f.older)) {
				if old, err := checkpoint.ReadFile(f.older[age][node], file, 1<<20); err == nil && !bytes.Equal(old, contents[file]) {
					content = old
				}
			}
		}
		if !bytes.Equal(content, contents[file]) {
			if err := checkpoint.WriteFile(disk, file, content); err != nil {
				t.Fatal(err)
			}
			return file, fmt.Sprintf("%s (%s%d of %d bytes)", cell.damage, how, len(content), len(contents[file]))
		}
	}
	return "", ""
}

var offsetInName = regexp.MustCompile(`\d{20}(-\d{10})?`)

// filesByType groups whatever the brokers wrote, so that a new kind of file joins the matrix by
// itself. A type is a path with "newest" or "earlier" for the offset, as in "events-0:newest.log".
func filesByType(contents map[string][]byte) map[string][]string {
	types := map[string][]string{}
	for _, file := range slices.Backward(slices.Sorted(maps.Keys(contents))) {
		name := strings.ReplaceAll(strings.TrimPrefix(file, brokertest.DataDir+"/"), "/", ":")
		if strings.HasSuffix(name, ".deleted") || strings.HasPrefix(name, "last-0") || strings.Contains(name, "-stray:") {
			continue
		}
		fileType := offsetInName.ReplaceAllString(name, "newest")
		if types[fileType] != nil {
			fileType = offsetInName.ReplaceAllString(name, "earlier")
		}
		types[fileType] = append(types[fileType], file)
	}
	return types
}

// undetectable is a row of the table of undetectable cells in docs/reference/durability.md.
type undetectable struct {
	cells       *regexp.Regexp
	ran, needed bool
}

func undetectableCells(t *testing.T) (rows []*undetectable) {
	page, err := os.ReadFile("../../../docs/reference/durability.md")
	if err != nil {
		t.Fatal(err)
	}
	glob := strings.NewReplacer("*", "[^/]*", ".", `\.`, "{", "(", ",", "|", "}", ")")
	for _, row := range regexp.MustCompile("(?m)^\\| `([^`/]+(?:/[^`/]+){3})` \\|").FindAllStringSubmatch(string(page), -1) {
		rows = append(rows, &undetectable{cells: regexp.MustCompile("^" + glob.Replace(row[1]) + "$")})
	}
	return rows
}
