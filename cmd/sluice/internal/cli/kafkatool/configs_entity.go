package kafkatool

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// entitySelection is the entity on a kafka-configs command line. names[i] belongs to types[i], and
// an empty name selects the default.
type entitySelection struct{ types, names []string }

func (e *entitySelection) addFlags(in *invocation) {
	in.flags.Func("entity-type", "topics, brokers, groups, users, clients or ips; users and clients combine", func(typeName string) error {
		e.types = append(e.types, typeName)
		return nil
	})
	e.addNameFlags(in, "entity-name", "entity-default")
	for _, noun := range []string{"topic", "broker", "group", "user", "client", "ip"} {
		e.addNameFlags(in, noun, noun+"-defaults", noun+"s")
	}
}

// addNameFlags defines the flags for a name and for the default. Both also select the given types.
func (e *entitySelection) addNameFlags(in *invocation, nameFlag, defaultFlag string, types ...string) {
	add := func(name string) error {
		e.types = append(e.types, types...)
		e.names = append(e.names, name)
		return nil
	}
	in.flags.Func(nameFlag, "select an entity by name or id", func(name string) error {
		if name == "" {
			return errors.New("the name is empty")
		}
		return add(name)
	})
	if nameFlag != "topic" && nameFlag != "group" {
		in.flags.BoolFunc(defaultFlag, "select the defaults", func(value string) error {
			if value != "true" {
				return errors.New("the flag takes no value")
			}
			return add("")
		})
	}
}

func (e *entitySelection) check(in *invocation) error {
	switch types := strings.Join(slices.Sorted(slices.Values(e.types)), " with "); {
	case types == "":
		return errors.New("--entity-type is required")
	case entityTypes[types].noun == "" && quotaTypes[types] == "" && types != "clients with users":
		return fmt.Errorf("--entity-type %s is not supported: want topics, brokers, groups, users, clients or ips", types)
	case len(e.names) > len(e.types):
		return errors.New("each entity type takes one --entity-name or --entity-default")
	case (types == "topics" || types == "groups") && slices.Contains(e.names, ""):
		return fmt.Errorf("--entity-default does not apply to %s", types)
	case in.flags.Changed("entity-type") &&
		slices.ContainsFunc([]string{"user", "user-defaults", "client", "client-defaults"}, in.flags.Changed):
		return errors.New("--entity-type cannot be combined with --user or --client")
	}
	return nil
}
