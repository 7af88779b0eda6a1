package health

import (
	"fmt"

	"sluice/internal/auth/acl"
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

// checkGroupDenials finds a broker on which a DENY for a group of users denies nobody. Kafka's tools create
// such an ACL without a check, and a broker can lose the config afterwards.
func checkGroupDenials(c Cluster, f *findings) {
	for _, b := range c.Brokers {
		if n := b.Node(); n != nil && n.IdleGroupDenials > 0 {
			f.add(Warning, "deny-without-effect",
				fmt.Sprintf("broker %d reads no groups from OAuth tokens, so it ignores %s for Group: principals", b.ID, units.Count(n.IdleGroupDenials, "DENY ACL")),
				"set "+acl.GroupsClaimConfig+" on every node, or deny the users by name")
			return
		}
	}
}
