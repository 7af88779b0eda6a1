package health

import (
	"fmt"
	"maps"
	"slices"
)

// checkControllers finds controllers whose votes would be denied until the ACLs are loaded.
func checkControllers(c Cluster, f *findings) {
	if c.Quorum == nil {
		return
	}
	for _, id := range slices.Sorted(maps.Keys(c.Quorum.Unprivileged)) {
		principal := c.Quorum.Unprivileged[id]
		f.add(Warning, "controller-not-super-user",
			fmt.Sprintf("controller %d logs in as %q, which is not a super user, so no leader could be elected after all controllers have stopped", id, principal),
			"add that principal to super.users on every controller, and restart one at a time")
	}
}
