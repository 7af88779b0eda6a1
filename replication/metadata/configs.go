package metadata

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/ext/owntopic"
	"sluice/protocol/ext/queuewire"
	"sluice/protocol/logrecord"
	"sluice/replication/internal/btree"
)

// Configs that affect the controller's decisions.
const (
	configMinInSyncReplicas = "min.insync.replicas"
	configUncleanElection   = "unclean.leader.election.enable"
	configCordonedLogDirs   = "cordoned.log.dirs"
)

// maxConfigValue is the longest value that a ConfigRecord can hold, in bytes. Kafka counts
// characters, and its controller fails if it then cannot write the record.
const maxConfigValue = 32767

func (m *Machine) replayConfig(r *logrecord.ConfigRecord) error {
	key := ConfigResource{ResourceType(r.ResourceType), r.ResourceName}.key()
	before, _ := btree.Get(m.next.configs, key)
	next := maps.Clone(before)
	if next == nil {
		next = map[string]string{}
	}
	if r.Value == nil {
		delete(next, r.Name)
	} else {
		next[r.Name] = *r.Value
	}
	if len(next) == 0 {
		btree.Remove(&m.next.configs, m.edit, key)
	} else {
		btree.Put(&m.next.configs, m.edit, key, next)
	}
	m.touched.configs[key] = struct{}{}
	return nil
}

func (s *state) configsOf(r ConfigResource) map[string]string {
	c, _ := btree.Get(s.configs, r.key())
	return c
}

func (m *Machine) nodeConfigs() map[string]string {
	return m.next.configsOf(ConfigResource{BrokerResource, strconv.Itoa(int(m.settings.NodeID))})
}

func (m *Machine) clusterConfigs() map[string]string {
	return m.next.configsOf(ConfigResource{BrokerResource, ""})
}

// topicConfig returns a topic's effective dynamic value: its override, this node's value or the
// cluster default. It trims the value as brokers do, because values are stored as they were sent.
func (m *Machine) topicConfig(topic, name string) (string, bool) {
	for _, configs := range []map[string]string{m.next.configsOf(ConfigResource{TopicResource, topic}), m.nodeConfigs(), m.clusterConfigs()} {
		if value, set := configs[name]; set {
			return strings.TrimFunc(value, func(c rune) bool { return c <= ' ' }), true
		}
	}
	return "", false
}

func (m *Machine) uncleanElection(topic string) bool {
	if value, set := m.topicConfig(topic, configUncleanElection); set {
		return strings.EqualFold(value, "true")
	}
	return m.settings.UncleanLeaderElection
}

// A configEdit is one config of a resource after a change; a nil value removes it.
type configEdit struct {
	name  string
	value *string
}

// alterConfigs validates a change to one resource and returns its records. created is true if the
// same operation creates the resource.
func (m *Machine) alterConfigs(r ConfigResource, edits []configEdit, created bool) ([]logrecord.ClusterRecord, *Error) {
	before := m.next.configsOf(r)
	after := maps.Clone(before)
	if after == nil {
		after = map[string]string{}
	}
	var records []logrecord.ClusterRecord
	for _, e := range edits {
		if e.name == configMinInSyncReplicas && !created {
			stored, rejected := m.storedMinimum(r, e)
			if rejected != nil {
				return nil, rejected
			}
			if e.value == nil && stored.value != nil && *stored.value == before[e.name] {
				continue // it is unset already, and a record would clear the ELRs
			}
			e = stored
		}
		if rejected := m.checkEdit(r, e); rejected != nil {
			return nil, rejected
		}
		if e.value == nil {
			delete(after, e.name)
		} else {
			after[e.name] = *e.value
		}
		records = append(records, &logrecord.ConfigRecord{ResourceType: int8(r.Type), ResourceName: r.Name, Name: e.name, Value: e.value})
	}
	if rejected := cmp.Or(m.checkMirrorEdits(r, edits, before, after), m.validateConfigs(r, after)); rejected != nil {
		return nil, rejected
	}
	if !created {
		if rejected := m.exists(r); rejected != nil {
			return nil, rejected
		}
	}
	return records, nil
}

// checkEdit rejects edits that are invalid in the cluster's current state.
func (m *Machine) checkEdit(r ConfigResource, e configEdit) *Error {
	if r.Type == BrokerResource && e.name == configCordonedLogDirs && m.next.metadataVersion() < levelCordoned {
		return reject(kerr.InvalidConfig, "The cordoned.log.dirs configuration value cannot be set because it requires metadata.version >= 4.3-IV0")
	}
	if e.value != nil && len(*e.value) > maxConfigValue {
		return reject(kerr.InvalidConfig, "The configuration value cannot be added because it exceeds the maximum value size of 32767 bytes.")
	}
	return nil
}

func (m *Machine) checkOwnTopicConfigs(r ConfigResource, configs map[string]string) error {
	_, unprotected := m.next.BrokerWithout(owntopic.SealFeature)
	_, exists := m.next.topic(r.Name)
	before := m.next.configsOf(r)
	return cmp.Or(owntopic.CheckSealChange(r.Name, before, configs, exists, !unprotected), owntopic.CheckConfigs(r.Name, before, configs))
}

func (m *Machine) validateConfigs(r ConfigResource, configs map[string]string) *Error {
	var err error
	switch r.Type {
	case TopicResource:
		if r.Name == "" {
			return reject(kerr.InvalidRequest, "Default topic resources are not allowed.")
		}
		if rejected := ValidateTopicName(r.Name); rejected != nil {
			return rejected
		}
		if unsafe := m.checkOwnTopicConfigs(r, configs); unsafe != nil {
			return &Error{kerr.PolicyViolation.Code, unsafe.Error()}
		}
		err = m.settings.Configs.ValidateTopicConfigs(m.withoutKept(m.next.configsOf(r), configs))
		if err == nil {
			err = m.settings.Configs.ValidateTopicChange(m.next.configsOf(r), configs)
		}
	case BrokerResource:
		// The forwarding broker has validated the keys and values.
		return validateBrokerName(r.Name)
	case ClientMetricsResource:
		err = m.settings.Configs.ValidateClientMetricsConfigs(r.Name, configs)
	case GroupResource:
		if r.Name == "" {
			return reject(kerr.InvalidRequest, "Default group resources are not allowed.")
		}
		err = m.settings.Configs.ValidateGroupConfigs(configs)
	default:
		return reject(kerr.InvalidRequest, "Unknown resource type %s", r.Type)
	}
	return invalidConfig(err)
}

// withoutKept leaves out the unchanged overrides that only another release accepts. They would make the
// topic refuse every other change.
func (m *Machine) withoutKept(before, after map[string]string) map[string]string {
	checked := maps.Clone(after)
	maps.DeleteFunc(checked, func(name, value string) bool {
		stored, had := before[name]
		return had && stored == value && m.settings.Configs.OfOtherRelease(name, value)
	})
	return checked
}

func invalidConfig(err error) *Error {
	if err == nil {
		return nil
	}
	if own, ok := errors.AsType[*Error](err); ok {
		return own
	}
	return &Error{kerr.InvalidConfig.Code, err.Error()}
}

func validateBrokerName(name string) *Error {
	if name == "" {
		return nil
	}
	switch id, err := strconv.ParseInt(name, 10, 32); {
	case err != nil:
		return reject(kerr.InvalidRequest, "Unable to parse broker name as a base 10 number.")
	case id < 0:
		return reject(kerr.InvalidRequest, "Invalid negative broker ID.")
	}
	return nil
}

// exists checks that a topic or node exists. Groups and client metrics subscriptions need not.
func (m *Machine) exists(r ConfigResource) *Error {
	switch r.Type {
	case TopicResource:
		if _, found := m.next.topic(r.Name); !found {
			return reject(kerr.UnknownTopicOrPartition, "The topic '%s' does not exist.", r.Name)
		}
	case BrokerResource:
		if r.Name == "" {
			return nil
		}
		n, err := strconv.ParseInt(r.Name, 10, 32)
		if err != nil {
			return reject(kerr.InvalidRequest, "Invalid broker name %s", r.Name)
		}
		id := BrokerID(n)
		_, broker := m.next.broker(id)
		_, controller := btree.Get(m.next.controllers, id)
		if !broker && !controller && !slices.Contains(m.voters(), id) {
			return reject(kerr.BrokerIDNotRegistered, "No node with id %d found.", id)
		}
	}
	return nil
}

// clearELRsFor clears the ELRs after a change of min.insync.replicas, because they depend on the
// old value.
func (m *Machine) clearELRsFor(records []logrecord.ClusterRecord) (cleared []logrecord.ClusterRecord) {
	if !m.next.elrEnabled() {
		return nil
	}
	for _, r := range records {
		c, ok := r.(*logrecord.ConfigRecord)
		switch {
		case !ok || c.Name != configMinInSyncReplicas:
		case ResourceType(c.ResourceType) == TopicResource:
			cleared = append(cleared, &logrecord.ClearELRRecord{TopicName: c.ResourceName})
		default:
			cleared = append(cleared, &logrecord.ClearELRRecord{})
		}
	}
	return cleared
}

// incrementalEdits converts SET, DELETE, APPEND and SUBTRACT operations to edits.
func (m *Machine) incrementalEdits(r ConfigResource, ops []kmsg.IncrementalAlterConfigsRequestResourceConfig) ([]configEdit, *Error) {
	before := m.next.configsOf(r)
	var edits []configEdit
	at := map[string]int{} // the last operation on a key wins
	for i, op := range ops {
		at[op.Name] = i
	}
	for i, op := range ops {
		if at[op.Name] != i {
			continue
		}
		// Other resources have secrets, which a comparison would let a caller guess.
		expected := queuewire.Get[queuewire.Expect](&op.UnknownTags)
		if expected != nil && r.Type == GroupResource && string(expected.Value) != before[op.Name] {
			return nil, reject(kerr.InvalidUpdateVersion, "The config %s has another value.", op.Name)
		}
		value, rejected := m.applyOp(r, op, before)
		if rejected != nil {
			return nil, rejected
		}
		now, set := before[op.Name]
		if unchanged := set == (value != nil) && (value == nil || *value == now); unchanged && r.Type != BrokerResource {
			continue
		}
		edits = append(edits, configEdit{op.Name, value})
	}
	if r.Type == GroupResource {
		edits = append(edits, impliedEdits(ops, before)...)
	}
	return edits, nil
}

// impliedEdits makes the value that was set last the one that applies to a queue; see queuewire.Implied.
func impliedEdits(ops []kmsg.IncrementalAlterConfigsRequestResourceConfig, before map[string]string) (edits []configEdit) {
	change := map[string]string{}
	for _, op := range ops {
		change[op.Name] = ""
		if op.Op == kmsg.IncrementalAlterConfigOpSet && op.Value != nil {
			change[op.Name] = *op.Value
		}
	}
	implied := queuewire.Implied(before, change)
	for _, name := range slices.Sorted(maps.Keys(implied)) {
		edits = append(edits, configEdit{name, new(implied[name])})
	}
	return edits
}

func (m *Machine) applyOp(r ConfigResource, op kmsg.IncrementalAlterConfigsRequestResourceConfig, before map[string]string) (*string, *Error) {
	switch op.Op {
	case kmsg.IncrementalAlterConfigOpSet:
		return op.Value, nil
	case kmsg.IncrementalAlterConfigOpDelete:
		return nil, nil
	case kmsg.IncrementalAlterConfigOpAppend, kmsg.IncrementalAlterConfigOpSubtract:
	default:
		return nil, reject(kerr.InvalidRequest, "Unknown operation type %d for config %s", op.Op, op.Name)
	}
	isList, standard := m.settings.Configs.ListConfig(r.Type, op.Name)
	if !isList {
		return nil, reject(kerr.InvalidConfig, "Can't %s to key %s because its type is not LIST.", op.Op, op.Name)
	}
	if op.Value == nil {
		return nil, reject(kerr.InvalidRequest, "Null value not supported for %s of config %s", op.Op, op.Name)
	}
	now, set := before[op.Name]
	if !set {
		now = standard
	}
	parts := slices.DeleteFunc(strings.Split(now, ","), func(s string) bool { return s == "" })
	for value := range strings.SplitSeq(*op.Value, ",") {
		i := slices.Index(parts, value)
		switch {
		case op.Op == kmsg.IncrementalAlterConfigOpAppend && i < 0:
			parts = append(parts, value)
		case op.Op == kmsg.IncrementalAlterConfigOpSubtract && i >= 0:
			parts = slices.Delete(parts, i, i+1)
		}
	}
	joined := strings.Join(parts, ",")
	return &joined, nil
}

func (t ResourceType) String() string {
	switch t {
	case TopicResource:
		return "TOPIC"
	case BrokerResource:
		return "BROKER"
	case BrokerLoggerResource:
		return "BROKER_LOGGER"
	case ClientMetricsResource:
		return "CLIENT_METRICS"
	case GroupResource:
		return "GROUP"
	}
	return "UNKNOWN"
}

// knownResource reports whether the resource type is valid in a request.
func knownResource(t ResourceType) bool { return t.String() != "UNKNOWN" }
