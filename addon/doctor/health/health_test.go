package health

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The names of reports, as the brokers of every release send them.
const (
	instanceID        = "sluice.instance.id"
	version           = "sluice.version"
	services          = "sluice.services"
	queueFailures     = "sluice.queue.failures"
	scrubReport       = "sluice.scrub.report"
	tieredLagBytes    = "sluice.tiered.lag.bytes"
	tieredStalledMs   = "sluice.tiered.stalled.ms"
	tieredRestorable  = "sluice.tiered.restorable.topics"
	tieredError       = "sluice.tiered.error"
	tieredFenced      = "sluice.tiered.fenced"
	tieredLost        = "sluice.tiered.lost"
	tieredUnconfirmed = "sluice.tiered.unconfirmed"
	tieredDeleteError = "sluice.tiered.delete.error"
	backupAgeMs       = "sluice.tiered.backup.age.ms"
	backupError       = "sluice.tiered.backup.error"
)

func TestCheck(t *testing.T) {
	three := map[string]string{"offsets.topic.replication.factor": "3", "min.insync.replicas": "2"}
	two := []Broker{{ID: 1, Configs: three}, {ID: 2, Configs: three}}
	offsets := kmsg.MetadataResponseTopic{Topic: new("__consumer_offsets"), Partitions: []kmsg.MetadataResponseTopicPartition{
		{Leader: 1, Replicas: []int32{1, 3}, ISR: []int32{1}}, {Partition: 1, Leader: -1, Replicas: []int32{3}},
	}}
	cordoned := Directory{FreeBytes: -1, Cordoned: true}
	disks := []Directory{{FreeBytes: -1}, {FreeBytes: 1}, {Err: kerr.KafkaStorageError}}
	for want, cluster := range map[string]Cluster{
		"[]":                                    {HasController: true, Brokers: []Broker{{ID: 1}}},
		"[no-brokers no-controller]":            {},
		"[offsets-replication]":                 {HasController: true, Brokers: two},
		"[broker-fenced no-leader out-of-sync]": {HasController: true, Brokers: two, Fenced: []int32{3}, Topics: []kmsg.MetadataResponseTopic{offsets}},
		"[records-restorable]":                  {HasController: true, Brokers: []Broker{{Configs: map[string]string{tieredRestorable: "t"}}, {Configs: map[string]string{tieredRestorable: "t"}}, {}}},
		"[store-failing]":                       {HasController: true, Brokers: []Broker{{Configs: map[string]string{tieredError: "no such object"}}, {}}},
		"[store-fenced restore-unconfirmed]":    {HasController: true, Brokers: []Broker{{Configs: map[string]string{tieredFenced: "x", tieredUnconfirmed: "true"}}, {Configs: map[string]string{tieredFenced: "x"}}}},
		"[store-lost-objects backup-failing]":   {HasController: true, Brokers: []Broker{{Configs: map[string]string{tieredLost: "x", backupError: "x"}}, {}}},
		"[upload-stalled]":                      {HasController: true, Brokers: []Broker{{Configs: map[string]string{tieredStalledMs: "599999"}}, {Configs: map[string]string{tieredStalledMs: "600000"}}}},
		"[queue-worker-disconnected]":           {HasController: true, Brokers: []Broker{{Configs: map[string]string{queueFailures: `{"disconnection":1}`}}}},
		"[queue-failing queue-failing]":         {HasController: true, Brokers: []Broker{{Configs: map[string]string{queueFailures: `{"scan":1,"save":2}`}}, {}}},
		"[no-leader out-of-sync single-replica drain-unfinished]": {HasController: true, Topics: []kmsg.MetadataResponseTopic{offsets}, Brokers: []Broker{
			{ID: 1, Directories: []Directory{cordoned}}, {ID: 2, Directories: []Directory{cordoned}}, {ID: 3, Directories: []Directory{cordoned, {FreeBytes: -1}}},
		}},
		"[service-failing]": {HasController: true, Brokers: []Broker{{Configs: map[string]string{
			services: `[{"name":"queue-sweep","failingMs":60000},{"name":"quota-hosts","failingMs":1},{"name":"backup","failingMs":60000}]`,
		}}}},
		"[mixed-releases]": {HasController: true, Brokers: []Broker{
			{Configs: map[string]string{instanceID: "a", version: "v2"}}, {Configs: map[string]string{instanceID: "b", version: "v1"}}, {},
		}},
		"[damaged-records]": {HasController: true, Brokers: []Broker{
			{Configs: map[string]string{scrubReport: `{"damaged":1,"firstDamaged":["t-0"]}`}}, {Configs: map[string]string{scrubReport: `{"damaged":0}`}},
		}},
		"[stray-data memory-near-limit groups-full group-members-full transactions-full registry-full under-min-isr queue-memory-full]": {HasController: true, Brokers: []Broker{{}, {Configs: map[string]string{
			"sluice.stray.partitions": `{"count":1}`, "sluice.memory.report": `{"nearLimit":{},"fullRegistryBytes":1,"fullGroups":true,"fullGroupMembers":true,"fullTransactions":true}`,
			"sluice.under.min.isr.partitions": `{"count":1}`, queueFailures: `{"memory":1}`,
		}}}},
		"[disk-slow disk-handed-over]": {HasController: true, Brokers: []Broker{{Configs: map[string]string{
			"sluice.node.report": `{"dev":true,"slowDisks":[{"dir":"/data","stalled":true}],"handedOver":"the disk of /data is stalled"}`,
		}}}},
		"[disk-full directory-offline]": {HasController: true, Brokers: []Broker{{Directories: disks}}},
	} {
		var codes []string
		for _, f := range Check(cluster) {
			codes = append(codes, f.Code)
			if f.Problem == "" || f.Change == "" {
				t.Errorf("%s lacks a text", f.Code)
			}
		}
		if fmt.Sprint(codes) != want {
			t.Errorf("found %v, want %s", codes, want)
		}
	}
}

func TestFullDisk_AdviceFollowsTheUploads(t *testing.T) {
	for lag, want := range map[string]string{"0": "lower a topic's retention.bytes", "1000": "do not lower the retention"} {
		b := Broker{Configs: map[string]string{tieredLagBytes: lag}, Directories: []Directory{{FreeBytes: 1}}}
		if found := Check(Cluster{HasController: true, Brokers: []Broker{b}}); len(found) != 1 || !strings.Contains(found[0].Change, want) {
			t.Errorf("with %s bytes to upload: %v", lag, found)
		}
	}
}

func TestReplicaCount_IsNotLoweredForAnOutage(t *testing.T) {
	topic := kmsg.MetadataResponseTopic{Partitions: []kmsg.MetadataResponseTopicPartition{{Leader: 1, Replicas: []int32{1, 2}}}}
	c := Cluster{HasController: true, Topics: []kmsg.MetadataResponseTopic{topic}, Brokers: []Broker{{ID: 1, Configs: map[string]string{"default.replication.factor": "2"}}}}
	if f := Check(c)[0]; f.Code != "default-replication" || f.Change != "start the brokers that are down" {
		t.Errorf("got %+v", f)
	}
}

func TestDiverged_NamesEachReplicaOnce(t *testing.T) {
	reports := []string{
		`{"diverged":1,"firstDiverged":[{"topic":"c","partition":4,"broker":3,"other":1,"offset":7}]}`,
		`{"diverged":30,"firstDiverged":[{"topic":"c","partition":4,"broker":3,"other":2,"offset":7},{"topic":"a","broker":2,"other":1,"offset":9,"openTransaction":true}]}`,
		`{"diverged":0}`, "",
	}
	c := Cluster{HasController: true}
	for _, report := range reports {
		c.Brokers = append(c.Brokers, Broker{Configs: map[string]string{scrubReport: report}})
	}
	found := Check(c)
	wanted := []string{"a-0 have different contents: broker 2 has missed the end", "c-4 have different contents: broker 3 still has a value at offset 7", "28 more"}
	if len(found) != len(wanted) {
		t.Fatalf("found %+v", found)
	}
	for i, want := range wanted {
		if !strings.Contains(found[i].Problem, want) || found[i].Severity != Error {
			t.Errorf("%+v lacks %q", found[i], want)
		}
	}
	if strings.Contains(found[0].Change, "has lost records") || !strings.Contains(found[1].Change, "broker 1 has lost records") {
		t.Errorf("repairs: %+v", found)
	}
}

func TestReplicaCount_CountsAsTheController(t *testing.T) {
	configs := map[string]string{instanceID: "a", "default.replication.factor": "2", "min.insync.replicas": "2"}
	one, cordoned := Broker{ID: 1, Configs: configs}, Broker{ID: 2, Directories: []Directory{{FreeBytes: -1, Cordoned: true}}}
	for want, c := range map[string]Cluster{
		"[error default-replication warning min-insync-replicas]": {Brokers: []Broker{one}},
		"[warning broker-fenced error min-insync-replicas]":       {Brokers: []Broker{one}, Fenced: []int32{2}},
		"[error default-replication]":                             {Brokers: []Broker{one, cordoned}},
	} {
		c.HasController = true
		var got []string
		for _, f := range Check(c) {
			got = append(got, string(f.Severity), f.Code)
		}
		if fmt.Sprint(got) != want {
			t.Errorf("found %v, want %s", got, want)
		}
	}
}
