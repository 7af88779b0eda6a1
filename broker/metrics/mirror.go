package metrics

// Mirror is one broker's part of a mirror.
type Mirror struct {
	Name                 string
	Lags                 map[string]MirrorLag // by topic
	Partitions, Failures map[string]int       // by state
}

// MirrorLag is how far a topic's partitions on one broker are behind the source.
type MirrorLag struct{ Records, Ms int64 }

func (m Mirror) collect(emit *page) {
	for topic, lag := range m.Lags {
		emit.send(mirrorLagRecords, float64(lag.Records), m.Name, topic)
		emit.send(mirrorLagSeconds, float64(lag.Ms)/1000, m.Name, topic)
	}
	for state, n := range m.Partitions {
		emit.send(mirrorPartitions, float64(n), m.Name, state)
	}
	for state, n := range m.Failures {
		emit.send(mirrorFailures, float64(n), m.Name, state)
	}
}
