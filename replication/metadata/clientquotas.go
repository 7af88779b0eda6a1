package metadata

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logrecord"
	"sluice/replication/internal/btree"
)

// The entity types of client quotas.
const (
	QuotaUser     = "user"
	QuotaClientID = "client-id"
	QuotaIP       = "ip"
)

// The keys of ClientQuota.Values.
const (
	ProducerByteRate       = "producer_byte_rate"
	ConsumerByteRate       = "consumer_byte_rate"
	RequestPercentage      = "request_percentage"
	ControllerMutationRate = "controller_mutation_rate"
	ConnectionCreationRate = "connection_creation_rate"
)

var quotaDefinitions = map[string]struct {
	forIP       bool
	integerType string // as in Kafka's message; empty if fractions are allowed
	max         float64
}{
	ProducerByteRate:       {false, "a LONG", math.MaxInt64},
	ConsumerByteRate:       {false, "a LONG", math.MaxInt64},
	RequestPercentage:      {},
	ControllerMutationRate: {},
	ConnectionCreationRate: {true, "an INT", math.MaxInt32},
}

// A MutationQuota charges the partitions that one topic gains or loses, and reports whether the
// change may proceed (KIP-599). It must not block. nil allows everything.
type MutationQuota func(partitions int) bool

func (q MutationQuota) charge(partitions int) *Error {
	if q == nil || q(partitions) {
		return nil
	}
	return withoutMessage(kerr.ThrottlingQuotaExceeded)
}

// AlterClientQuotas sets and removes quotas (KIP-546). Each entity succeeds or fails as a whole.
// validHosts holds the names of the request's IP entities that are addresses or resolve to one.
func AlterClientQuotas(req *kmsg.AlterClientQuotasRequest, validHosts map[string]bool) Op {
	return func(m *Machine, _ int64) (Result, error) {
		resp := req.ResponseKind().(*kmsg.AlterClientQuotasResponse)
		var records []logrecord.ClusterRecord
		positions := map[string]int{}
		for _, entry := range req.Entries {
			entity := quotaEntityOf(entry.Entity)
			key := quotaKey(entity)
			at, repeated := positions[key]
			if !repeated {
				at, positions[key] = len(resp.Entries), len(resp.Entries)
				resp.Entries = append(resp.Entries, entity.responseEntry())
			}
			changes, err := m.alterQuota(entity, entry.Ops, validHosts)
			if repeated || hasDuplicateKey(entry.Ops) { // as in Kafka, the first mention still applies
				err = reject(kerr.InvalidRequest, "Ignoring duplicate entity %s", entity)
			}
			if err != nil {
				resp.Entries[at].ErrorCode, resp.Entries[at].ErrorMessage = err.Code, err.message()
			} else if records = append(records, changes...); len(records) > maxRecordsPerOp {
				return Result{}, errTooLarge
			}
		}
		if req.ValidateOnly {
			records = nil
		}
		return Result{Records: records, Response: resp}, nil
	}
}

func hasDuplicateKey(ops []kmsg.AlterClientQuotasRequestEntryOp) bool {
	keys := map[string]bool{}
	for _, op := range ops {
		keys[op.Key] = true
	}
	return len(keys) < len(ops)
}

// alterQuota returns a record for each value that changes.
func (m *Machine) alterQuota(
	entity quotaEntity, ops []kmsg.AlterClientQuotasRequestEntryOp, validHosts map[string]bool,
) ([]logrecord.ClusterRecord, *Error) {
	if err := entity.check(validHosts); err != nil {
		return nil, err
	}
	var current map[string]float64
	if q, found := btree.Get(m.next.security.quotas, quotaKey(entity)); found {
		current = q.Values
	}
	var records []logrecord.ClusterRecord
	for _, op := range ops {
		value, set := current[op.Key]
		if op.Remove {
			if set {
				records = append(records, &logrecord.ClientQuotaRecord{Entity: entity, QuotaKey: op.Key, Remove: true})
			}
			continue
		}
		if err := checkQuotaValue(op.Key, op.Value, entity.hasIP()); err != nil {
			return nil, err
		}
		if value != op.Value {
			records = append(records, &logrecord.ClientQuotaRecord{Entity: entity, QuotaKey: op.Key, Value: op.Value})
		}
	}
	return records, nil
}

func checkQuotaValue(key string, value float64, forIP bool) *Error {
	switch d, known := quotaDefinitions[key]; {
	case !known || d.forIP != forIP:
		return reject(kerr.InvalidRequest, "Invalid configuration key %s", key)
	case math.IsNaN(value) || math.IsInf(value, 0):
		return reject(kerr.InvalidRequest, "Quota %s must be a finite number", key)
	case value <= 0:
		return reject(kerr.InvalidRequest, "Quota %s must be greater than 0", key)
	case d.integerType == "":
	case value > d.max:
		return reject(kerr.InvalidRequest, "Proposed value for %s is too large for %s.", key, d.integerType)
	case math.Mod(value, 1) > 1e-6:
		return reject(kerr.InvalidRequest, "%s cannot be a fractional value.", key)
	}
	return nil
}

// quotaEntity has one part per entity type, sorted by type.
type quotaEntity []logrecord.QuotaEntity

// quotaEntityOf keeps the last name of a repeated type, as Kafka does.
func quotaEntityOf(parts []kmsg.AlterClientQuotasRequestEntryEntity) (entity quotaEntity) {
	names := map[string]*string{}
	for _, part := range parts {
		names[part.Type] = part.Name
	}
	for _, entityType := range slices.Sorted(maps.Keys(names)) {
		entity = append(entity, logrecord.QuotaEntity{EntityType: entityType, EntityName: names[entityType]})
	}
	return entity
}

func (e quotaEntity) hasIP() bool {
	return slices.ContainsFunc(e, func(part logrecord.QuotaEntity) bool { return part.EntityType == QuotaIP })
}

func (e quotaEntity) check(validHosts map[string]bool) *Error {
	for _, part := range e {
		if t := part.EntityType; t != QuotaUser && t != QuotaClientID && t != QuotaIP {
			return reject(kerr.InvalidRequest, "Unhandled client quota entity type: %s", t)
		}
		if part.EntityName != nil && *part.EntityName == "" {
			return reject(kerr.InvalidRequest, "Empty %s not supported", part.EntityType)
		}
	}
	switch {
	case len(e) == 0:
		return reject(kerr.InvalidRequest, "Invalid empty client quota entity")
	case !e.hasIP():
	case len(e) > 1:
		return reject(kerr.InvalidRequest, "Invalid quota entity combination, IP entity shouldnot be combined with User or ClientId")
	case e[0].EntityName != nil && !validHosts[*e[0].EntityName]:
		return reject(kerr.InvalidRequest, "%s is not a valid IP or resolvable host.", *e[0].EntityName)
	}
	return nil
}

func (e quotaEntity) responseEntry() (out kmsg.AlterClientQuotasResponseEntry) {
	for _, part := range e {
		out.Entity = append(out.Entity, kmsg.AlterClientQuotasResponseEntryEntity{Type: part.EntityType, Name: part.EntityName})
	}
	return out
}

// String formats the entity as Kafka's messages do.
func (e quotaEntity) String() string {
	var parts []string
	for _, part := range e {
		parts = append(parts, part.EntityType+"="+*cmp.Or(part.EntityName, new("null")))
	}
	return "ClientQuotaEntity(entries={" + strings.Join(parts, ", ") + "})"
}
