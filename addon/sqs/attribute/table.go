package attribute

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"sluice/addon/sqs/sqswire"
	"sluice/internal/strictjson"
	"sluice/protocol/ext/queuewire"
)

// row is one attribute.
type row struct {
	fifoOnly bool
	// get returns the value, or "" if the queue has none.
	get func(s *Settings, region string) string
	// set parses a value. It is nil for an attribute that cannot be set.
	set func(s *Settings, value string) error
	// store puts the value into the group's configs, where "" removes one. It is nil for those in Own.
	store func(s *Settings, configs map[string]string)
}

// table is the only list of the attributes that Settings holds.
var table = map[string]row{
	"VisibilityTimeout":             number(func(s *Settings) *int64 { return &s.Visibility }, 0, MaxVisibility).storedBy(storeVisibility),
	"DelaySeconds":                  number(func(s *Settings) *int64 { return &s.Delay }, 0, sqswire.MaxDelaySeconds).storedBy(storeDelay),
	"MessageRetentionPeriod":        number(func(s *Settings) *int64 { return &s.Retention }, 60, maxRetention).storedBy(storeRetention),
	"MaximumMessageSize":            number(func(s *Settings) *int64 { return &s.MaxBytes }, 1024, sqswire.MaxBytes),
	"ReceiveMessageWaitTimeSeconds": number(func(s *Settings) *int64 { return &s.Wait }, 0, MaxWait),
	"CreatedTimestamp":              {get: func(s *Settings, _ string) string { return fmt.Sprint(s.Created) }},
	"LastModifiedTimestamp":         {get: func(s *Settings, _ string) string { return fmt.Sprint(s.Modified) }},

	"RedrivePolicy":      {get: getRedrive, set: setRedrive, store: storeRedrive},
	"RedriveAllowPolicy": document(func(s *Settings) *string { return &s.AllowPolicy }, checkAllowPolicy),
	"Policy":             document(func(s *Settings) *string { return &s.Policy }, func(string) error { return nil }),

	fifoQueue:                   flag(func(s *Settings) *bool { return &s.FIFO }).onFIFO(),
	"ContentBasedDeduplication": flag(func(s *Settings) *bool { return &s.ContentDedup }).onFIFO(),
	"DeduplicationScope":        choice(func(s *Settings) *string { return &s.DedupScope }, "queue", ScopeGroup).onFIFO(),
	"FifoThroughputLimit":       choice(func(s *Settings) *string { return &s.ThroughputLimit }, "perQueue", "perMessageGroupId").onFIFO(),

	"SqsManagedSseEnabled":         flag(func(s *Settings) *bool { return &s.ManagedSSE }),
	"KmsMasterKeyId":               {get: func(s *Settings, _ string) string { return s.KMSKey }, set: setKMSKey},
	"KmsDataKeyReusePeriodSeconds": number(func(s *Settings) *int64 { return &s.KeyReuse }, 60, 24*60*60).shownBy(getKeyReuse),
}

const fifoQueue = "FifoQueue"

// maxDocumentBytes limits a policy.
const maxDocumentBytes = 8192

func (r row) storedBy(store func(*Settings, map[string]string)) row {
	r.store = store
	return r
}

func (r row) onFIFO() row {
	r.fifoOnly = true
	return r
}

func (r row) shownBy(get func(*Settings, string) string) row {
	r.get = get
	return r
}

func number(field func(*Settings) *int64, low, high int64) row {
	return row{
		get: func(s *Settings, _ string) string { return strconv.FormatInt(*field(s), 10) },
		set: func(s *Settings, value string) error {
			n, err := strconv.ParseInt(value, 10, 64)
			if err != nil || n < low || n > high {
				return fmt.Errorf("it must be a number from %d to %d", low, high)
			}
			*field(s) = n
			return nil
		},
	}
}

func flag(field func(*Settings) *bool) row {
	return row{
		get: func(s *Settings, _ string) string { return strconv.FormatBool(*field(s)) },
		set: func(s *Settings, value string) error {
			if !strings.EqualFold(value, "true") && !strings.EqualFold(value, "false") {
				return errors.New("it must be true or false")
			}
			*field(s) = strings.EqualFold(value, "true")
			return nil
		},
	}
}

func choice(field func(*Settings) *string, values ...string) row {
	return row{
		get: func(s *Settings, _ string) string { return *field(s) },
		set: func(s *Settings, value string) error {
			if !slices.Contains(values, value) {
				return fmt.Errorf("it must be %s", strings.Join(values, " or "))
			}
			*field(s) = value
			return nil
		},
	}
}

// document is a JSON object, which "" removes.
func document(field func(*Settings) *string, check func(string) error) row {
	return row{
		get: func(s *Settings, _ string) string { return *field(s) },
		set: func(s *Settings, value string) error {
			if value != "" && (len(value) > maxDocumentBytes || strictjson.UnmarshalForeign([]byte(value), new(struct{})) != nil) {
				return fmt.Errorf("it must be a JSON object of at most %d bytes", maxDocumentBytes)
			}
			*field(s) = value
			return check(value)
		},
	}
}

// setKMSKey replaces the other kind of encryption, unless the same request then sets that too.
func setKMSKey(s *Settings, value string) error {
	s.KMSKey = value
	s.ManagedSSE = s.ManagedSSE && value == ""
	return nil
}

// getKeyReuse shows the default only beside a key.
func getKeyReuse(s *Settings, _ string) string {
	const byDefault = 300
	seconds := cmp.Or(s.KeyReuse, byDefault)
	if seconds == byDefault && s.KMSKey == "" {
		return ""
	}
	return strconv.FormatInt(seconds, 10)
}

// RefuseEncryption fails if a client sets attributes that ask for encryption.
func RefuseEncryption(values map[string]string) error {
	name := "KmsMasterKeyId"
	if strings.EqualFold(values["SqsManagedSseEnabled"], "true") {
		name = "SqsManagedSseEnabled"
	}
	if values[name] == "" {
		return nil
	}
	return sqswire.InvalidAttributeValue.Errorf("Invalid value for the parameter %s. Reason: the broker does not encrypt messages; encrypt its disks instead.", name)
}

// RefuseDenial fails if a client sets a policy that denies something, which the broker would still allow.
func RefuseDenial(values map[string]string) error {
	type statement struct{ Effect string }
	var several struct{ Statement []statement }
	var one struct{ Statement statement }
	// A policy has either form. Unlike strictjson, this decoder reads on after a value of the wrong type,
	// which would otherwise hide a later denial.
	_ = json.Unmarshal([]byte(values["Policy"]), &several)
	_ = json.Unmarshal([]byte(values["Policy"]), &one)
	if !slices.ContainsFunc(append(several.Statement, one.Statement), func(s statement) bool { return strings.EqualFold(s.Effect, "Deny") }) {
		return nil
	}
	return sqswire.InvalidAttributeValue.Errorf("Invalid value for the parameter Policy. Reason: the broker does not enforce a Deny; use ACLs instead.")
}

// RefuseFIFOFlags fails if a client gives a standard queue the flags of a FIFO queue. With accepts them
// if they are false, but Amazon does not.
func (s Settings) RefuseFIFOFlags(values map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if table[name].fifoOnly && !s.FIFO {
			return Unknown(name)
		}
	}
	return nil
}

func milliseconds(seconds int64) string { return strconv.FormatInt(seconds*1000, 10) }

func storeVisibility(s *Settings, configs map[string]string) {
	configs[queuewire.LockMs] = milliseconds(max(s.Visibility, 1))
}

func storeDelay(s *Settings, configs map[string]string) {
	configs[queuewire.DelayMs] = milliseconds(s.Delay)
}

func storeRetention(s *Settings, configs map[string]string) {
	configs[queuewire.TTLMs] = milliseconds(s.Retention)
	configs[queuewire.TTLAction] = "drop"
}

// Known reports whether Settings holds an attribute.
func Known(name string) bool {
	_, known := table[name]
	return known
}

// Unknown returns the error for the name of an attribute.
func Unknown(name string) error {
	return sqswire.InvalidAttributeName.Errorf("Unknown Attribute %s.", name)
}

// Values returns the attributes that the queue has.
func (s Settings) Values(region string) map[string]string {
	values := map[string]string{}
	for name, r := range table {
		if value := r.get(&s, region); value != "" && (s.FIFO || !r.fifoOnly) {
			values[name] = value
		}
	}
	return values
}

// With returns the settings after a client has set some attributes.
func (s Settings) With(values map[string]string) (Settings, error) {
	names := slices.Sorted(maps.Keys(values))
	for _, name := range names {
		set := table[name].set
		if set == nil {
			return s, Unknown(name)
		}
		if err := set(&s, values[name]); err != nil {
			return s, sqswire.InvalidAttributeValue.Errorf("Invalid value for the parameter %s. Reason: %v.", name, err)
		}
	}
	for _, name := range names { // only now is the type of queue known
		switch {
		case s.FIFO || !table[name].fifoOnly, strings.EqualFold(values[name], "false"):
		case name == "DeduplicationScope" || name == "FifoThroughputLimit":
			return s, sqswire.InvalidAttributeName.Errorf("You can specify the %s only when FifoQueue is set to true.", name)
		default:
			return s, Unknown(name)
		}
	}
	_, newRetention := values["MessageRetentionPeriod"]
	_, newDelay := values["DelaySeconds"]
	if (newRetention || newDelay) && s.Retention <= s.Delay {
		return s, sqswire.InvalidAttributeValue.Errorf("Invalid value for the parameter MessageRetentionPeriod. Reason: It must exceed DelaySeconds.")
	}
	if s.ManagedSSE && s.KMSKey != "" {
		return s, sqswire.InvalidAttributeName.Errorf("You can use one type of server-side encryption (SSE) at one time. You can either enable KMS SSE or SQS SSE.")
	}
	s.NoVisibility = s.Visibility == 0
	return s, nil
}

// Configs returns the group configs that hold the named attributes, and all those in Own. A config
// whose value is "" must be removed.
func (s Settings) Configs(names ...string) map[string]string {
	own, _ := json.Marshal(s.Own) // plain data always encodes
	configs := map[string]string{queuewire.SQSAttributes: string(own)}
	for _, name := range names {
		if store := table[name].store; store != nil {
			store(&s, configs)
		}
	}
	return configs
}

// AllConfigs returns the group configs of a new queue, apart from those that make it FIFO.
func (s Settings) AllConfigs() map[string]string {
	configs := s.Configs(slices.Collect(maps.Keys(table))...)
	maps.DeleteFunc(configs, func(_, value string) bool { return value == "" })
	return configs
}
