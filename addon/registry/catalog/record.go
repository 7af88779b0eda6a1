package catalog

// The records of _schemas, in Confluent's format: docs/reference/formats/topics.md.

import (
	"bytes"
	"encoding/json"

	"sluice/addon/registry/schema"
	"sluice/internal/assert"
	"sluice/protocol/ext/idepoch"
)

// Record is a record of _schemas. A nil Value is a tombstone.
type Record struct{ Key, Value []byte }

// The types of keys.
const (
	schemaKey        = "SCHEMA"
	configKey        = "CONFIG"
	modeKey          = "MODE"
	deleteSubjectKey = "DELETE_SUBJECT"
	clearSubjectKey  = "CLEAR_SUBJECT"
	contextKey       = "CONTEXT"
	// noopKey is Confluent's barrier, whose value it ignores. Ours holds a context's highest ID, or its ID epoch.
	noopKey = "NOOP"
)

const defaultTenant = "default"

// key is a decoded key, whatever its spelling. The order of its fields is the order in the log.
type key struct {
	Type    string `json:"keytype"`
	Subject string `json:"subject,omitempty"`
	Version int32  `json:"version,omitempty"`
	Tenant  string `json:"tenant,omitempty"`
	Context string `json:"context,omitempty"`
}

func (k key) encode() []byte {
	withMagic := struct {
		key
		Magic int `json:"magic"`
	}{key: k}
	if k.Type == schemaKey {
		withMagic.Magic = 1
	}
	return encode(withMagic)
}

func keyOfVersion(v *Version) key { return key{Type: schemaKey, Subject: v.Subject, Version: v.Number} }

// VersionKey returns the key of the record of a subject's version.
func VersionKey(subject string, number int32) []byte {
	return key{Type: schemaKey, Subject: subject, Version: number}.encode()
}

func keyOfContext(context string) key {
	return key{Type: contextKey, Tenant: defaultTenant, Context: context}
}

type schemaValue struct {
	Subject string `json:"subject"`
	Version int32  `json:"version"`
	ID      int32  `json:"id"`
	// MD5 is the GUID, where it does not follow from the other fields.
	MD5 []byte `json:"md5,omitempty"`
	Definition
	Deleted bool `json:"deleted"`
}

type configValue struct {
	Subject string `json:"subject,omitempty"`
	Config
}

type modeValue struct {
	Subject string `json:"subject,omitempty"`
	Mode    Mode   `json:"mode"`
}

// subjectValue is the value of CLEAR_SUBJECT and, with the highest version that it covers, of
// DELETE_SUBJECT.
type subjectValue struct {
	Subject string `json:"subject,omitempty"`
	Version int32  `json:"version,omitempty"`
}

type contextValue struct {
	Tenant  string `json:"tenant"`
	Context string `json:"context"`
}

type noopValue struct {
	HighestID int32 `json:"highestId"`
	// IDEpoch says that the context's IDs have skipped those that were lost before that epoch.
	IDEpoch idepoch.Epoch `json:"idEpoch,omitempty"`
}

func valueOfVersion(v *Version) schemaValue {
	value := schemaValue{Subject: v.Subject, Version: v.Number, ID: v.ID, Definition: *v.Whole(), Deleted: v.Deleted}
	if v.Type == schema.Avro {
		value.Type = "" // the default, which servers from before the other formats expect
	}
	if v.GUID != value.guid() {
		value.MD5 = v.GUID[:]
	}
	return value
}

func encode(v any) []byte {
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(v)
	assert.That(err == nil, "a registry record has a type that JSON cannot encode")
	return bytes.TrimSuffix(b.Bytes(), []byte("\n"))
}

// Bytes returns the estimated memory of the catalog.
func (c *Catalog) Bytes() int64 { return int64(c.bytes) }

// Within returns the same catalog for a node whose memory holds so many bytes of it.
func (c *Catalog) Within(bytes int64) *Catalog {
	limited := *c
	limited.roomBytes = int(min(bytes, MaxBytes))
	return &limited
}

// checkRoom refuses a change that adds to a full catalog.
func (c *Catalog) checkRoom() error {
	switch {
	case c.bytes >= MaxBytes:
		return Errorf(NotPermitted, "The registry is full: its limit is %d MiB. Delete unused subjects permanently.", MaxBytes>>20)
	case c.roomBytes > 0 && c.bytes >= c.roomBytes:
		return Errorf(NotPermitted,
			"The registry is full: the node's memory holds %d MiB of schemas. Add memory, or delete unused subjects permanently.", c.roomBytes>>20)
	}
	return nil
}
