package imageenv

// The choice of the log directory, so that the data is in the volume that the user has mounted.

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strings"
)

// findLogDir returns the log directory of the image whose volume is mounted. Data in the default
// directory takes precedence, so that adding a mount never hides it.
func (t *translation) findLogDir() (string, error) {
	// With a file at its path, Apache's image has Kafka's default directory.
	asApache := t.ConfigFile == apacheConfigFile
	if asApache && t.hasData(kafkaDefaultLogDir) {
		return kafkaDefaultLogDir, nil
	}
	mounts := t.readMounts()
	if t.hasData(defaultLogDir) {
		if mounts.coverParentVolume() {
			t.warnf("the data is in %s, which is not a part of the volume at %s: to keep it for the next container, "+
				"stop this one and move the files to %s", defaultLogDir, parentVolume, parentLogDir)
		}
		return defaultLogDir, nil
	}
	for _, volume := range volumes {
		dir := strings.NewReplacer("{node}", t.get("node.id"), "{host}", t.vars["HOSTNAME"]).Replace(volume.logDir)
		switch {
		case t.hasData(dir):
			return dir, nil
		case mounts[volume.mount] == nil:
		case strings.Contains(volume.logDir, "{host}"):
			return t.inheritedLogDir(strings.Replace(volume.logDir, "{host}", "*", 1), dir)
		default:
			return dir, nil
		}
	}
	switch {
	case t.hasData(parentLogDir):
		return parentLogDir, nil
	case asApache && mounts["/tmp"].lasts():
		return kafkaDefaultLogDir, nil
	case mounts.coverParentVolume():
		return parentLogDir, nil
	}
	return defaultLogDir, nil
}

func (t *translation) hasData(dir string) bool { return t.exists(dir + "/meta.properties") }

// inheritedLogDir returns the directory that an earlier container of this node has left, or else fresh.
// Each container has another host name, so a directory that is named for it would always be empty.
func (t *translation) inheritedLogDir(pattern, fresh string) (string, error) {
	files, _ := fs.Glob(t.container.FS, pattern[1:]+"/meta.properties") // the pattern is valid
	var left []string
	for _, file := range files {
		dir := "/" + path.Dir(file)
		meta, err := t.readProperties("/" + file)
		switch {
		case err != nil:
			t.warnf("cannot tell whether %s has this node's data: %v", dir, err)
		case meta["node.id"] != t.get("node.id"):
		case t.container.InUse(dir):
			t.warnf("a running broker with this node's ID has %s, so this container does not use it", dir)
		default:
			left = append(left, dir)
		}
	}
	switch len(left) {
	case 0:
		return fresh, nil
	case 1:
		return left[0], nil
	}
	return "", fmt.Errorf("the volume has several directories of node %s (%s): name one with KAFKA_LOG_DIRS, or remove the others",
		t.get("node.id"), strings.Join(left, ", "))
}

// A mount is a line of /proc/self/mountinfo.
type mount struct {
	root  string // the mounted directory, within its file system
	tmpfs bool
}

// mountTable has the topmost mount at each path.
type mountTable map[string]*mount

func (t *translation) readMounts() mountTable {
	mounts := mountTable{}
	table, _ := t.readText("/proc/self/mountinfo") // without /proc, only existing data is found
	for line := range strings.Lines(table) {
		if fields := strings.Fields(line); len(fields) > 4 {
			mounts[fields[4]] = &mount{root: fields[3], tmpfs: strings.Contains(line, " - tmpfs ")}
		}
	}
	return mounts
}

// lasts reports whether m exists and outlives the container. A tmpfs or an emptyDir, as is usual
// with a read-only root, must not attract the data. A directory within a tmpfs is the host's.
func (m *mount) lasts() bool {
	return m != nil && (!m.tmpfs || m.root != "/") && !strings.Contains(m.root, "kubernetes.io~empty-dir")
}

// Docker and Podman keep a volume in a directory with its name, and give an anonymous one a random name.
var (
	engineVolume    = regexp.MustCompile(`/volumes/[^/]+/_data$`)
	anonymousVolume = regexp.MustCompile(`/volumes/[0-9a-f]{64}/_data$`)
)

// coverParentVolume reports whether the user's volume is at parentVolume, and the engine's own covers
// defaultLogDir. Engines differ in where they keep those, so a mount counts as the engine's unless it
// is evidently the user's. A mistake in that direction loses nothing.
func (mounts mountTable) coverParentVolume() bool {
	parent, data := mounts[parentVolume], mounts[defaultLogDir]
	if !parent.lasts() || anonymousVolume.MatchString(parent.root) || data == nil {
		return false
	}
	wholeFileSystem := data.root == "/"
	namedVolume := engineVolume.MatchString(data.root) && !anonymousVolume.MatchString(data.root)
	return !wholeFileSystem && !namedVolume
}
