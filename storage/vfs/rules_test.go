package vfs

import (
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"testing"
)

func createIn(t *testing.T, m *Mem, name string, size int) File {
	t.Helper()
	f, err := m.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt(make([]byte, size), 0); err != nil {
		t.Fatal(err)
	}
	return f
}

func TestRules_FoldCase(t *testing.T) {
	m := NewMem()
	m.SetRules(Rules{FoldCase: true})
	if err := errors.Join(m.MkdirAll("/d/orders-0", 0o755), m.MkdirAll("/D/Orders-0", 0o755)); err != nil {
		t.Fatal(err)
	}
	createIn(t, m, "/d/ORDERS-0/log", 3).Close()
	for _, m := range []*Mem{m, m.CrashClone(CrashConfig{ProcessOnly: true})} {
		if entries, err := m.ReadDir("/d"); err != nil || len(entries) != 1 || entries[0].Name() != "orders-0" {
			t.Errorf("listed %v, %v; want the first spelling only", entries, err)
		}
		if info, err := m.Stat("/d/Orders-0/LOG"); err != nil || info.Size() != 3 {
			t.Errorf("stat in another case: %v, %v", info, err)
		}
		if _, err := m.OpenFile("/d/orders-0/Log", os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o644); !errors.Is(err, fs.ErrExist) {
			t.Errorf("exclusive creation in another case: %v", err)
		}
	}
}

func TestRules_FoldCase_CrashKeepsOneSpelling(t *testing.T) {
	m := NewMem()
	m.SetRules(Rules{FoldCase: true})
	createIn(t, m, "/a", 1).Close()
	if err := errors.Join(m.SyncDir("/"), m.Remove("/a")); err != nil {
		t.Fatal(err)
	}
	createIn(t, m, "/A", 1).Close()
	for seed := range uint64(100) {
		entries, err := m.CrashClone(CrashConfig{Rand: rand.New(rand.NewPCG(seed, 0))}).ReadDir("/")
		if err != nil || len(entries) > 1 {
			t.Fatalf("seed %d: %v, %v", seed, entries, err)
		}
	}
}

func TestRules_WindowsSharing(t *testing.T) {
	for name, op := range map[string]func(*Mem) error{
		"remove":           func(m *Mem) error { return m.Remove("/d/open") },
		"remove all":       func(m *Mem) error { return m.RemoveAll("/d") },
		"rename":           func(m *Mem) error { return m.Rename("/d/open", "/d/new") },
		"replace":          func(m *Mem) error { return m.Rename("/other", "/d/open") },
		"rename directory": func(m *Mem) error { return m.Rename("/d", "/e") },
	} {
		t.Run(name, func(t *testing.T) {
			m := NewMem()
			m.SetRules(Rules{WindowsSharing: true})
			if err := m.MkdirAll("/d", 0o755); err != nil {
				t.Fatal(err)
			}
			createIn(t, m, "/other", 1).Close()
			f := createIn(t, m, "/d/open", 1)
			if err := op(m); !errors.Is(err, ErrInUse) || !Passing(err) {
				t.Fatalf("while the file is open: %v", err)
			}
			if err := op(m.CrashClone(CrashConfig{ProcessOnly: true})); err != nil {
				t.Errorf("after a crash: %v", err)
			}
			f.Close()
			if err := op(m); err != nil {
				t.Errorf("after it is closed: %v", err)
			}
			if RenamesOpenFiles(WithReserve(m, 0)) {
				t.Error("RenamesOpenFiles does not see the rules through a wrapper")
			}
		})
	}
}

func TestSetFreeBytes(t *testing.T) {
	original := NewMem()
	createIn(t, original, "/old", 2*pageBytes).Close()
	if err := original.SyncDir("/"); err != nil {
		t.Fatal(err)
	}
	original.SetFreeBytes(0)
	for _, m := range []*Mem{original.CrashClone(CrashConfig{ProcessOnly: true}), original} {
		f := createIn(t, m, "/new", 0)
		if _, err := f.WriteAt([]byte{1}, 0); !OutOfSpace(err) {
			t.Errorf("write to a full disk: %v", err)
		}
		if err := m.Remove("/old"); err != nil {
			t.Fatal(err)
		}
		if _, free, _ := m.Usage("/"); free != 2*pageBytes {
			t.Errorf("%d bytes are free after the removal", free)
		}
		m.SetFreeBytes(-1)
		if _, err := f.WriteAt(make([]byte, 3*pageBytes), 0); err != nil {
			t.Errorf("write without a limit: %v", err)
		}
	}
	if _, err := original.CrashClone(CrashConfig{}).Stat("/old"); err != nil {
		t.Errorf("a power failure must undo the unsynced removal: %v", err)
	}
}
