package config

import "testing"

func TestFailoverTimeout(t *testing.T) {
	const session, refused = "broker.session.timeout.ms", -1
	for _, c := range []struct {
		file map[string]string
		want int64
	}{
		{nil, 2000},
		{map[string]string{"broker.heartbeat.interval.ms": "500"}, 2000},
		{map[string]string{session: "9000"}, 0},
		{map[string]string{session: "20000", failoverTimeoutKey: "5000"}, 5000},
		{map[string]string{failoverTimeoutKey: "0"}, 0},
		{map[string]string{failoverTimeoutKey: "2"}, refused},
		{map[string]string{failoverTimeoutKey: "-1"}, refused},
	} {
		b, _, err := Load(Sources{Profile: DevProfile(), File: c.file})
		got := int64(refused)
		if err == nil {
			got = b.FailoverTimeoutMs
		}
		if got != c.want {
			t.Errorf("%v: got %d (%v), want %d", c.file, got, err, c.want)
		}
	}
}
