package tests

import (
	"context"
	"time"

	"sluice/addon/mirror/mirrors"
	"sluice/addon/mirror/status"
)

func (l mirrorLink) verify(records bool) status.Audit {
	l.Helper()
	ctx, cancel := context.WithTimeout(l.Context(), 5*time.Minute)
	defer cancel()
	audit, err := mirrors.Verify(ctx, l.Kafka, l.name, records)
	l.Must(err)
	return audit
}

func (l mirrorLink) supervised() mirrors.Mirror {
	l.Helper()
	return l.await("the supervisor", func(m mirrors.Mirror) bool { return m.Supervised })
}

// tryStop does what the command does, for at most three minutes.
func (l mirrorLink) tryStop(stop mirrors.Stop) (mirrors.Mirror, error) {
	l.Helper()
	before := l.supervised()
	l.Must(stop.Begin(l.Context(), l.Kafka, before))
	ctx, cancel := context.WithTimeout(l.Context(), 3*time.Minute)
	defer cancel()
	m, err := stop.Conduct(ctx, l.Kafka, l.name, func(mirrors.Mirror) {})
	if err != nil || stop.Topics != nil {
		l.Must(stop.Withdraw(l.Context(), l.Kafka, before))
	}
	return m, err
}

func (l mirrorLink) switchOver(stop mirrors.Stop) mirrors.Mirror {
	l.Helper()
	m, err := l.tryStop(stop)
	if err != nil {
		l.Fatalf("the stop %+v: %v\nwaiting: %q\nfailures: %v", stop, err, m.Waiting, m.Failures())
	}
	return m
}

func (l mirrorLink) stopWaitsFor(reason string) {
	l.Helper()
	m, err := l.tryStop(mirrors.Stop{})
	l.refused(err, context.DeadlineExceeded)
	l.Contains(m.Waiting, reason)
}

func (l mirrorLink) acceptAndStop() mirrors.Mirror {
	l.Helper()
	var stop mirrors.Stop
	for _, f := range mirrors.Acceptable(l.verify(false)) {
		stop.Accepted = append(stop.Accepted, f.Loss)
	}
	return l.switchOver(stop)
}

func (l mirrorLink) rejoin(topics ...string) mirrors.Mirror {
	l.Helper()
	change, err := mirrors.Rejoin(l.Context(), l.Kafka, l.supervised(), topics)
	l.Must(err)
	return l.await("the rejoin", func(m mirrors.Mirror) bool { return change.Shows(m) && m.Rejoined(topics) && m.Settled() })
}
