package metadata

import (
	"slices"

	"sluice/protocol/uuid"
	"sluice/replication/isr"
)

// An Exclusion is the finding that a broker and another do not reach each other. It stays fenced for as long
// as Settings.Excluded lists it, whatever its heartbeats ask for.
type Exclusion struct {
	ID     BrokerID
	Epoch  BrokerEpoch
	Reason string
}

// FenceExcluded fences a broker, also the controller's own. Its session goes on, or a process on a copy of its
// disk could replace it during a pause. It has no response.
func FenceExcluded(e Exclusion) Op {
	return func(m *Machine, _ int64) (Result, error) {
		b, found := m.next.broker(e.ID)
		if !found || b.Fenced || b.Epoch != e.Epoch {
			return Result{}, nil
		}
		return Result{Records: m.fenceBroker(b), Splittable: true}, nil
	}
}

func (m *Machine) isExcluded(b *Broker) bool {
	return m.settings.Excluded != nil && slices.ContainsFunc(m.settings.Excluded(), func(e Exclusion) bool { return e.ID == b.ID && e.Epoch == b.Epoch })
}

// Stakes are what a broker's partitions would win and lose without it.
type Stakes struct {
	// Replaceable means that other replicas could write to one of its partitions. Its own place in the ISRs is
	// no measure: with a stalled metadata log, it does not see that it has joined one.
	Replaceable bool
	Needed      bool // a partition cannot be written without it, and its directory is not lost
	// Repairable means that another replica could lead one of its partitions, and enough could then catch up.
	Repairable bool
	Empty      bool // it has no replica
	Others     int  // the active brokers that are able
}

// Stakes counts only on the other brokers for which able holds. minInSync returns a topic's
// min.insync.replicas, or isr.Unset. lost, unless nil, tells the directories that the broker cannot use.
func (i *Image) Stakes(broker BrokerID, minInSync func(topic string) int, able func(BrokerID) bool, lost func(uuid.UUID) bool) Stakes {
	others := map[BrokerID]bool{}
	for _, id := range i.ActiveBrokers() {
		if id != broker && able(id) {
			others[id] = true
		}
	}
	leaves := func(id BrokerID) bool { return !others[id] }
	s := Stakes{Empty: true, Others: len(others)}
	for t := range i.Topics() {
		configured := minInSync(t.Name)
		for index := range t.Partitions {
			p := &t.Partitions[index]
			at := slices.Index(p.Replicas, broker)
			if at < 0 {
				continue
			}
			s.Empty = false
			minimum := i.Minimum(p, configured)
			repairable := isr.WritableWithout(p.Replicas, minimum, leaves) && isr.WritableWithout(slices.Concat(p.ISR, p.ELR), 1, leaves)
			s.Repairable = s.Repairable || repairable
			switch {
			case isr.WritableWithout(p.ISR, minimum, leaves):
				s.Replaceable = true
			case repairable && len(p.ISR) < minimum: // it cannot be written with the broker either
			case lost == nil || !lost(p.Directories[at]):
				s.Needed = true
			}
		}
	}
	return s
}
