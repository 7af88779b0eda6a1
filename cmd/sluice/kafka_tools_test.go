package main

import (
	"strings"
	"testing"

	"sluice/cmd/sluice/internal/standin/kafkatool"
)

// A large max.request.size admits a large line, and must not gather small ones into a large batch.
func TestConsoleProducer_MaxRequestSize(t *testing.T) {
	t.Parallel()
	b := startBrokerWithFaults(t)
	large, small := strings.Repeat("x", 2_000_000)+"\n", strings.Repeat(strings.Repeat("x", 99_999)+"\n", 30)
	const raised = " --producer-property max.request.size=5000000 --timeout 1000"
	for _, step := range []struct {
		line, input string
		code        int
	}{
		{"kafka-topics --create --topic large --config max.message.bytes=5000000", "", 0},
		{"kafka-console-producer --topic large", large, 1},
		{"kafka-console-producer --topic large" + raised, large, 0},
		{"kafka-console-producer --topic t" + raised, small, 0},
	} {
		var out strings.Builder
		args := strings.Fields("sluice " + step.line + " --bootstrap-server " + b.Address())
		code, _ := kafkatool.Run(t.Context(), args, kafkatool.Process{In: strings.NewReader(step.input), Out: &out, Err: &out})
		if code != step.code {
			t.Errorf("%s: exit code %d: %s", step.line, code, &out)
		}
	}
}
