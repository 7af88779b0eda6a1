package controller

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sluice/protocol/ext/idepoch"
	"sluice/protocol/record"
	"sluice/storage/checkpoint"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

const (
	metadataDir  = "data/" + partitionDir
	firstSegment = "00000000000000000000.log"
)

// fourTopics is the directory of a stopped single node, optionally with a snapshot that holds the
// first two topics.
func fourTopics(t *testing.T, snapshot bool) (*vfs.Mem, []string) {
	t.Helper()
	fsys := vfs.NewMem()
	format(t, fsys)
	var all []string
	for run := range 2 {
		o := options(t, fsys)
		o.Random = seeded(uint64(run))
		c, stop := start(t, o)
		register(t, c, 1)
		for i := range 2 {
			if err := create(c, fmt.Sprint("t", 2*run+i), 1); err != nil {
				t.Fatal(err)
			}
		}
		stop()
		if all = topics(c.Image()); run == 0 && snapshot {
			id := c.core.EpochAt(c.Image().Offset() + 1)
			content, err := imageSnapshot(c.Image(), id.Epoch, 0, nil, 1_700_000_000_000, 0)
			if err != nil {
				t.Fatal(err)
			}
			write(t, fsys, snapshotName(id), string(content))
		}
	}
	return fsys, all
}

func contents(t *testing.T, fsys vfs.FS, dir string) map[string]string {
	t.Helper()
	entries, err := fsys.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for _, e := range entries {
		if e.IsDir() {
			continue
		}
		b, err := checkpoint.ReadFile(fsys, dir+"/"+e.Name(), 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		files[e.Name()] = string(b)
	}
	return files
}

func flipped(content string, at int) string {
	b := []byte(content)
	b[at] ^= 1 << (at % 8)
	return string(b)
}

// refuseAndConsent expects Open to name the file and change nothing. It then follows the advice,
// which it returns.
func refuseAndConsent(t *testing.T, o Options, file string) string {
	t.Helper()
	before := contents(t, o.FS, metadataDir)
	c, err := Open(o)
	if err == nil {
		t.Fatal("opened with the topics", topics(c.Image()), c.Close())
	}
	step := regexp.MustCompile(`create the empty file (\S+) and start again`).FindStringSubmatch(err.Error())
	if step == nil || !strings.Contains(err.Error(), file) {
		t.Fatalf("the error lacks %s or a next step: %v", file, err)
	}
	if !maps.Equal(before, contents(t, o.FS, metadataDir)) {
		t.Fatal("the refused start changed files")
	}
	if err := checkpoint.WriteFile(o.FS, step[1], nil); err != nil {
		t.Fatal(err)
	}
	return err.Error()
}

func topicsAfterOpen(t *testing.T, fsys vfs.FS) []string {
	t.Helper()
	c, err := Open(options(t, fsys))
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	return topics(c.Image())
}

func TestOpen_DamagedLog_StopsAndNamesTheNextStep(t *testing.T) {
	for _, variant := range []string{"plain", "snapshot", "earlier release"} {
		base, all := fourTopics(t, variant == "snapshot")
		if variant == "earlier release" {
			if err := base.Remove(metadataDir + "/" + committedFile); err != nil {
				t.Fatal(err)
			}
			if err := checkpoint.WriteCleanShutdown(base, "data", 1); err != nil {
				t.Fatal(err)
			}
		}
		good, lossless := contents(t, base, metadataDir)[firstSegment], 0
		for at := 0; at < len(good); at += 7 {
			for kind, content := range map[string]string{"flipped": flipped(good, at), "truncated": good[:at]} {
				t.Run(fmt.Sprint(variant, "/", kind, at), func(t *testing.T) {
					fsys := base.CrashClone(vfs.CrashConfig{ProcessOnly: true})
					write(t, fsys, firstSegment, content)
					before := contents(t, fsys, metadataDir)
					advice := refuseAndConsent(t, options(t, fsys), firstSegment)
					got, want := topicsAfterOpen(t, fsys), all
					if strings.Contains(advice, "discard all metadata") {
						want = all[:len(got)]
					} else {
						lossless++
					}
					if !slices.Equal(got, want) || !slices.Equal(topicsAfterOpen(t, fsys), want) {
						t.Errorf("topics %v, want %v, after: %s", got, want, advice)
					}
					if !maps.Equal(before, contents(t, fsys, metadataDir+"/originals.1")) {
						t.Error("the originals were not kept")
					}
					if _, err := fsys.Stat(metadataDir + "/" + consentFile); err == nil {
						t.Error("the consent outlasts the start")
					}
				})
			}
		}
		if (lossless > 0) != (variant == "snapshot") {
			t.Errorf("%s: %d salvages without loss", variant, lossless)
		}
	}
}

func TestOpen_TornTail_IsTruncated(t *testing.T) {
	base, all := fourTopics(t, false)
	good := contents(t, base, metadataDir)[firstSegment]
	for _, tail := range []string{good[:30], good[:70], strings.Repeat("\x00", 2000), strings.Repeat("\xa5", 300)} {
		fsys := base.CrashClone(vfs.CrashConfig{ProcessOnly: true})
		write(t, fsys, firstSegment, good+tail)
		if got := topicsAfterOpen(t, fsys); !slices.Equal(got, all) {
			t.Errorf("topics %v, want %v", got, all)
		}
	}
}

// A snapshot and the log before it are redundant, so damage to one of them loses nothing, even if
// the power fails during the salvage.
func TestSalvage_CrashAnywhere_LosesNothing(t *testing.T) {
	base, all := fourTopics(t, true)
	for name, good := range contents(t, base, metadataDir) {
		if name != firstSegment && !strings.HasSuffix(name, checkpointSuffix) {
			continue
		}
		r := rand.New(rand.NewPCG(1, 2))
		fsys := base.CrashClone(vfs.CrashConfig{ProcessOnly: true})
		write(t, fsys, name, flipped(good, 70))
		refuseAndConsent(t, options(t, fsys), name)
		crashes := []*vfs.Mem{fsys}
		topicsAfterOpen(t, errorfs.Wrap(fsys, func(op errorfs.Op, _ string, _ int) error {
			if op.Mutates() {
				crashes = append(crashes, fsys.CrashClone(vfs.CrashConfig{Rand: r}))
			}
			return nil
		}))
		for i, crashed := range crashes {
			if got := topicsAfterOpen(t, crashed); !slices.Equal(got, all) {
				t.Fatalf("%s, crash %d: topics %v, want %v", name, i, got, all)
			}
		}
	}
}

func TestSalvage_OnTheOnlyVoterSkipsIDsOnce(t *testing.T) {
	fsys, _ := fourTopics(t, false)
	good := contents(t, fsys, metadataDir)[firstSegment]
	write(t, fsys, firstSegment, flipped(good, len(good)/2))
	refuseAndConsent(t, options(t, fsys), firstSegment)
	topicsAfterOpen(t, fsys) // a start that ends before the activation
	for run := range 2 {
		o := options(t, fsys)
		o.Random = seeded(uint64(10 + run))
		c, stop := start(t, o)
		register(t, c, 1)
		stop()
		if got := idepoch.Of(c.Image().NextProducerID()); got != 1 {
			t.Errorf("run %d is in ID epoch %d", run, got)
		}
	}
}

// No checksum covers a batch's epoch. A recovery would take an intact copy for that of another quorum.
func TestReadHistory_ADamagedEpochContradictsNoCopy(t *testing.T) {
	base, _ := fourTopics(t, false)
	intact, err := ReadHistory(base, "data")
	if err != nil {
		t.Fatal(err)
	}
	good := contents(t, base, metadataDir)[firstSegment]
	const lastByteOfEpoch = 15
	for at := 0; at < len(good); at += int(record.SizeOf([]byte(good[at:]))) {
		content := []byte(good)
		content[at+lastByteOfEpoch] ^= 0x55
		fsys := base.CrashClone(vfs.CrashConfig{ProcessOnly: true})
		write(t, fsys, firstSegment, string(content))
		if got, err := ReadHistory(fsys, "data"); err != nil || got.Contradicts(intact) {
			t.Errorf("the batch at byte %d: %+v beside %+v: %v", at, got, intact, err)
		}
	}
}
