package tests

import (
	"fmt"
	"testing"

	"sluice/addon/mirror/mirrors"
	"sluice/addon/mirror/status"
)

func TestMirrorConsent_EndsWithAnAbandonedStop(t *testing.T) {
	t.Parallel()
	for _, resumed := range []bool{false, true} {
		runMirror(t, 1, func(l mirrorLink) {
			l.source.CreateTopic("t", 1)
			sendEach(l.source, "t", "a", "b")
			l.create("t")
			l.awaitCopy("t")
			purgeBefore(l.Cluster, "t", 1)
			abandoned := mirrors.Stop{Accepted: []string{mirrors.Acceptable(l.verify(false))[0].Loss}}
			l.Must(abandoned.Begin(l.Context(), l.Kafka, l.supervised()))
			m := l.awaitState(status.Stopping)
			if resumed {
				l.Must(mirrors.Alter(l.Context(), l.Kafka, m, m.Resumption(false)))
				l.awaitState(status.Running)
			}
			l.stopWaitsFor("t-0 has deleted offsets 0 to 0")

			l.Must(abandoned.Begin(l.Context(), l.Kafka, l.supervised()))
			l.awaitState(status.Stopping)
			l.Equal(l.acceptAndStop().Switch.Accepted, "1")
		})
	}
}

func TestMirrorConsent_ReachesOnlyTheStage(t *testing.T) {
	t.Parallel()
	var audit status.Audit
	for _, subject := range []string{"topic a-1", "a-1-0", "topic a", "a-1", "group g-1", "schemas"} {
		audit = audit.With(status.Missing.Found(subject, "!").Losing())
	}
	if got := fmt.Sprint(mirrors.Acceptable(audit, "a")); got != "[topic a ! a-1 ! group g-1 ! schemas !]" {
		t.Error(got)
	}
}
