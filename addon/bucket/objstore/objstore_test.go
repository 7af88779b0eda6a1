package objstore

import (
	"errors"
	"io"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sluice/storage/vfs"
)

func TestStores(t *testing.T) {
	for name, store := range map[string]Store{
		"memory": NewDirectory(vfs.NewMem(), "/tier", "p-"),
		"disk":   NewDirectory(vfs.OS(), filepath.ToSlash(t.TempDir())+"/new", ""),
		"s3":     newFake(t).open("", nil),
	} {
		t.Run(name, func(t *testing.T) {
			if found, err := Probe(t.Context(), store); err != nil || found != (Capabilities{ConditionalWrites: Honoured}) {
				t.Errorf("Probe: %+v, %v", found, err)
			}
			testStore(t, store)
			expectOneCreator(t, store)
		})
	}
}

func testStore(t *testing.T, s Store) {
	ctx, long := t.Context(), strings.Repeat("t", 272)+"/0/x"
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	expect := func(prefix string, want map[string]int64) {
		t.Helper()
		got := map[string]int64{}
		for o, err := range s.List(ctx, prefix) {
			must(err)
			got[o.Key] = o.Bytes
		}
		if !maps.Equal(got, want) {
			t.Fatalf("List(%.10q) = %v, want %v", prefix, got, want)
		}
	}
	expect("", nil)
	must(PutBytes(ctx, s, "a/0/x", []byte("old")))
	must(PutBytes(ctx, s, "a/0/x", []byte("0123456789")))
	must(PutBytes(ctx, s, long, []byte("1")))
	must(PutBytes(ctx, s, "ab", nil))
	must(s.Create(ctx, "owner", []byte("me")))
	if err := s.Create(ctx, "owner", []byte("other")); !errors.Is(err, ErrExists) {
		t.Errorf("second Create: %v", err)
	}
	all := map[string]int64{"a/0/x": 10, long: 1, "ab": 0, "owner": 2}
	expect("", all)
	expect("a/", map[string]int64{"a/0/x": 10})
	expect("a/0/x", map[string]int64{"a/0/x": 10})
	expect(long[:273], map[string]int64{long: 1})
	for _, prefix := range []string{"absent/", "owner/", "owner/x/", "a/0/../", "a//"} {
		expect(prefix, nil)
	}
	expect(long[:260], map[string]int64{long: 1})
	for want, at := range map[string][2]int64{"0123456789": {0, ToEnd}, "0": {0, 1}, "234": {2, 3}, "789": {7, ToEnd}, "89": {8, 5}, "": {10, 1}} {
		r, err := s.Get(ctx, "a/0/x", at[0], at[1])
		must(err)
		got, err := io.ReadAll(r)
		must(errors.Join(err, r.Close()))
		if string(got) != want {
			t.Errorf("Get%v = %q, want %q", at, got, want)
		}
	}
	if _, err := ReadAll(ctx, s, "a/0/x", 9); !errors.Is(err, ErrTooLarge) {
		t.Errorf("ReadAll beyond its limit: %v", err)
	}
	for _, key := range append(slices.Sorted(maps.Keys(all)), "never/there") {
		must(s.Delete(ctx, key))
		if _, err := ReadAll(ctx, s, key, 100); !errors.Is(err, ErrNotFound) {
			t.Errorf("Get after Delete: %v", err)
		}
	}
	expect("", nil)
}

func TestS3_RefusalIsNotAMissingObject(t *testing.T) {
	_, err := ReadAll(t.Context(), newFake(t).open("", env{"AWS_ACCESS_KEY_ID": "wrong", "AWS_SECRET_ACCESS_KEY": "secret"}), "x", 1)
	if err == nil || errors.Is(err, ErrNotFound) || !strings.Contains(err.Error(), "InvalidAccessKeyId") {
		t.Fatal(err)
	}
}

func TestDirectory_RefusesKeysOutsideItsRoot(t *testing.T) {
	s := NewDirectory(vfs.NewMem(), "/tier", "")
	for _, key := range []string{"../x", "/x", "a/../../x", `..\x`, "", "a+part"} {
		if PutBytes(t.Context(), s, key, nil) == nil || s.Delete(t.Context(), key) == nil {
			t.Errorf("%q was accepted", key)
		}
	}
}

// readDirs records the directories that are read.
type readDirs struct {
	vfs.FS
	names []string
}

func (r *readDirs) ReadDir(name string) ([]fs.DirEntry, error) {
	r.names = append(r.names, name)
	return r.FS.ReadDir(name)
}

func TestDirectory_ListsOnlyTheDirectoryOfThePrefix(t *testing.T) {
	disk := &readDirs{FS: vfs.NewMem()}
	s := NewDirectory(disk, "/tier", "")
	if err := PutBytes(t.Context(), s, "topic/0/segment", nil); err != nil {
		t.Fatal(err)
	}
	for _, prefix := range []string{"topic/0/seg", "absent/"} {
		for _, err := range s.List(t.Context(), prefix) {
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	if want := []string{"/tier/topic/0", "/tier/absent"}; !slices.Equal(disk.names, want) {
		t.Errorf("read %v, want %v", disk.names, want)
	}
}
