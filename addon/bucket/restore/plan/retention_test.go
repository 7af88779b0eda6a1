package plan

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"sluice/addon/bucket/backup"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/queuewire"
	"sluice/protocol/logrecord"
	"sluice/replication/metadata"
)

func TestKeepRetention_BuiltIn(t *testing.T) {
	type configs = map[string]string
	week, day := configs{"retention.ms": mirror.BuiltInRetentionMs}, configs{"retention.ms": "86400000"}
	builtIn := configs{"retention.ms": mirror.BuiltInRetentionMs, mirror.FromWriteKey: "true"}
	for name, test := range map[string]struct {
		wasBuiltIn          bool
		own, defaults, want configs
	}{
		"the new brokers have set a day":  {true, nil, day, builtIn},
		"the new brokers have set a week": {true, nil, week, builtIn},
		"no broker has set any":           {true, nil, builtIn, nil},
		"the topic has its own":           {true, week, day, week},
		"the old brokers had set a week":  {false, nil, day, week},
	} {
		topic := &backup.Recoverable{Name: "t", Configs: test.own}
		p := &Plan{
			Live: &backup.State{}, Defaults: func([]logrecord.ClusterRecord) configs { return test.defaults },
			Store: &backup.Survey{State: &backup.State{Defaults: week, BuiltInRetention: test.wasBuiltIn}, Topics: []*backup.Recoverable{topic}}, Report: &backup.Report{},
		}
		if p.keepRetention(); !maps.Equal(topic.Configs, test.want) {
			t.Errorf("%s: got %v, want %v", name, topic.Configs, test.want)
		}
	}
}

func TestKeepRetention_StillSparesTheJobsOfAQueue(t *testing.T) {
	state := &backup.State{Defaults: map[string]string{"retention.ms": "5", "retention.bytes": "9"}}
	queue, other := &backup.Recoverable{Name: "q", Queued: true}, &backup.Recoverable{Name: "other"}
	p := &Plan{
		Live: &backup.State{}, Defaults: func([]logrecord.ClusterRecord) map[string]string { return map[string]string{"retention.ms": "7"} },
		Store: &backup.Survey{State: state, Topics: []*backup.Recoverable{queue, other}}, Report: &backup.Report{},
	}
	p.keepRetention()
	if got, want := fmt.Sprint(queue.Configs, other.Configs), "map[retention.bytes:-1 retention.ms:5 sluice.retention.waits.for.queues:true] map[retention.bytes:9 retention.ms:5]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestRepair_AdoptsNoConfigThatDeletesRecords(t *testing.T) {
	const waits = queuewire.KeepUnfinished
	for _, test := range []struct {
		key, live, stored string
		adopted           bool
	}{
		{"retention.ms", "-1", "1000", false},
		{"retention.ms", "-1", "", false},
		{"retention.ms", "", "99", false},
		{"retention.ms", "", "101", true},
		{"retention.ms", "99", "", true},
		{"retention.ms", "99", "-1", true},
		{"retention.bytes", "", "5", false},
		{"cleanup.policy", "", "compact,delete", false},
		{"cleanup.policy", "compact,delete", "compact", true},
		{queuewire.DeleteOnAck, "", "TRUE", false},
		{queuewire.DeleteOnAck, "true", "", true},
		{waits, "true", "", false},
		{waits, "", "false", false},
		{waits, "", "true", true},
		{"max.message.bytes", "9", "1", true},
	} {
		defaults := map[string]string{"retention.ms": "100", "retention.bytes": "-1", "cleanup.policy": "delete"}
		p := &Plan{
			Live:     &backup.State{Topics: []backup.Topic{{Name: "t", Configs: map[string]string{test.key: test.live}}}},
			Defaults: func([]logrecord.ClusterRecord) map[string]string { return defaults }, Report: &backup.Report{},
		}
		change := TopicChange{Name: "t", Configs: map[string]*string{test.key: nil}}
		if test.stored != "" {
			change.Configs[test.key] = &test.stored
		}
		adopted := len(p.withoutShorterRetention([]TopicChange{change}, defaults)) > 0
		if named := strings.Contains(fmt.Sprint(p.Report.Notes), test.key); adopted != test.adopted || named == adopted {
			t.Errorf("%+v: adopted %v, with the notes %q", test, adopted, p.Report.Notes)
		}
	}
}

func TestRepair_AdoptsNoShorterRetentionOfTheBrokers(t *testing.T) {
	for value, adopted := range map[string]bool{"99": false, "101": true} {
		record := &logrecord.ConfigRecord{ResourceType: int8(metadata.BrokerResource), Name: "log.retention.ms", Value: &value}
		p := &Plan{Age: Behind, Defaults: func(records []logrecord.ClusterRecord) map[string]string {
			if len(records) == 0 {
				return map[string]string{"retention.ms": "100"}
			}
			return map[string]string{"retention.ms": value}
		}, Report: &backup.Report{}}
		kept, defaults := p.withoutShorterDefaults([][]byte{logrecord.AppendCluster(nil, record, record.MaxVersion())})
		if (len(kept) > 0) != adopted || (defaults["retention.ms"] == value) != adopted || (len(p.Report.Notes) == 0) != adopted {
			t.Errorf("%s: %d records, the defaults %v and the notes %q", value, len(kept), defaults, p.Report.Notes)
		}
	}
}
