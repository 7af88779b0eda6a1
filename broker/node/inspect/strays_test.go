package inspect

import (
	"errors"
	"fmt"
	"path"
	"testing"

	"sluice/replication/replica"
	"sluice/storage/checkpoint"
	"sluice/storage/vfs"
)

func TestStrays_AreOnlyRecordsThatStayForEver(t *testing.T) {
	disk := vfs.NewMem()
	for name, bytes := range map[string]int{
		"/a/gone-0.1f-stray/0.log":          1,
		"/a/gone-0.1f-stray/7.log":          2,
		"/b/moved-3.2e-stray/0.log":         4,
		"/a/empty-0.3d-stray/0.log":         0,
		"/a/empty-0.3d-stray/0.index":       100,
		"/a/live-0/0.log":                   100,
		"/a/live-0.truncated17-stray/0.log": 100,
		"/a/deleted-0.4c-delete/0.log":      100,
		"/failed/gone-1.5b-stray/0.log":     100,

		"/a/__sluice_snapshots-0.store-stray/saved/1/live-0/0.log": 100,
	} {
		if err := errors.Join(disk.MkdirAll(path.Dir(name), 0o700), checkpoint.WriteFile(disk, name, make([]byte, bytes))); err != nil {
			t.Fatal(err)
		}
	}
	got := Strays(disk, []replica.DirectoryState{{Path: "/a"}, {Path: "/b"}, {Path: "/failed", Offline: errors.New("I/O error")}})
	if want := "{{2 [/a/gone-0.1f-stray /b/moved-3.2e-stray]} 7}"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}
