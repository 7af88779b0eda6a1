package datadir

import (
	"os"
	"path"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"sluice/broker/service"
	"sluice/storage/vfs"
)

const testReserveBytes = 1 << 20

func isOffsets(topic string) bool { return topic == "__consumer_offsets" }

func fullDisk(t *testing.T) (*Disk, *vfs.Mem) {
	mem := vfs.NewMem()
	mem.SetFreeBytes(reserveShare * testReserveBytes)
	if err := mem.MkdirAll("/data", 0o755); err != nil {
		t.Fatal(err)
	}
	d := NewDisk(mem, isOffsets)
	d.Hold([]string{"/data"})
	mem.SetFreeBytes(0)
	return d, mem
}

// fill writes to a file until it fails, and returns the size.
func fill(t *testing.T, d *Disk, name string) (size int64) {
	if err := d.MkdirAll(path.Dir(name), 0o755); err != nil {
		t.Fatal(err)
	}
	f, err := d.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for page := make([]byte, 4096); ; size += int64(len(page)) {
		if _, err := f.WriteAt(page, size); err != nil {
			return size
		}
	}
}

func TestDisk_SharesOfTheReserve(t *testing.T) {
	for name, want := range map[string]int64{
		"orders-0/00000000000000000000.log":                     0,
		"orders-0/00000000000000000000.log.cleaned":             0,
		"__consumer_offsets-0.1-stray/00000000000000000000.log": 0,
		"__consumer_offsets-0/00000000000000000000.log":         testReserveBytes / 2,
		"orders-0/00000000000000000000.index":                   testReserveBytes * 3 / 4,
		"__cluster_metadata-0/00000000000000000000.log":         testReserveBytes,
		"log-start-offset-checkpoint.tmp":                       testReserveBytes,
		"../elsewhere/file":                                     0,
	} {
		d, _ := fullDisk(t)
		if got := fill(t, d, path.Join("/data", name)); got != want {
			t.Errorf("%s got %d bytes of the reserve, want %d", name, got, want)
		}
	}
}

func TestDisk_RefillsBeforeItReportsFreeSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, mem := fullDisk(t)
		go service.Run(t.Context(), zap.NewNop(), service.Service{Step: d.Step})
		synctest.Wait()
		fill(t, d, "/data/checkpoint")
		mem.SetFreeBytes(3 * testReserveBytes)
		for _, when := range []string{"before", "after"} {
			if _, free, _ := d.Usage("/data"); free != 2*testReserveBytes {
				t.Errorf("%d bytes are free %s the refill", free, when)
			}
			time.Sleep(2 * refillInterval)
		}
		if _, free, _ := mem.Usage("/data"); free != 2*testReserveBytes {
			t.Errorf("the reserve left %d bytes", free)
		}
	})
}

func TestDisk_KeepsSendfile(t *testing.T) {
	dir := filepath.ToSlash(t.TempDir())
	d := NewDisk(vfs.OS(), isOffsets)
	d.Hold([]string{dir})
	if info, err := d.Stat(dir + "/" + ReserveFile); err != nil || info.Size() == 0 {
		t.Fatalf("no reserve: %v", err)
	}
	for _, partition := range []string{"/orders-0", "/__consumer_offsets-0"} {
		if err := d.MkdirAll(dir+partition, 0o755); err != nil {
			t.Fatal(err)
		}
		f, err := d.OpenFile(dir+partition+"/00000000000000000000.log", os.O_RDWR|os.O_CREATE, 0o644)
		if err != nil {
			t.Fatal(err)
		}
		if _, ok := f.(syscall.Conn); !ok {
			t.Errorf("the log of %s is a %T", partition, f)
		}
		f.Close()
	}
}
