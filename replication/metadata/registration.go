package metadata

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/ext/losswire"
	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
	"sluice/replication/internal/btree"
)

// RegisterBroker registers a broker as fenced, after removing any previous incarnation from its
// leaderships and ISRs. The response is a *kmsg.BrokerRegistrationResponse.
func RegisterBroker(req *kmsg.BrokerRegistrationRequest) Op {
	return func(m *Machine, nowMs int64) (Result, error) {
		resp := req.ResponseKind().(*kmsg.BrokerRegistrationResponse)
		record, rejected := m.checkRegistration(req, nowMs)
		if rejected != nil {
			resp.ErrorCode, resp.BrokerEpoch = rejected.Code, -1
			refusal := Result{Response: resp}
			if b, listens := m.shouldListen(BrokerID(req.BrokerID)); listens && rejected.Code == kerr.DuplicateBrokerRegistration.Code {
				refusal.Rivalled = &SilentBroker{b.ID, b.Epoch, m.sessions[b.ID].contactMs, b.Endpoints}
			}
			return refusal, nil //nolint:nilerr // the rejection is in the response
		}
		var records []logrecord.ClusterRecord
		before, known := m.next.broker(BrokerID(req.BrokerID))
		if known && before.IncarnationID == req.IncarnationID {
			record.Fenced, record.InControlledShutdown, record.BrokerEpoch = before.Fenced, before.InControlledShutdown, int64(before.Epoch)
		} else {
			records = m.endIncarnation(BrokerID(req.BrokerID), intactTopics(req, before))
			record.BrokerEpoch = m.NextOffset()
		}
		resp.BrokerEpoch = record.BrokerEpoch
		return Result{
			Records: append(records, record), Response: resp, Splittable: true,
			session: &sessionUpdate{broker: BrokerID(req.BrokerID), epoch: BrokerEpoch(record.BrokerEpoch), nowMs: nowMs, metadataOffset: -1},
		}, nil
	}
}

func (m *Machine) checkRegistration(req *kmsg.BrokerRegistrationRequest, nowMs int64) (*logrecord.RegisterBrokerRecord, *Error) {
	if req.ClusterID != m.settings.ClusterID {
		return nil, reject(kerr.InconsistentClusterID, "Expected cluster ID %s, but got cluster ID %s", m.settings.ClusterID, req.ClusterID)
	}
	id := BrokerID(req.BrokerID)
	if before, known := m.next.broker(id); known && before.IncarnationID != req.IncarnationID && m.validSession(id, before.Epoch, nowMs) && !m.hasRestarted(before, req, nowMs) {
		return nil, reject(kerr.DuplicateBrokerRegistration, "Another broker is registered with that broker id. If the broker was recently restarted this should self-resolve once the heartbeat manager expires the broker's session.")
	}
	if req.IsMigratingZkBroker {
		return nil, reject(kerr.BrokerIDNotRegistered, "Controller does not support registering ZK brokers.")
	}
	record := logrecord.NewRegisterBrokerRecord()
	record.BrokerID, record.IncarnationID, record.Rack = req.BrokerID, req.IncarnationID, req.Rack
	if m.next.metadataVersion() >= levelDirectories {
		if rejected := m.checkDirectories(id, req.LogDirs); rejected != nil {
			return nil, rejected
		}
		for _, d := range req.LogDirs {
			record.LogDirs = append(record.LogDirs, d)
		}
	}
	for _, l := range req.Listeners {
		record.EndPoints = append(record.EndPoints, logrecord.Endpoint{Name: l.Name, Host: l.Host, Port: l.Port, SecurityProtocol: l.SecurityProtocol})
	}
	supported := map[string]bool{}
	for _, f := range req.Features {
		supported[f.Name] = true
		if rejected := m.checkFeature(f.Name, f.MinSupportedVersion, f.MaxSupportedVersion); rejected != nil {
			return nil, rejected
		}
		record.Features = append(record.Features, logrecord.FeatureRange{Name: f.Name, MinSupportedVersion: f.MinSupportedVersion, MaxSupportedVersion: f.MaxSupportedVersion})
	}
	if !supported[FeatureMetadataVersion] {
		return nil, reject(kerr.InvalidRegistration, "Request features do not contain 'metadata.version'")
	}
	for name := range btree.All(m.next.features) {
		if f, known := m.feature(name); !supported[name] && !(known && f.Unserved) {
			if rejected := m.checkFeature(name, 0, 0); rejected != nil {
				return nil, rejected
			}
		}
	}
	return record, nil
}

// hasRestarted reports whether a registration comes from the successor of a broker whose session goes on. A
// probe may never tell, as when a listener is advertised as localhost. But a process with the same directories
// and addresses holds their locks and ports. A copy of the disk on another host has other addresses.
func (m *Machine) hasRestarted(before *Broker, req *kmsg.BrokerRegistrationRequest, nowMs int64) bool {
	sameDisks := slices.ContainsFunc(req.LogDirs, func(d [16]byte) bool { return slices.Contains(before.Directories, uuid.UUID(d)) })
	moved := slices.ContainsFunc(req.Listeners, func(l kmsg.BrokerRegistrationRequestListener) bool {
		at := before.Endpoints[l.Name]
		return at.Host != l.Host || at.Port != l.Port
	})
	return sameDisks && !moved && m.settings.HasEnded != nil && m.settings.HasEnded(before, nowMs-m.sessions[before.ID].contactMs)
}

func (m *Machine) checkFeature(name string, lowest, highest int16) *Error {
	if level := m.next.level(name); level < lowest || level > highest {
		return reject(kerr.UnsupportedVersion, "Unable to register because the broker does not support finalized version %d of %s. The broker wants a version between %d and %d, inclusive.", level, name, lowest, highest)
	}
	return nil
}

func (m *Machine) checkDirectories(broker BrokerID, directories [][16]byte) *Error {
	if len(directories) == 0 {
		return reject(kerr.InvalidRegistration, "No directories specified in request")
	}
	if slices.ContainsFunc(directories, func(d [16]byte) bool { return uuid.UUID(d).IsReserved() }) {
		return reject(kerr.InvalidRegistration, "Reserved directory ID in request")
	}
	seen := map[[16]byte]bool{}
	for _, d := range directories {
		if seen[d] {
			return reject(kerr.InvalidRegistration, "Duplicate directory ID in request")
		}
		seen[d] = true
	}
	for id, b := range btree.All(m.next.brokers) {
		if id == broker {
			continue
		}
		for _, d := range directories {
			if slices.Contains(b.Directories, uuid.UUID(d)) {
				return reject(kerr.InvalidRegistration, "Broker %d is already registered with directory %s", id, uuid.UUID(d))
			}
		}
	}
	return nil
}

// intactTopics returns whether a restarted broker still has every record of a topic that it has
// confirmed. before is its last registration, or nil. A disk that names another epoch is an older copy.
func intactTopics(req *kmsg.BrokerRegistrationRequest, before *Broker) func(topic uuid.UUID) bool {
	epoch, unsynced := req.PreviousBrokerEpoch, map[uuid.UUID]bool{}
	if crash, ok := losswire.GetCrash(&req.UnknownTags); ok {
		epoch = crash.BrokerEpoch
		for _, topic := range crash.Unsynced {
			unsynced[topic] = true
		}
	}
	sameDisks := before != nil && req.Version >= 3 && epoch == int64(before.Epoch)
	return func(topic uuid.UUID) bool { return sameDisks && !unsynced[topic] }
}

// endIncarnation removes a restarted broker from its leaderships and ISRs. Where it may have lost
// records, it also leaves the ELRs.
func (m *Machine) endIncarnation(id BrokerID, intact func(topic uuid.UUID) bool) []logrecord.ClusterRecord {
	mayHaveLost := func(t *Topic) bool { return m.next.elrEnabled() && !intact(t.ID) }
	complete := m.leaderChangesOf(leaderChange{remove: id, add: NoBroker, unclean: NoBroker}, func(t *Topic, i int32) bool {
		return slices.Contains(t.Partitions[i].ISR, id) && !mayHaveLost(t)
	})
	return append(complete, m.leaderChangesOf(leaderChange{unclean: id, remove: NoBroker, add: NoBroker}, func(t *Topic, i int32) bool {
		return (slices.Contains(t.Partitions[i].ISR, id) || slices.Contains(t.Partitions[i].ELR, id)) && mayHaveLost(t)
	})...)
}

// RegisterController registers the node's controller; it has no response.
func RegisterController(record *logrecord.RegisterControllerRecord) Op {
	return func(m *Machine, _ int64) (Result, error) {
		return Result{Records: m.registerController(record), Splittable: true}, nil
	}
}

// ControllerRegistration registers a controller of the quorum. The response is a
// *kmsg.ControllerRegistrationResponse.
func ControllerRegistration(req *kmsg.ControllerRegistrationRequest) Op {
	return func(m *Machine, _ int64) (Result, error) {
		if m.next.metadataVersion() < LevelControllerRegistration {
			return Result{}, reject(kerr.UnsupportedVersion, "The current MetadataVersion is too old to support controller registrations.")
		}
		record := &logrecord.RegisterControllerRecord{ControllerID: req.ControllerID, IncarnationID: req.IncarnationID}
		for _, l := range req.Listeners {
			record.EndPoints = append(record.EndPoints, logrecord.Endpoint{Name: l.Name, Host: l.Host, Port: l.Port, SecurityProtocol: l.SecurityProtocol})
		}
		for _, f := range req.Features {
			record.Features = append(record.Features, logrecord.FeatureRange{Name: f.Name, MinSupportedVersion: f.MinSupportedVersion, MaxSupportedVersion: f.MaxSupportedVersion})
		}
		resp := req.ResponseKind().(*kmsg.ControllerRegistrationResponse)
		resp.ErrorMessage = new(string) // Kafka sends "", not null
		return Result{Records: m.registerController(record), Response: resp, Splittable: true}, nil
	}
}

// UnregisterController removes a controller's registration. The response is a
// *kmsg.UnregisterControllerResponse.
func UnregisterController(req *kmsg.UnregisterControllerRequest) Op {
	return func(m *Machine, _ int64) (Result, error) {
		id := BrokerID(req.ControllerID)
		if id == m.settings.NodeID {
			return Result{}, reject(kerr.InvalidRequest, "Controller cannot unregister itself while it is active.")
		}
		if m.next.metadataVersion() < levelControllerRemoval {
			return Result{}, reject(kerr.UnsupportedVersion, "The current MetadataVersion is too old to support controller unregistration.")
		}
		if _, known := btree.Get(m.next.controllers, id); !known {
			return Result{}, reject(kerr.ControllerIDNotRegistered, "Controller ID %d is not currently registered.", id)
		}
		resp := req.ResponseKind().(*kmsg.UnregisterControllerResponse)
		resp.ErrorMessage = new(string) // Kafka sends "", not null
		return Result{Records: []logrecord.ClusterRecord{&logrecord.UnregisterControllerRecord{ControllerID: req.ControllerID}}, Response: resp}, nil
	}
}

// UnregisterBroker removes a broker's registration. The response is a *kmsg.UnregisterBrokerResponse.
func UnregisterBroker(req *kmsg.UnregisterBrokerRequest) Op {
	return func(m *Machine, _ int64) (Result, error) {
		resp := req.ResponseKind().(*kmsg.UnregisterBrokerResponse)
		id := BrokerID(req.BrokerID)
		b, known := m.next.broker(id)
		if !known {
			rejected := reject(kerr.BrokerIDNotRegistered, "Broker ID %d is not currently registered", id)
			resp.ErrorCode, resp.ErrorMessage = rejected.Code, rejected.message()
			return Result{Response: resp}, nil
		}
		records := m.leaderChanges(leaderChange{remove: id, add: NoBroker, unclean: NoBroker, unregistered: b}, func(p Partition) bool {
			return slices.Contains(p.Replicas, id)
		})
		resp.ErrorMessage = new(string) // Kafka sends "", not null
		records = append(records, m.stopAwaiting(id)...)
		records = append(records, &logrecord.UnregisterBrokerRecord{BrokerID: req.BrokerID, BrokerEpoch: int64(b.Epoch)})
		return Result{Records: records, Response: resp, Splittable: true}, nil
	}
}
