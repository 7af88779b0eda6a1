package health

import (
	"fmt"

	"sluice/internal/shell"
	"sluice/internal/units"
)

// checkSkippedConfigs finds the configs that an upgrade has left without effect. Brokers share the stored
// configs, so the first report stands for all.
func checkSkippedConfigs(c Cluster, f *findings) {
	const code = "config-without-effect"
	for _, b := range c.Brokers {
		n := b.Node()
		if n == nil || n.SkippedConfigs == nil {
			continue
		}
		for _, s := range n.SkippedConfigs.First {
			f.add(Warning, code, fmt.Sprintf("the stored config %s of %s has no effect (%s)", s.Key, s.Resource, s.Problem),
				fmt.Sprintf("set a valid value or the config that replaces it; `sluice config delete %s %s` removes it", s.Resource, shell.Operand(s.Key)))
		}
		if more := n.SkippedConfigs.More; more > 0 {
			f.add(Warning, code, fmt.Sprintf("broker %d has %s without effect", b.ID, units.Count(more, "more stored config")), "read the warnings of its start")
		}
		return
	}
}
