package imageenv

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
)

// configureStorage chooses the log directory, the cluster id and how a new quorum starts.
func (t *translation) configureStorage() error {
	if t.get("log.dir") == "" {
		t.setDefault("log.dirs", t.findLogDir())
	}
	stored, err := t.storedClusterID()
	if err != nil {
		return err
	}
	t.ClusterID = cmp.Or(t.vars["CLUSTER_ID"], t.vars["KAFKA_CLUSTER_ID"], t.vars["KAFKA_KRAFT_CLUSTER_ID"], stored, defaultClusterID)
	if t.Formatted && len(t.SCRAM) > 0 {
		t.SCRAM = nil
		t.warnf("the volume keeps its SCRAM credentials: users and passwords changed in the environment apply only to PLAIN")
	}
	if t.Formatted || !t.hasRole("controller") || t.get("controller.quorum.voters") != "" {
		return nil
	}
	t.InitialControllers = t.vars["KAFKA_INITIAL_CONTROLLERS"]
	if t.InitialControllers == "" {
		servers := t.list("controller.quorum.bootstrap.servers")
		// Without a file, a broker that formats itself takes a single server to be this node.
		t.Standalone = len(servers) == 1 && (strings.HasPrefix(servers[0], "localhost:") || t.ConfigFile == "" && len(t.SCRAM) > 0)
		if len(servers) > 1 {
			t.warnf("controller.quorum.bootstrap.servers alone does not make new controllers one quorum: " +
				"set KAFKA_CONTROLLER_QUORUM_VOTERS or KAFKA_INITIAL_CONTROLLERS")
		}
	}
	return nil
}

// findLogDir returns the log directory of the image whose volume is mounted. Data in the default
// directory takes precedence, so that adding a mount never hides it.
func (t *translation) findLogDir() string {
	// With a file at its path, Apache's image has Kafka's default directory.
	asApache := t.ConfigFile == apacheConfigFile
	if asApache && t.exists(kafkaDefaultLogDir+"/meta.properties") {
		return kafkaDefaultLogDir
	}
	if t.exists(defaultLogDir + "/meta.properties") {
		return defaultLogDir
	}
	mounted := map[string]bool{}
	table, _ := t.readText("/proc/self/mounts") // without /proc, only existing data is found
	for line := range strings.Lines(table) {
		if fields := strings.Fields(line); len(fields) > 1 {
			mounted[fields[1]] = true
		}
	}
	expand := strings.NewReplacer("{node}", t.get("node.id"), "{host}", t.vars["HOSTNAME"]).Replace
	for _, volume := range volumes {
		if dir := expand(volume.logDir); mounted[volume.mount] || t.exists(dir+"/meta.properties") {
			return dir
		}
	}
	if asApache && t.tmpIsVolume() {
		return kafkaDefaultLogDir
	}
	return defaultLogDir
}

// tmpIsVolume reports whether /tmp outlives the container. A tmpfs or an emptyDir there, as is usual
// with a read-only root, must not attract the data.
func (t *translation) tmpIsVolume() bool {
	table, _ := t.readText("/proc/self/mountinfo")
	for line := range strings.Lines(table) {
		if fields := strings.Fields(line); len(fields) > 4 && fields[4] == "/tmp" {
			return !strings.Contains(line, " - tmpfs ") && !strings.Contains(fields[3], "kubernetes.io~empty-dir")
		}
	}
	return false
}

var errZooKeeperData = errors.New("it belongs to a ZooKeeper cluster, and the topics' metadata is in ZooKeeper: " +
	"migrate the cluster to KRaft with Apache Kafka 3.9 first, or use an empty volume")

// storedClusterID returns the id in the log directories, and sets t.Formatted if there is one.
func (t *translation) storedClusterID() (id string, err error) {
	dirs := split(t.get("metadata.log.dir")+","+cmp.Or(t.get("log.dirs"), t.get("log.dir"), kafkaDefaultLogDir), ",")
	for _, dir := range dirs {
		meta, _ := t.readProperties(dir + "/meta.properties") // the broker handles a failed directory
		if meta["version"] == "0" && !t.exists(dirs[0]+"/__cluster_metadata-0") {
			return "", fmt.Errorf("log directory %s: %w", dir, errZooKeeperData)
		}
		id = cmp.Or(id, meta["cluster.id"])
	}
	t.Formatted = id != ""
	return id, nil
}
