package cursor

// Seal is what the leader knows of a copy that is to become writable.
type Seal struct {
	LogEnd, HighWatermark int64
	EndStored             bool // the stored state says where the copied records end
	Sealed                bool // it says that the markers after them are committed
}

// SealStep is a step towards a writable partition.
type SealStep int8

// The steps. The driver stores the result of one before it asks for the next.
const (
	Wait         SealStep = iota
	StoreEnd              // store LogEnd as the end of the copied records
	EndProducers          // append the markers, and store Sealed once they are Committed
)

// Committed reports whether every later leader will have the whole log.
func (s Seal) Committed() bool { return s.HighWatermark >= s.LogEnd }

// Next returns the step that is due.
func (s Seal) Next() SealStep {
	switch {
	case s.Sealed:
		return Wait
	case !s.Committed(): // otherwise the stored end could exceed the next leader's log
		return Wait
	case !s.EndStored: // otherwise the markers would count as copied records
		return StoreEnd
	}
	return EndProducers
}
