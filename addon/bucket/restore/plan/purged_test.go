package plan

import (
	"strings"
	"testing"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/restore/logplan"
	"sluice/protocol/uuid"
)

// The store has the offsets 2 to 9, from leader epoch 1. Without a log, the cluster lacks the topic.
func TestReportUndonePurges(t *testing.T) {
	led := func(start, end int64) *logplan.Log {
		return &logplan.Log{Leads: true, StartOffset: start, EndOffset: end}
	}
	cut := backup.LogEnd{Offset: 5, LeaderEpoch: 2}
	for name, test := range map[string]struct {
		log                    *logplan.Log
		stateStart             int64
		stateEnd               backup.LogEnd
		copied, intact, warned bool
	}{
		"a purged log":                     {log: led(5, 5), warned: true},
		"a purged log, also in the state":  {log: led(5, 5), stateStart: 5, stateEnd: cut, warned: true},
		"a purged log with a copy":         {log: led(5, 5), copied: true, warned: true},
		"a purge before the upload":        {log: led(2, 2)},
		"a purge past the store's end":     {log: led(10, 10)},
		"a log with a record":              {log: led(5, 6), stateStart: 5, stateEnd: cut},
		"a log without a leader":           {log: &logplan.Log{StartOffset: 5, EndOffset: 5}},
		"a log that is left to a mirror":   {log: led(5, 5), intact: true},
		"a state after a loss and a purge": {stateStart: 5, stateEnd: cut, warned: true},
		"a state after only a loss":        {stateStart: 2, stateEnd: cut},
		"a state after a clean election":   {stateStart: 5, stateEnd: backup.LogEnd{Offset: 10, LeaderEpoch: 2}},
		"a state before the last upload":   {stateStart: 5, stateEnd: backup.LogEnd{Offset: 5, LeaderEpoch: 1}},
		"a state with a copy":              {stateEnd: cut, copied: true},
	} {
		topic := &backup.Recoverable{Name: "t", StartOffsets: map[int32]int64{0: test.stateStart}}
		h := &backup.Head{Topic: topic}
		h.StartOffset, h.EndOffset = max(2, test.stateStart), 10
		if !test.copied {
			h.Epochs = []catalog.Epoch{{Epoch: 1, StartOffset: 2}}
		}
		topic.Heads = map[int32]*backup.Head{0: h}
		p := Plan{Report: backup.NewReport(), Intact: map[*backup.Head]bool{h: test.intact},
			Store: &backup.Survey{State: &backup.State{Ends: map[uuid.UUID][]backup.LogEnd{topic.ID: {test.stateEnd, cut}}}}}
		if test.log != nil {
			relation := logplan.Behind
			if test.log.EndOffset == h.EndOffset {
				relation = logplan.Holds
			}
			p.live = map[uuid.UUID]backup.Topic{topic.ID: topic.Topic}
			p.Partitions = map[uuid.UUID][]Partition{topic.ID: {{Head: h, Relation: relation, Best: logplan.Replica{Log: test.log}}}}
		}
		p.reportUndonePurges(topic)
		notes := strings.Join(p.Report.Notes, "\n")
		if test.warned && strings.Count(notes, "up to offset 9") != 1 || !test.warned && notes != "" {
			t.Errorf("%s: the notes are %q", name, notes)
		}
	}
}
