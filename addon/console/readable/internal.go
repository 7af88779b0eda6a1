package readable

import (
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
)

// Internal returns the decoder of one of Kafka's internal topics, or nil for any other topic.
func Internal(topic string) Decoder {
	switch topic {
	case "__consumer_offsets":
		return internalDecoder(parseGroupRecord)
	case "__transaction_state":
		return internalDecoder(parseTransactionRecord)
	case "__share_group_state":
		return internalDecoder(parseShareRecord)
	}
	return nil
}

// internalKey has the fields of all keys.
type internalKey struct {
	Type            string `json:"type"` // Kafka's name of the schema; empty if it is unknown
	Group           string `json:"group,omitempty"`
	TransactionalID string `json:"transactionalId,omitempty"`
	Item            string `json:"item,omitempty"`
	Topic           string `json:"topic,omitempty"`
	TopicID         string `json:"topicId,omitempty"`
	Partition       *int32 `json:"partition,omitempty"`
}

// summary returns the key as in "billing orders-2".
func (k internalKey) summary() *Summary {
	subject := k.Item
	if k.Partition != nil {
		subject = fmt.Sprintf("%s-%d", cmp.Or(k.Topic, k.TopicID), *k.Partition)
	}
	return &Summary{Label: k.Type, Text: []byte(strings.TrimSpace(cmp.Or(k.Group, k.TransactionalID) + " " + subject))}
}

// internalDecoder leaves records of unknown types, and the values of tombstones, as they are.
func internalDecoder(parse func(key, value []byte) (internalKey, any, error)) Decoder {
	encode := func(v any) *Decoded {
		encoded, err := json.Marshal(v, json.Deterministic(true), jsontext.AllowInvalidUTF8(true))
		return &Decoded{Format: "Kafka", JSON: encoded, Err: err}
	}
	return func(r *kgo.Record) (key, value *Decoded) {
		parsedKey, parsedValue, err := parse(r.Key, r.Value)
		if parsedKey.Type == "" {
			return nil, nil
		}
		key = encode(parsedKey)
		key.Gist = parsedKey.summary()
		switch {
		case r.Value == nil:
			return key, nil
		case err != nil:
			return key, &Decoded{Format: "Kafka", Err: err}
		}
		return key, encode(plain(reflect.ValueOf(parsedValue)))
	}
}

func parseGroupRecord(key, value []byte) (internalKey, any, error) {
	k, err := logrecord.ParseGroupKey(key)
	switch {
	case err != nil || !k.Known() && !k.IsGroupState():
		return internalKey{}, nil, err
	case k.IsOffsetCommit():
		v, err := logrecord.ParseOffsetCommitValue(value)
		return internalKey{Type: "OffsetCommit", Group: k.Group, Topic: k.Topic, Partition: &k.Partition}, v, err
	case k.IsGroupState():
		k, v, err := logrecord.ParseGroupState(key, value)
		if err != nil {
			return internalKey{}, nil, err
		}
		return internalKey{Type: k.Schema(), Group: k.Group, Item: k.Item}, v, nil
	}
	v, err := logrecord.ParseGroupMetadataValue(value)
	return internalKey{Type: "GroupMetadata", Group: k.Group}, v, err
}

func parseTransactionRecord(key, value []byte) (internalKey, any, error) {
	k, err := logrecord.ParseTransactionKey(key)
	if err != nil || !k.Known() {
		return internalKey{}, nil, err
	}
	v, err := logrecord.ParseTransactionValue(value)
	return internalKey{Type: "TransactionLog", TransactionalID: k.TransactionalID}, v, err
}

func parseShareRecord(key, value []byte) (internalKey, any, error) {
	r, err := logrecord.ParseShareRecord(key, value)
	if err != nil || !r.Known() {
		return internalKey{}, nil, err
	}
	k := internalKey{Type: "ShareSnapshot", Group: r.Key.Group, TopicID: r.Key.Topic.String(), Partition: &r.Key.Partition}
	if r.Type == logrecord.KeyShareUpdate {
		k.Type = "ShareUpdate"
	}
	return k, r.Value, nil
}

// object is a JSON object that keeps the order of its members.
type object []field

type field struct {
	name  string
	value any
}

// MarshalJSONTo implements json.MarshalerTo.
func (o object) MarshalJSONTo(to *jsontext.Encoder) error {
	err := to.WriteToken(jsontext.BeginObject)
	for _, f := range o {
		if err == nil {
			err = to.WriteToken(jsontext.String(f.name))
		}
		if err == nil {
			err = json.MarshalEncode(to, f.value)
		}
	}
	if err != nil {
		return err
	}
	return to.WriteToken(jsontext.EndObject)
}

// plain converts a parsed value for encoding, with the field names of Kafka's JSON output and with
// IDs and states as text.
func plain(v reflect.Value) any {
	switch kind := v.Kind(); {
	case !v.IsValid():
		return nil
	case kind == reflect.Pointer || kind == reflect.Interface:
		return plain(v.Elem())
	case kind == reflect.Array && v.CanConvert(reflect.TypeFor[uuid.UUID]()):
		return v.Convert(reflect.TypeFor[uuid.UUID]()).Interface().(uuid.UUID).String()
	case kind == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8:
		elements := make([]any, v.Len())
		for i := range elements {
			elements[i] = plain(v.Index(i))
		}
		return elements
	case kind == reflect.Struct:
		var o object
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.IsExported() && f.Name != "UnknownTags" {
				o = append(o, field{fieldName(f.Name), plain(v.Field(i))})
			}
		}
		return o
	}
	if named, isNamed := v.Interface().(interface{ String() string }); isNamed {
		return named.String()
	}
	return v.Interface()
}

// fieldName turns TopicID into topicId.
func fieldName(name string) string {
	name = strings.ReplaceAll(name, "ID", "Id")
	return strings.ToLower(name[:1]) + name[1:]
}
