package plan

// An OwnershipStep makes the cluster the store's writer before a restore adds anything.
type OwnershipStep string

// The steps.
const (
	LeaveStore OwnershipStep = "leave"  // a staging copy never writes
	CheckOwner OwnershipStep = "check"  // the cluster continues its own history
	TakeStore  OwnershipStep = "take"   // it continues the restored history
	Regain     OwnershipStep = "regain" // it takes the store over, and joins both histories
	// RegainEmpty is Regain for a store that has nothing to restore.
	RegainEmpty OwnershipStep = "regain-empty"
	// RegainBehind first records the repair. After the take-over, nothing else would show an interrupted one
	// that the cluster's metadata is older than the store's.
	RegainBehind OwnershipStep = "regain-behind"
)

// Ownership chooses the step.
func (v *View) Ownership() OwnershipStep {
	switch {
	case v.ReadOnly:
		return LeaveStore
	case !v.Fenced && (v.Age == Current || v.Age == Behind):
		return CheckOwner
	case !v.Fenced:
		return TakeStore
	case v.Store.Source == nil && len(v.Store.Topics) == 0:
		return RegainEmpty
	case v.Age == Behind:
		return RegainBehind
	}
	return Regain
}
