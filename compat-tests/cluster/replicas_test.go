package cluster

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"sluice/compat-tests/sluicetest"
)

// compareReplicas looks into the directories of all nodes, which have stopped with all replicas in sync:
// all replicas of a partition are the same bytes, wherever each has begun its segments.
func (n *trial) compareReplicas(t *testing.T) {
	t.Helper()
	for partition := range n.width {
		folder := fmt.Sprintf("%s-%d", n.topic, partition)
		var first []byte
		var of string
		replicas := 0
		for _, p := range n.Nodes {
			log, err := wholeLog(filepath.Join(p.DataDir, folder))
			if os.IsNotExist(err) {
				continue // not a replica of this one
			}
			if err != nil {
				t.Fatal(err)
			}
			if replicas++; replicas == 1 {
				first, of = log, p.Address
				continue
			}
			if at := differ(first, log); at >= 0 {
				t.Errorf("%s: %d bytes at %s, %d at %s; they differ from byte %d on", folder, len(first), of, len(log), p.Address, at)
			}
		}
		if replicas != 3 || len(first) == 0 {
			t.Errorf("%s: %d replicas, %d bytes", folder, replicas, len(first))
		}
	}
}

// verifyFiles runs `sluice dump --verify` on the directories of all nodes, which have stopped.
func (n *trial) verifyFiles(t *testing.T) {
	t.Helper()
	for _, p := range n.Nodes {
		if out, code := sluicetest.Run(t, nil, "dump", "--verify", p.DataDir); code != 0 {
			t.Errorf("%s: dump --verify: exit code %d\n%s", p.Address, code, out)
		}
	}
}

// wholeLog is all segments of a partition, one after the other.
func wholeLog(folder string) ([]byte, error) {
	if _, err := os.Stat(folder); err != nil {
		return nil, err
	}
	names, err := filepath.Glob(filepath.Join(folder, "*.log"))
	if err != nil {
		return nil, err
	}
	slices.Sort(names)
	var whole bytes.Buffer
	for _, name := range names {
		content, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		whole.Write(content)
	}
	return whole.Bytes(), nil
}

// differ is the first place where two logs differ, -1 when they do not.
func differ(a, b []byte) int {
	if bytes.Equal(a, b) { // much faster than the loop, which matters for gigabytes
		return -1
	}
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			return i
		}
	}
	return min(len(a), len(b))
}
