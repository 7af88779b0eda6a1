package config

import "testing"

func TestLoad_ProfileYieldsToConfiguredMinimum(t *testing.T) {
	for _, setting := range []string{"heartbeat.interval.ms", "assignment.interval.ms"} {
		key := "group.consumer." + setting
		sources := Sources{Profile: DevProfile(), Env: map[string]string{"group.consumer.min." + setting: "1000"}}
		b, _, err := Load(sources)
		if err != nil {
			t.Fatal(err)
		}
		if got := b.values.int64(key); got != 1000 {
			t.Errorf("%s = %d, want 1000", key, got)
		}
		sources.Env[key] = "500"
		if _, _, err := Load(sources); err == nil {
			t.Errorf("an explicit %s below its minimum was accepted", key)
		}
	}
}
