package vfs

import (
	"os"
	"path/filepath"
	"testing"
)

func TestCopyFile_CopiesAreIndependent(t *testing.T) {
	for dir, fsys := range map[string]FS{"": NewEphemeral(), filepath.ToSlash(t.TempDir()): OS()} {
		a, _ := fsys.OpenFile(dir+"/a", os.O_RDWR|os.O_CREATE, 0o644)
		defer a.Close()
		a.WriteAt([]byte("--"), 0)
		if n, err := CopyFile(fsys, dir+"/a", dir+"/b"); n != 2 || err != nil {
			t.Fatal(n, err)
		}
		b, _ := fsys.OpenFile(dir+"/b", os.O_RDWR, 0)
		defer b.Close()
		a.WriteAt([]byte("a"), 0)
		b.WriteAt([]byte("b"), 1)
		got := make([]byte, 4)
		a.ReadAt(got[:2], 0)
		b.ReadAt(got[2:], 0)
		if string(got) != "a--b" {
			t.Errorf("%T: %q", fsys, got)
		}
	}
}
