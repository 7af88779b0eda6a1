package metadata

// The replicas of a topic for which nobody has chosen a replication factor.
//
// A topic keeps its factor, so one that is created while a node of a new cluster is still missing must
// not settle for fewer replicas. The voters say which nodes are to come. A missing voter therefore gets
// replicas as a fenced broker does, and gives them up if it turns out to be only a controller.

import (
	"maps"
	"slices"

	"sluice/protocol/logrecord"
	"sluice/replication/internal/btree"
	"sluice/replication/isr"
)

// Features that describe a node in its registration. They are never finalized.
const (
	// FeatureCombined marks a controller that is also a broker.
	FeatureCombined = "sluice.combined.node"
	// FeatureDefaultReplicas marks a node with a default.replication.factor, which is its highest level.
	FeatureDefaultReplicas = "sluice.default.replicas"
)

// ControllerMarks returns those features for a controller. defaultReplicas is 0 if nobody has set it.
func ControllerMarks(combined bool, defaultReplicas int16) (marks []logrecord.FeatureRange) {
	if combined {
		marks = append(marks, logrecord.FeatureRange{Name: FeatureCombined})
	}
	if defaultReplicas > 0 {
		marks = append(marks, logrecord.FeatureRange{Name: FeatureDefaultReplicas, MaxSupportedVersion: defaultReplicas})
	}
	return marks
}

// DefaultReplicas returns the replication factor of a new topic, for a broker that has none set.
func (i *Image) DefaultReplicas() int {
	for c := range i.Controllers() {
		if set, found := c.Features[FeatureDefaultReplicas]; found {
			return int(set.Max)
		}
	}
	return i.defaultReplicas(0)
}

func (s *state) defaultReplicas(awaited int) int {
	factor, _ := isr.Defaults(s.UsableBrokers() + awaited)
	for b := range btree.Values(s.brokers) {
		// Operators often set the factor only on the brokers. A lower one must not be exceeded.
		if set, found := b.Features[FeatureDefaultReplicas]; found {
			factor = min(factor, int(set.Max))
		}
	}
	return factor
}

// UsableBrokers counts the brokers that can get replicas. One that is down counts until it is
// unregistered, so that an outage leaves no topic with fewer replicas.
func (s *state) UsableBrokers() (count int) {
	for b := range btree.Values(s.brokers) {
		if b.HasUncordonedDirectory() {
			count++
		}
	}
	return count
}

// awaitedBrokers returns the voters that are probably brokers, and have not yet registered as such.
func (m *Machine) awaitedBrokers() (awaited []usableBroker) {
	voters := m.voters()
	// Without the registrations of controllers, a wrong guess would never be corrected.
	if m.next.metadataVersion() < LevelControllerRegistration || !slices.ContainsFunc(voters, m.next.isRegistered) {
		return nil
	}
	for _, id := range voters {
		c, known := btree.Get(m.next.controllers, id)
		if !m.next.isRegistered(id) && (!known || c.isCombined()) {
			awaited = append(awaited, usableBroker{id: id, fenced: true})
		}
	}
	return awaited
}

func (c *Controller) isCombined() bool {
	_, combined := c.Features[FeatureCombined]
	return combined
}

// withAwaited returns the usable brokers, and as many awaited ones as a replication factor needs.
func (m *Machine) withAwaited(factor int) []usableBroker {
	usable, awaited := m.usableBrokers(), m.awaitedBrokers()
	return append(usable, awaited[:min(max(factor-len(usable), 0), len(awaited))]...)
}

// registerController returns the records of a controller's registration. A node that is only a
// controller gives up the replicas that it got while it was awaited, which would stay offline for ever.
func (m *Machine) registerController(r *logrecord.RegisterControllerRecord) (records []logrecord.ClusterRecord) {
	id := BrokerID(r.ControllerID)
	if _, combined := featureRanges(r.Features)[FeatureCombined]; combined || m.next.isRegistered(id) {
		return append(records, r)
	}
	for t := range btree.Values(m.next.topics) {
		for i, p := range t.Partitions {
			// The replica of a former broker has a directory, and is left for the operator to replace.
			at := slices.Index(p.Replicas, id)
			if at < 1 || p.Directories[at] != DirectoryUnassigned || slices.Contains(p.ISR, id) {
				continue
			}
			change := m.newPartitionChange(t, int32(i), m.mayLead(m.next.active))
			change.replicas, change.adding, change.removing = without(p.Replicas, id), without(p.Adding, id), without(p.Removing, id)
			records = append(records, change.build())
		}
	}
	return append(records, r)
}

// stopAwaiting returns the record, if any, by which a voter whose broker is unregistered gets no more
// replicas.
func (m *Machine) stopAwaiting(id BrokerID) []logrecord.ClusterRecord {
	c, known := btree.Get(m.next.controllers, id)
	if !known || !c.isCombined() {
		return nil
	}
	alone := *c
	alone.Features = maps.Clone(c.Features)
	delete(alone.Features, FeatureCombined)
	return []logrecord.ClusterRecord{controllerRecord(&alone)}
}
