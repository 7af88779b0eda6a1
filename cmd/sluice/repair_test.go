package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"sluice/cmd/sluice/internal/cli/local"
	"sluice/cmd/sluice/internal/command/dump"
	"sluice/cmd/sluice/internal/command/repair"
	"sluice/protocol/record"
	"sluice/storage/partlog"
	"sluice/storage/vfs"
)

// damagedNode creates data/node2 with one partition: a transaction whose commit marker is damaged.
func damagedNode(t *testing.T, partition string) (data, file string) {
	data = t.TempDir()
	log, err := partlog.Open(partlog.Options{FS: vfs.OS(), Dir: filepath.ToSlash(filepath.Join(data, "node2", partition))})
	b, buildErr := record.NewBuilder(record.BuilderOptions{ProducerID: 7, Transactional: true}).Add(record.Record{}).Build()
	marker, markerErr := record.EndTxnBatch(7, 0, record.EndTxnMarker{Commit: true}, 0)
	if err := errors.Join(err, buildErr, markerErr); err != nil {
		t.Fatal(err)
	}
	marker.SetBaseOffset(1)
	marker.SetLeaderEpoch(0)
	b = append(b, marker...)
	_, err = log.AppendReplicated(b, 0, 0)
	b[len(b)-1] ^= 1
	file = filepath.FromSlash(log.Extent(0).Segment.LogPath())
	err = errors.Join(err, log.Close(), os.WriteFile(file, b, 0o644))
	for name, content := range map[string]string{
		"meta.properties":                  "version=1\nnode.id=2\ncluster.id=Yk3SZXvOQ8yQr3qcrDKWPA\n",
		"recovery-point-offset-checkpoint": "0\n1\nt 0 2\n",
		partition + "/partition.metadata":  "version: 0\ntopic_id: Yk3SZXvOQ8yQr3qcrDKWPA",
	} {
		err = errors.Join(err, os.WriteFile(filepath.Join(data, "node2", name), []byte(content), 0o644))
	}
	if err != nil {
		t.Fatal(err)
	}
	return data, file
}

func wantOffline(t *testing.T, cmd *cobra.Command, succeeds bool, text string, args ...string) {
	t.Helper()
	var out bytes.Buffer
	cmd.SilenceErrors, cmd.SilenceUsage = true, true
	cmd.SetOut(&out)
	cmd.SetArgs(args)
	if err := cmd.Execute(); (err == nil) != succeeds || !strings.Contains(fmt.Sprint(&out, err), text) {
		t.Fatalf("%s %v: %v, want %q in:\n%s", cmd.Name(), args, err, text, &out)
	}
}

func TestVerify_NodeDirectories(t *testing.T) {
	data, file := damagedNode(t, "t-0")
	wantOffline(t, dump.NewCommand(), false, file, "--verify", data)
	wantOffline(t, dump.NewCommand(), false, `"places": [`, "--verify", "-o", "json", data)
	wantOffline(t, dump.NewCommand(), false, "needs --verify", "-o", "json", file)
	if err := os.Link(filepath.Join(data, "node2", "meta.properties"), filepath.Join(data, "meta.properties")); err != nil {
		t.Fatal(err)
	}
	wantOffline(t, dump.NewCommand(), false, file, "--verify", data)
}

func TestRepair(t *testing.T) {
	data, file := damagedNode(t, "t-0")
	wantOffline(t, repair.NewCommand(), false, "--undecided=drop", "--apply", data)
	wantOffline(t, repair.NewCommand(), false, "must be drop or keep", "--apply", "--undecided=x", data)
	wantOffline(t, repair.NewCommand(), false, "offsets 1 to 1 are unreadable in this replica", "--undecided=keep", data)
	wantOffline(t, repair.NewCommand(), false, "\"undecidedTransactions\": true,\n    \"repaired\": false", "-o", "json", data)
	wantOffline(t, repair.NewCommand(), false, "neither a log directory", t.TempDir())

	lock, err := vfs.OS().Lock(filepath.ToSlash(filepath.Join(data, "node2", ".lock")))
	if err != nil {
		t.Fatal(err)
	}
	wantOffline(t, repair.NewCommand(), false, "stop the broker", "--apply", "--undecided=keep", filepath.Dir(file))
	if err := lock.Close(); err != nil {
		t.Fatal(err)
	}
	wantOffline(t, repair.NewCommand(), true, "repaired", "--apply", "--undecided=keep", filepath.Dir(file))
	wantOffline(t, repair.NewCommand(), true, "1 of 1 logs were intact", data)
	wantOffline(t, dump.NewCommand(), true, "1 records, 0 faults", "--verify", data)
}

func TestRepair_LeavesTheMetadataLog(t *testing.T) {
	data, _ := damagedNode(t, local.MetadataTopic+"-0")
	wantOffline(t, repair.NewCommand(), false, "allows no gaps", "--apply", "--undecided=drop", data)
}
