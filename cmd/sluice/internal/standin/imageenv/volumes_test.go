package imageenv

import (
	"maps"
	"strings"
	"testing"

	"sluice/broker/config"
)

const mountInfo = "/proc/self/mountinfo"

func mountLine(root, point, kind string) string {
	return "7 1 8:1 " + root + " " + point + " rw - " + kind + " /dev/sda rw\n"
}

func volume(name, point string) string {
	return mountLine("/var/lib/docker/volumes/"+name+"/_data", point, "ext4")
}

func TestTranslate_TheNextContainerFindsTheData(t *testing.T) {
	anonymous := strings.Repeat("5f", 32)
	covered := volume("kafka", parentVolume) + volume(anonymous, defaultLogDir)
	shared := volume("kafka", "/kafka")
	const old, older, own = "/kafka/kafka-logs-old", "/kafka/kafka-logs-older", "/kafka/kafka-logs-new"
	const meta, ofNode1 = "/meta.properties", "version=1\nnode.id=1"
	for name, test := range map[string]struct {
		mounts        string
		files         pairs
		want, warning string
	}{
		"a volume at the parent":        {mounts: covered, want: parentLogDir},
		"nothing covers the parent":     {mounts: volume("kafka", parentVolume), want: defaultLogDir},
		"data of an earlier release":    {mounts: covered, files: pairs{defaultLogDir + meta: ofNode1}, want: defaultLogDir, warning: "move the files"},
		"data beside an uncovered data": {mounts: volume("kafka", parentVolume), files: pairs{parentLogDir + meta: ofNode1}, want: parentLogDir},
		"named volumes at both":         {mounts: volume("kafka", parentVolume) + volume("data", defaultLogDir), want: defaultLogDir},
		"a disk within the parent":      {mounts: volume("kafka", parentVolume) + mountLine("/", defaultLogDir, "xfs"), want: defaultLogDir},
		"a volume in the host's tmpfs":  {mounts: mountLine("/volumes/mine/_data", parentVolume, "tmpfs") + volume(anonymous, defaultLogDir), want: parentLogDir},
		"a tmpfs at the parent":         {mounts: mountLine("/", parentVolume, "tmpfs") + volume(anonymous, defaultLogDir), want: defaultLogDir},
		"an anonymous parent":           {mounts: volume(anonymous, parentVolume) + mountLine("/host", defaultLogDir, "ext4"), want: defaultLogDir},

		"a new volume at /kafka": {mounts: shared, want: own},
		"another host name":      {mounts: shared, files: pairs{old + meta: ofNode1}, want: old},
		"the same host name":     {mounts: shared, files: pairs{old + meta: ofNode1, own + meta: ofNode1}, want: own},
		"another node's":         {mounts: shared, files: pairs{old + meta: "version=1\nnode.id=2"}, want: own},
		"a ZooKeeper broker's":   {mounts: shared, files: pairs{old + meta: "version=0\nbroker.id=1"}, want: own},
		"a running container's":  {mounts: shared, files: pairs{old + meta: ofNode1, old + "/.lock": "held"}, want: own, warning: "a running broker"},
		"one of two is running":  {mounts: shared, files: pairs{old + meta: ofNode1, older + meta: ofNode1, old + "/.lock": "held"}, want: older, warning: old},
	} {
		t.Run(name, func(t *testing.T) {
			files := pairs{mountInfo: test.mounts}
			maps.Copy(files, test.files)
			s, err := translate(files, "HOSTNAME=new")
			if got := config.FromEnv(s.Environ)["log.dirs"]; err != nil || got != test.want {
				t.Errorf("log.dirs=%s, want %s: %v", got, test.want, err)
			}
			if all := strings.Join(s.Warnings, "\n"); !strings.Contains(all, test.warning) || test.warning == "" && all != "" {
				t.Errorf("warnings = %q, want %q", all, test.warning)
			}
		})
	}

	two := pairs{mountInfo: shared, old + meta: ofNode1, older + meta: ofNode1}
	if _, err := translate(two, "HOSTNAME=new"); err == nil || !strings.Contains(err.Error(), old+", "+older) {
		t.Errorf("with two directories: %v", err)
	}
	if _, err := translate(two, "HOSTNAME=new", "KAFKA_LOG_DIRS="+old); err != nil {
		t.Errorf("with the advice followed: %v", err)
	}
}
