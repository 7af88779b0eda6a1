package coordinator

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/coordinator/machine"
)

func TestRuntime_RollsBackRefusedOperations(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		applied := func(v string) *outcome {
			return f.submit(func(l *list, _ int64) (machine.Effects, error) {
				l.values = append(l.values, v)
				return machine.Effects{Records: records(v), Rollback: func() { l.values = l.values[:len(l.values)-1] }}, nil
			})
		}
		f.Load(0, 1, f.log)
		parked := f.park()
		f.want(applied("a"), nil)
		f.want(applied(strings.Repeat("x", f.log.maxBatchBytes)), kerr.RecordListTooLarge)
		f.log.setRefuse(kerr.NotEnoughReplicas)
		f.want(applied("refused"), kerr.NotEnoughReplicas)
		f.log.setRefuse(nil)
		f.want(applied("b"), nil)
		f.waits(parked) // the machine was not reloaded
		f.wantValues("a", "b")
		f.reopen(2)
		f.wantValues("a", "b")
	})
}
