package datadir

import (
	"fmt"
	"path"
	"slices"
	"syscall"
	"testing"

	"sluice/protocol/uuid"
	"sluice/storage/checkpoint"
	"sluice/storage/logdir"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

func TestPresence(t *testing.T) {
	const meta, partition, metadataLog = "/b/meta.properties", "/b/t-0", "/a/__cluster_metadata-0"
	for name, test := range map[string]struct {
		removed     []string
		written     string // the new content of meta
		unreadable  string // the path whose every operation fails with EMFILE
		wantOffline string
		wantFatal   bool
	}{
		"nothing has changed":                  {},
		"a log directory is emptied":           {removed: []string{meta, partition}, wantOffline: "/b"},
		"its files are deleted":                {removed: []string{meta, partition + "/partition.metadata"}, wantOffline: "/b"},
		"it is gone":                           {removed: []string{"/b"}, wantOffline: "/b"},
		"it is formatted again":                {removed: []string{partition}, written: "version=1\ncluster.id=c\nnode.id=1\ndirectory.id=" + uuid.UUID{9, 9}.String(), wantOffline: "/b"},
		"the metadata directory is emptied":    {removed: []string{"/a/meta.properties", metadataLog}, wantOffline: "/a", wantFatal: true},
		"only meta.properties is gone":         {removed: []string{meta, "/a/meta.properties"}},
		"an editor is writing meta.properties": {written: "version=1\n"},
		"a partition is being deleted":         {removed: []string{partition}},
		"no descriptor for meta.properties":    {removed: []string{partition}, unreadable: meta},
		"no descriptor for a partition":        {removed: []string{meta}, unreadable: partition},
	} {
		t.Run(name, func(t *testing.T) {
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			disk := errorfs.Wrap(vfs.NewMem(), nil)
			dirs, err := logdir.OpenAll(disk, []string{"/a", "/b"}, logdir.Options{ClusterID: "c", NodeID: 1, Create: true})
			must(err)
			_, err = dirs[1].CreatePartition(logdir.TopicPartition{Topic: "t"}, uuid.UUID{1})
			must(err)
			must(disk.MkdirAll(metadataLog, 0o755))
			must(checkpoint.WriteFile(disk, path.Join(metadataLog, "quorum-state"), nil))

			for _, name := range test.removed {
				must(disk.RemoveAll(name))
			}
			if test.written != "" {
				must(checkpoint.WriteFile(disk, meta, []byte(test.written)))
			}
			disk.SetInject(errorfs.FailWhen(func(_ errorfs.Op, name string) bool { return name == test.unreadable }, syscall.EMFILE))
			fatal := Presence{FS: disk, Dirs: dirs, MetadataDir: "/a", MetadataID: dirs[0].ID()}.Check()
			offline := pathsOf(slices.DeleteFunc(dirs, func(d *logdir.Dir) bool { return d.Failure() == nil }))
			if fmt.Sprint(offline) != "["+test.wantOffline+"]" || (fatal != nil) != test.wantFatal {
				t.Errorf("offline: %v; fatal: %v", offline, fatal)
			}
		})
	}
}
