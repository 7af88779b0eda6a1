package metadata

import (
	"fmt"
	"slices"

	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
	"sluice/replication/internal/btree"
)

// Values of BrokerRegistrationChangeRecord's fields.
const (
	fence                int8 = 1
	unfence              int8 = -1
	inControlledShutdown int8 = 1
)

func (m *Machine) replayRegisterBroker(offset int64, r *logrecord.RegisterBrokerRecord) error {
	b := &Broker{
		ID: BrokerID(r.BrokerID), Epoch: BrokerEpoch(r.BrokerEpoch), RegistrationOffset: offset, IncarnationID: r.IncarnationID,
		Endpoints: endpoints(r.EndPoints), Features: featureRanges(r.Features),
		Directories: slices.Clone(r.LogDirs), CordonedDirectories: r.CordonedLogDirs,
		Fenced: r.Fenced, InControlledShutdown: r.InControlledShutdown,
	}
	slices.SortFunc(b.Directories, uuid.UUID.Compare)
	if r.Rack != nil {
		b.Rack = *r.Rack
	}
	if before, found := m.next.broker(b.ID); found && before.IncarnationID != b.IncarnationID {
		delete(m.sessions, b.ID)
	}
	m.putBroker(b)
	return nil
}

func (m *Machine) putBroker(b *Broker) {
	btree.Put(&m.next.brokers, m.edit, b.ID, b)
	m.touched.brokers[b.ID] = struct{}{}
}

func endpoints(from []logrecord.Endpoint) map[string]Endpoint {
	to := make(map[string]Endpoint, len(from))
	for _, e := range from {
		to[e.Name] = Endpoint{e.Host, e.Port, e.SecurityProtocol}
	}
	return to
}

func featureRanges(from []logrecord.FeatureRange) map[string]FeatureRange {
	to := make(map[string]FeatureRange, len(from))
	for _, f := range from {
		to[f.Name] = FeatureRange{f.MinSupportedVersion, f.MaxSupportedVersion}
	}
	return to
}

func (m *Machine) replayUnregisterBroker(r *logrecord.UnregisterBrokerRecord) error {
	if _, err := m.registration(r.BrokerID, r.BrokerEpoch); err != nil {
		return err
	}
	delete(m.sessions, BrokerID(r.BrokerID))
	btree.Remove(&m.next.brokers, m.edit, BrokerID(r.BrokerID))
	m.touched.brokers[BrokerID(r.BrokerID)] = struct{}{}
	return nil
}

// registration returns the registration that a record refers to.
func (m *Machine) registration(id int32, epoch int64) (*Broker, error) {
	b, found := m.next.broker(BrokerID(id))
	switch {
	case !found:
		return nil, fmt.Errorf("broker %d is not registered", id)
	case b.Epoch != BrokerEpoch(epoch):
		return nil, fmt.Errorf("broker %d is registered with epoch %d, not %d", id, b.Epoch, epoch)
	}
	return b, nil
}

func (m *Machine) replayBrokerChange(r *logrecord.BrokerRegistrationChangeRecord) error {
	before, err := m.registration(r.BrokerID, r.BrokerEpoch)
	if err != nil {
		return err
	}
	next := *before
	switch r.Fenced {
	case fence, unfence:
		next.Fenced = r.Fenced == fence
	case 0:
	default:
		return fmt.Errorf("unknown fencing change %d", r.Fenced)
	}
	switch r.InControlledShutdown {
	case inControlledShutdown:
		next.InControlledShutdown = true
	case 0:
	default:
		return fmt.Errorf("unknown controlled shutdown change %d", r.InControlledShutdown)
	}
	if len(r.LogDirs) > 0 {
		next.Directories = slices.SortedFunc(slices.Values(r.LogDirs), uuid.UUID.Compare)
	}
	if r.CordonedLogDirs != nil {
		next.CordonedDirectories = r.CordonedLogDirs
	}
	m.putBroker(&next)
	return nil
}

func (m *Machine) replayRegisterController(r *logrecord.RegisterControllerRecord) error {
	id := BrokerID(r.ControllerID)
	btree.Put(&m.next.controllers, m.edit, id, &Controller{id, r.IncarnationID, endpoints(r.EndPoints), featureRanges(r.Features)})
	m.touched.controllers[id] = struct{}{}
	return nil
}

func (m *Machine) replayUnregisterController(r *logrecord.UnregisterControllerRecord) error {
	if !btree.Remove(&m.next.controllers, m.edit, BrokerID(r.ControllerID)) {
		return fmt.Errorf("controller %d is not registered", r.ControllerID)
	}
	m.touched.controllers[BrokerID(r.ControllerID)] = struct{}{}
	return nil
}

// active reports whether a broker is registered, unfenced and not in controlled shutdown.
func (s *state) active(id BrokerID) bool {
	b, found := s.broker(id)
	return found && !b.Fenced && !b.InControlledShutdown
}

// activeOf filters brokers to the active ones.
func (s *state) activeOf(brokers []BrokerID) []BrokerID {
	return slices.DeleteFunc(slices.Clone(brokers), func(id BrokerID) bool { return !s.active(id) })
}

// defaultDirectory returns the directory for a new replica: the broker's only one, or unassigned if
// it has several.
func (s *state) defaultDirectory(id BrokerID) uuid.UUID {
	b, found := s.broker(id)
	switch {
	case !found:
		return DirectoryUnassigned
	case len(b.Directories) == 0:
		return DirectoryMigrating
	case len(b.Directories) == 1:
		return b.Directories[0]
	}
	return DirectoryUnassigned
}

// Online reports whether the metadata lists a directory of the broker as online.
func (b *Broker) Online(directory uuid.UUID) bool {
	switch directory {
	case DirectoryUnassigned, DirectoryMigrating:
		return true
	case DirectoryLost:
		return false
	}
	if len(b.Directories) == 0 {
		return true
	}
	_, found := slices.BinarySearchFunc(b.Directories, directory, uuid.UUID.Compare)
	return found
}

// HasUncordonedDirectory reports whether the broker has a directory that is not cordoned.
func (b *Broker) HasUncordonedDirectory() bool {
	if len(b.Directories) == 0 || b.CordonedDirectories == nil {
		return true
	}
	return slices.ContainsFunc(b.Directories, func(d uuid.UUID) bool { return !b.isCordoned(d) })
}

func (b *Broker) isCordoned(d uuid.UUID) bool { return slices.Contains(b.CordonedDirectories, d) }

// mayLead returns a predicate for electable replicas, given the live brokers.
func (m *Machine) mayLead(alive func(BrokerID) bool) func(Partition, BrokerID) bool {
	return func(p Partition, id BrokerID) bool {
		b, found := m.next.broker(id)
		i := slices.Index(p.Replicas, id)
		return found && i >= 0 && alive(id) && b.Online(p.Directories[i])
	}
}

// usableBrokers returns the brokers that replicas can be placed on, by id. A stopping broker counts
// as fenced. Kafka leaves it out, so three brokers refuse three replicas during each stop.
func (m *Machine) usableBrokers() []usableBroker {
	var usable []usableBroker
	for id, b := range btree.All(m.next.brokers) {
		if b.HasUncordonedDirectory() {
			usable = append(usable, usableBroker{id, b.Rack, !m.next.active(id)})
		}
	}
	return usable
}
