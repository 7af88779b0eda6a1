package mirroring

import (
	"reflect"
	"testing"

	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/mirror/definition"
)

func TestForCopying_IgnoresOnlyAPlannedStop(t *testing.T) {
	running := definition.Definition{Goal: mirror.Run}
	for goal, same := range map[mirror.Goal]bool{mirror.Drain: true, mirror.Stop: true, mirror.Pause: false, mirror.Force: false} {
		whole := definition.Definition{Goal: goal, Spec: mirror.Spec{LiftFences: true}}
		stage := definition.Definition{Goal: mirror.Run, Spec: mirror.Spec{Stage: &mirror.Stage{Goal: goal, Topics: []string{"t"}}}}
		for _, d := range []definition.Definition{whole, stage} {
			if reflect.DeepEqual(forCopying(d), running) != same {
				t.Errorf("%+v: the copiers go on: %v", d, !same)
			}
		}
	}
}
