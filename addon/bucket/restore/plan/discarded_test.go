package plan

import (
	"testing"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/restore/logplan"
)

func TestRetireDiscarded_SparesWhatALogMayNeed(t *testing.T) {
	for name, test := range map[string]struct {
		log  *logplan.Log
		want int
	}{
		"an empty log":  {&logplan.Log{Leads: true}, 1},
		"a remote part": {&logplan.Log{Leads: true, LocalStartOffset: 1, EndOffset: 1}, 0},
		"no leader":     {&logplan.Log{}, 0},
	} {
		part := Partition{Head: &backup.Head{Topic: &backup.Recoverable{}}, Unretired: true}
		part.Best.Log = test.log
		p := Plan{Report: backup.NewReport()}
		p.retireDiscarded(part)
		if len(p.Retire) != test.want || len(p.Report.Missing) != test.want {
			t.Errorf("%s: retires %d, and reports %v", name, len(p.Retire), p.Report.Missing)
		}
	}
}
