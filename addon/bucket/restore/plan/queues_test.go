package plan

import (
	"testing"

	"sluice/protocol/ext/queuewire"
)

func TestSameSetting_IgnoresTheTimesOfAnSQSQueue(t *testing.T) {
	const stored = `{"created":1,"modified":2,"maxBytes":1024}`
	for live, want := range map[string]bool{
		`{"created":30,"modified":30,"maxBytes":1024}`: true,
		`{"created":1,"modified":2,"maxBytes":2048}`:   false,
	} {
		if sameSetting(queuewire.SQSAttributes, live, stored) != want {
			t.Errorf("%s: want %v", live, want)
		}
	}
}
