package migrate

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"sluice/broker/config"
)

func TestCheckTiered(t *testing.T) {
	const aiven = "io.aiven.kafka.tieredstorage."
	s3 := map[string]string{"rsm.config.storage.backend.class": aiven + "storage.s3.S3Storage", "rsm.config.storage.s3.bucket.name": "b"}
	encrypted := maps.Clone(s3)
	encrypted["rsm.config.encryption.enabled"] = "true"
	for name, c := range map[string]struct {
		plugin       string
		settings     map[string]string
		file, tiered bool
		want, says   string
	}{
		"another plugin":             {"a.B", nil, false, true, "[blocker broker 1 warning topic t]", "Java classes"},
		"another plugin, unused":     {"a.B", nil, false, false, "[warning broker 1]", "tier no topic"},
		"hidden settings":            {aiven + "RemoteStorageManager", s3, false, true, "[blocker broker 1 warning topic t]", "--config"},
		"usable settings in a file":  {aiven + "RemoteStorageManager", s3, true, true, "[warning topic t]", "oldest records"},
		"encryption, seen in a file": {aiven + "RemoteStorageManager", encrypted, true, true, "[blocker file warning topic t]", "encrypted"},
	} {
		inv := healthyCluster()
		visible := map[string]string{tieredSystemKey: "true", "remote.log.storage.manager.class.name": c.plugin}
		maps.Copy(inv.nodes[0].configs, visible)
		inv.nodes[0].hidden = slices.Collect(maps.Keys(c.settings))
		inv.topics[0].overrides[tieredTopicKey] = fmt.Sprint(c.tiered)
		if c.file {
			file := node{id: "1", name: "file", configs: config.KafkaProfile()}
			maps.Copy(file.configs, visible)
			maps.Copy(file.configs, c.settings)
			inv.nodes = append(inv.nodes, file)
		}
		r, err := check(inv)
		if err != nil {
			t.Fatal(err)
		}
		var found []any
		for _, f := range r.Findings {
			found = append(found, f.Severity, strings.Join(f.Resources, ","))
		}
		if fmt.Sprint(found) != c.want || !strings.Contains(r.Findings[0].Message, c.says) {
			t.Errorf("%s: got %v, want %s and %q", name, r.Findings, c.want, c.says)
		}
	}
}
