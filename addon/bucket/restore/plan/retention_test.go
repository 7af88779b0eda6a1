package plan

import (
	"maps"
	"testing"

	"sluice/addon/bucket/backup"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/logrecord"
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
		topic := &backup.Recoverable{Topic: backup.Topic{Name: "t", Configs: test.own}}
		p := &Plan{View: View{
			Live: &backup.State{}, Defaults: func([]logrecord.ClusterRecord) configs { return test.defaults },
			Store: &backup.Survey{State: &backup.State{Defaults: week, BuiltInRetention: test.wasBuiltIn}, Topics: []*backup.Recoverable{topic}},
		}, Report: &backup.Report{}}
		if p.keepRetention(); !maps.Equal(topic.Configs, test.want) {
			t.Errorf("%s: got %v, want %v", name, topic.Configs, test.want)
		}
	}
}
