package imageenv

import (
	"cmp"
	"embed"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"sluice/broker/config"
	"sluice/internal/properties"
)

// samples are the files that image/layout puts where Kafka has its own. Their values must not
// change: a volume keeps a copy from the image that created it, which would then count as edited.
//
//go:embed samples
var samples embed.FS

// sampleHeader starts each sample, and survives the edits that start scripts make.
const sampleHeader = "# Sluice's sample configuration"

// launchScript exists only in the image.
const launchScript = "/etc/kafka/docker/launch"

// quorumConfigs are the settings of a sample that a ZooKeeper broker's sample would not have.
var quorumConfigs = []string{
	"process.roles", "node.id", "listeners", "controller.listener.names",
	"controller.quorum.voters", "controller.quorum.bootstrap.servers",
}

// isUneditedSample reports whether a file has the values of a sample. Such a file is part of the
// image, so it applies only if a command names it.
func isUneditedSample(values map[string]string) bool {
	names, _ := fs.Glob(samples, "samples/*.properties") // the pattern is valid
	return slices.ContainsFunc(append(names, "samples/kraft/server.properties"), func(name string) bool {
		text, _ := samples.ReadFile(name) // a test reads every sample
		sample, _ := properties.Read(strings.NewReader(string(text)))
		return maps.Equal(values, sample)
	})
}

func (t *translation) isSample(name string) bool {
	text, _ := t.readText(name) // reading its properties reports a failure
	return strings.HasPrefix(text, sampleHeader)
}

// Adapts reports whether `kafka-server-start FILE` needs a translation: it runs in the image, and the
// file is a sample or is written for ZooKeeper. Kafka's start scripts format neither beforehand.
func Adapts(c Container) bool {
	t := &translation{container: c}
	values, _ := t.readProperties(c.ConfigFile) // the broker reports a failure
	get := func(key string) string { return cmp.Or(c.Overrides[key], values[key]) }
	hasRoles := get("process.roles") != "" || config.FromEnv(c.Environ)["process.roles"] != ""
	return t.exists(launchScript) && (t.isSample(c.ConfigFile) || get("zookeeper.connect") != "" && !hasRoles)
}

// adaptSample lets one sample stand for both of Kafka's: up to 3.9, server.properties was for
// ZooKeeper. A command that was written for that one names ZooKeeper, or has no controller listener.
func (t *translation) adaptSample() {
	if t.ConfigFile == "" || !t.isSample(t.ConfigFile) || t.configs["process.roles"] != "" || t.file["process.roles"] != "broker,controller" {
		return
	}
	listensForQuorum := slices.Contains(t.listenerNames("listeners"), t.get("controller.listener.names"))
	givesListeners := t.anySet([]string{"KAFKA_LISTENERS", "KAFKA_CFG_LISTENERS"})
	if t.get("zookeeper.connect") != "" || givesListeners && !listensForQuorum {
		maps.DeleteFunc(t.file, func(key, _ string) bool { return slices.Contains(quorumConfigs, key) })
	}
}
