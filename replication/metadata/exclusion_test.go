package metadata

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestExclusion_KeepsThatRunFenced(t *testing.T) {
	m := ledBy(t, 1)
	fenced, _ := m.next.broker(4)
	for epoch, want := range map[BrokerEpoch]string{fenced.Epoch: "true false 0", fenced.Epoch - 1: "false false 1"} {
		m.settings.Excluded = func() []Exclusion { return []Exclusion{{ID: 4, Epoch: epoch}} }
		expect(t, epoch, beat(t, m, 4, kmsg.BrokerHeartbeatRequest{}), want)
	}
}

func TestFenceExcluded(t *testing.T) {
	m := ledBy(t, 1)
	live, _ := m.next.broker(2)
	fenced, _ := m.next.broker(4)
	for _, test := range []struct {
		Exclusion
		fences bool
	}{
		{Exclusion{ID: 2, Epoch: live.Epoch}, true},
		{Exclusion{ID: 2, Epoch: live.Epoch - 1}, false},
		{Exclusion{ID: 4, Epoch: fenced.Epoch}, false},
		{Exclusion{ID: 99}, false},
	} {
		result := planned(t, m, FenceExcluded(test.Exclusion))
		expect(t, test, []bool{len(result.Records) > 0, result.session != nil}, []bool{test.fences, false})
	}
}

func TestExclusion_ARefusedProbeEndsTheSession(t *testing.T) {
	m := ledBy(t, 1)
	fenced, _ := m.next.broker(4)
	m.settings.Excluded = func() []Exclusion { return []Exclusion{{ID: 4, Epoch: fenced.Epoch}} }
	rivalled := planned(t, m, RegisterBroker(registration(m, 4))).Rivalled
	if rivalled == nil {
		t.Fatal("its successor waits for the whole session")
	}
	result := planned(t, m, FenceGone(*rivalled))
	expect(t, "records, and the session's end", []any{len(result.Records), result.session.ended}, "[0 true]")
}
