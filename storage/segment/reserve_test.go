package segment

import (
	"errors"
	"testing"

	"sluice/storage/vfs"
)

func TestReleaseReserved_KeepsTheTimeOfTheLastWrite(t *testing.T) {
	disk, nowMs := vfs.NewMem(), int64(1)
	disk.SetClock(func() int64 { return nowMs })
	s := New(Options{FS: disk, Dir: "/", Handles: NewHandles(8)})
	defer s.Close()
	err := s.Create()
	nowMs, s.reservation.held = 2, true
	err = errors.Join(err, s.ReleaseReserved())
	if atMs, statErr := s.Modified(); atMs != 1 || errors.Join(err, statErr) != nil {
		t.Errorf("modified at %d: %v", atMs, errors.Join(err, statErr))
	}
}
