// Package target finds the groups, topics and partitions in any Kafka request or response, and can
// fail a subset of a request. It relies on reflection and on kmsg's uniform field names, so it
// covers every API but is too slow for ordinary requests. The package has no state.
package target

import (
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// NoPartition is the Partition of a Target that is not a partition.
const NoPartition = -1

// Target is one thing that a message refers to. Names that do not apply are empty.
type Target struct {
	Group, Topic string
	Partition    int32
}

// Resolver returns the name of a topic ID, or "" if it is unknown.
type Resolver func(id [16]byte) string

// A list is a repeated field of requests, for whose elements the response has results.
type list struct {
	name    string // in the request
	results string // in the response
	scalar  string // the field of a result that holds the element, if that is not a struct
}

var lists = []list{
	{"Topics", "Topics", ""},
	{"TopicNames", "Topics", "Topic"},
	{"Partitions", "Partitions", "Partition"},
	{"Groups", "Groups", "Group"},
	{"GroupIDs", "Groups", "GroupID"},
	{"CoordinatorKeys", "Coordinators", "Key"},
	{"TransactionalIDs", "TransactionStates", "TransactionalID"},
	{"Transactions", "Transactions", ""},
	{"Markers", "Markers", ""},
	{"Resources", "Resources", ""},
	{"Entries", "Entries", ""},
	{"Creations", "Results", ""},
	{"Filters", "Results", ""},
	{"Deletions", "Results", ""},
	{"Upsertions", "Results", ""},
	{"Dirs", "", ""}, // AlterReplicaLogDirs: the response omits this level
}

// Of returns the innermost targets of a kmsg request or response. There is always at least one.
func (r Resolver) Of(message any) []Target {
	v := reflect.ValueOf(message).Elem()
	return r.collect(nil, v, r.enter(Target{Partition: NoPartition}, v, list{}))
}

func (r Resolver) collect(found []Target, v reflect.Value, t Target) []Target {
	before := len(found)
	for _, l := range lists {
		if elements := field(v, l.name); elements.Kind() == reflect.Slice {
			for _, element := range elements.Seq2() {
				found = r.collect(found, element, r.enter(t, element, l))
			}
		}
	}
	if len(found) == before {
		return append(found, t)
	}
	return found
}

// enter narrows t to an element of a list.
func (r Resolver) enter(t Target, element reflect.Value, l list) Target {
	if element.Kind() != reflect.Struct {
		return r.narrow(t, l.scalar, element)
	}
	for i := range element.NumField() {
		t = r.narrow(t, element.Type().Field(i).Name, reflect.Indirect(element.Field(i)))
	}
	if kind := field(element, "ResourceType"); kind.IsValid() {
		switch kind.Interface() {
		case kmsg.ConfigResourceTypeTopic:
			t.Topic = field(element, "ResourceName").String()
		case kmsg.ConfigResourceTypeGroupConfig:
			t.Group = field(element, "ResourceName").String()
		}
	}
	return t
}

func (r Resolver) narrow(t Target, name string, v reflect.Value) Target {
	switch {
	case name == "Partition":
		t.Partition = int32(v.Int())
	case !v.IsValid() || v.IsZero():
	case name == "Topic":
		t.Topic = v.String()
	case name == "TopicID" && t.Topic == "":
		t.Topic = r(v.Interface().([16]byte))
	case isGroupField(name):
		t.Group = v.String()
	}
	return t
}

func isGroupField(name string) bool {
	return name == "Group" || name == "GroupID" || name == "CoordinatorKey" || name == "Key"
}

// field returns the zero Value if v is not a struct with that field.
func field(v reflect.Value, name string) reflect.Value {
	if v.Kind() != reflect.Struct {
		return reflect.Value{}
	}
	return v.FieldByName(name)
}

// APIKey looks up an API by Kafka's or kmsg's name for it, in any letter case.
func APIKey(name string) (int16, bool) {
	if strings.EqualFold(name, "AlterPartitionReassignments") {
		return int16(kmsg.AlterPartitionAssignments), true
	}
	for key := range int16(kmsg.MaxKey + 1) {
		if strings.EqualFold(name, kmsg.NameForKey(key)) {
			return key, true
		}
	}
	return 0, false
}

// ErrorName returns Kafka's name of an error code other than 0.
func ErrorName(code int16) string {
	if code == kerr.NotLeaderForPartition.Code {
		return "NOT_LEADER_OR_FOLLOWER"
	}
	return kerr.TypedErrorForCode(code).Message
}

// ErrorCode looks up an error by Kafka's or kerr's name for it, in any letter case.
func ErrorCode(name string) (int16, bool) {
	const beyondLastCode = 256
	for code := kerr.UnknownServerError.Code; code < beyondLastCode; code++ {
		if code != 0 && (strings.EqualFold(name, ErrorName(code)) || strings.EqualFold(name, kerr.TypedErrorForCode(code).Message)) {
			return code, true
		}
	}
	return 0, false
}
