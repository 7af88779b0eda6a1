package durability

import (
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// An image is a real file system in a file, whose power a test can cut.
type image struct {
	t         *testing.T
	file, dir string
}

const (
	imageBytes = 400 << 20 // XFS needs 300 MiB

	// ext4 and XFS share this ioctl. With that flag, they drop all that is not on the device yet.
	ioctlShutdown, withoutFlush = 0x8004587D, 2
)

// newImage formats and mounts an image of the type ext4 or xfs.
func newImage(t *testing.T, fsType string) *image {
	t.Helper()
	base := t.TempDir()
	m := &image{t, filepath.Join(base, "image"), filepath.Join(base, "mounted")}
	m.must(os.WriteFile(m.file, nil, 0o600), os.Truncate(m.file, imageBytes), os.Mkdir(m.dir, 0o755))
	m.run("mkfs."+fsType, "-q", m.file)
	m.run("mount", "-o", "loop", m.file, m.dir)
	t.Cleanup(func() { m.run("umount", "--lazy", m.dir) })
	return m
}

func (m *image) must(errs ...error) {
	m.t.Helper()
	if err := errors.Join(errs...); err != nil {
		m.t.Fatal(err)
	}
}

func (m *image) run(program string, args ...string) {
	m.t.Helper()
	if out, err := exec.Command(program, args...).CombinedOutput(); err != nil {
		m.t.Fatalf("%s %q: %v\n%s", program, args, err, out)
	}
}

// on calls a function with the descriptor of a file or directory.
func (m *image) on(name string, call func(fd int) error) {
	m.t.Helper()
	f, err := os.Open(name)
	m.must(err)
	m.must(call(int(f.Fd())), f.Close())
}

// sync makes all that has been written durable.
func (m *image) sync() { m.on(m.dir, unix.Syncfs) }

// cut writes back some files as the kernel might have, perhaps commits the journal, and discards the
// rest. The processes that use the image must be paused, and must be killed before remount.
func (m *image) cut(random *rand.Rand) {
	m.t.Helper()
	share := []float64{0, 0.3, 0.7}[random.IntN(3)]
	m.must(filepath.WalkDir(m.dir, func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() && random.Float64() < share {
			m.on(name, unix.Fdatasync)
		}
		return err
	}))
	if random.IntN(2) == 0 { // as the fsync of another program does
		other := filepath.Join(m.dir, "other")
		m.must(os.WriteFile(other, []byte("x"), 0o600))
		m.on(other, unix.Fsync)
	}
	m.on(m.dir, func(fd int) error { return unix.IoctlSetPointerInt(fd, ioctlShutdown, withoutFlush) })
}

// remount replays the journal, as the next boot does.
func (m *image) remount() {
	m.t.Helper()
	m.run("umount", m.dir)
	m.run("mount", "-o", "loop", m.file, m.dir)
}
