package target

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Scope is the kinds of target that the requests of an API can have, in any version.
type Scope struct{ Group, Topic, Partition bool }

// ScopeOf returns the scope of an API key from APIKey.
func ScopeOf(key int16) Scope {
	s := Scope{Partition: key == kmsg.Metadata.Int16()} // a topic implies its partitions
	s.add(reflect.TypeOf(kmsg.RequestForKey(key)).Elem(), list{})
	return s
}

// add visits the types of the values that Resolver.collect visits.
func (s *Scope) add(element reflect.Type, l list) {
	if element.Kind() != reflect.Struct {
		s.addField(l.scalar)
		return
	}
	for f := range element.Fields() {
		s.addField(f.Name)
		if f.Type == reflect.TypeFor[kmsg.ConfigResourceType]() {
			s.Group, s.Topic = true, true
		}
	}
	for _, inner := range lists {
		if f, ok := element.FieldByName(inner.name); ok && f.Type.Kind() == reflect.Slice {
			s.add(f.Type.Elem(), inner)
		}
	}
}

func (s *Scope) addField(name string) {
	s.Group = s.Group || isGroupField(name)
	s.Topic = s.Topic || name == "Topic" || name == "TopicID"
	s.Partition = s.Partition || name == "Partition"
}
