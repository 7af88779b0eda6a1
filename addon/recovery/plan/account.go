package plan

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
)

// An Account is what the operator tells `sluice recover-quorum` about the other nodes. That command
// takes only the step ContinueQuorum, and only from this node's own metadata.
type Account struct {
	Lost []int32 // gone for good
	Skip []int32 // surviving, but the recovery goes on if they do not answer or have diverged
}

// Check returns the other nodes whose logs count, ascending, or why the site contradicts the account.
func (a Account) Check(s *Site) (consulted []int32, _ error) {
	var objections []error
	for _, other := range s.Others {
		objections = append(objections, a.objection(s, other))
		if other.heard() && !other.Diverged {
			consulted = append(consulted, other.ID)
		}
	}
	return consulted, cmp.Or(errors.Join(objections...), s.checkOwnIsNewest())
}

func (a Account) objection(s *Site, other Node) error {
	const ifNew = "if that is a new machine, stop it until the recovery is done"
	switch lost := slices.Contains(a.Lost, other.ID); {
	// A recovery beside running voters would split the cluster.
	case lost && slices.Contains(s.Voters, other.ID) && (other.Listening || other.Running):
		return fmt.Errorf("voter %d accepts connections at %s, so it may not be lost: %s", other.ID, other.Address, ifNew)
	case lost && other.heard():
		return fmt.Errorf("%s has reported its logs, so it is not lost: %s", other, ifNew)
	case lost, slices.Contains(a.Skip, other.ID):
	case !other.heard():
		return fmt.Errorf("%s does not answer: %s\nIt may have newer metadata or records. Run `sluice recover-quorum --config FILE --report` on it, "+
			"and pass the output here with --survivor. Or name it in --lost if it is gone for good, or in --skip to go on without its logs", other, other.Silence)
	case other.Diverged: // its epochs mean other records, so neither its metadata nor its partitions can be compared
		return fmt.Errorf("%s has another history than this node, as after a partial restore\nRecover on a controller with the history to keep, "+
			"and name the nodes with the other in --skip. At its next start, each of those says how to discard its history, and what that loses", other)
	}
	return nil
}

func (s *Site) checkOwnIsNewest() error {
	self, all := s.Self, s.all()
	for i := range all {
		all[i].Log.Partial = false // a damaged log that reaches further still shows that this one is outdated
	}
	if newest, _ := newestOf(all); newest.Log.compare(self.Log) > 0 {
		step := fmt.Sprintf("Run this command on %s instead", newest)
		if !newest.Controller {
			step = fmt.Sprintf("Stop this node, rename %s to %[1]s.old, copy %s from %s in its place, and repeat this command", self.Log.Path, newest.Log.Path, newest)
		}
		return fmt.Errorf("%s has newer metadata: its log %s, and this node's %s. A recovery from the older one could lose topics and acknowledged records. %s",
			newest, newest.Log, self.Log, step)
	}
	// Two stopped controllers cannot see each other's recovery, so both must not pass.
	if first, _ := newestOf(slices.DeleteFunc(all, func(n Node) bool { return n.Running && n.ID != self.ID })); first.ID != self.ID {
		return fmt.Errorf("%s has the same metadata and a lower id: run this command there, or start that node so that it answers", first)
	}
	return nil
}
