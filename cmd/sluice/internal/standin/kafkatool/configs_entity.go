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

const entityTypeList = "topics, brokers, groups, users, clients, ips, broker-loggers or client-metrics"

func (e *entitySelection) addFlags(in *invocation) {
	in.flags.Func("entity-type", entityTypeList+"; users and clients combine", func(typeName string) error {
		e.types = append(e.types, typeName)
		return nil
	})
	e.addNameFlags(in, "entity-name", "entity-default")
	for _, noun := range []string{"topic", "group", "broker-logger"} {
		e.addNameFlags(in, noun, "", noun+"s")
	}
	e.addNameFlags(in, "client-metrics", "", "client-metrics")
	for _, noun := range []string{"broker", "user", "client", "ip"} {
		e.addNameFlags(in, noun, noun+"-defaults", noun+"s")
	}
}

// addNameFlags defines the flags for a name and, unless defaultFlag is empty, for the default. Both
// also select the given types.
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
	if defaultFlag != "" {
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
		return fmt.Errorf("--entity-type %s is not supported: want %s", types, entityTypeList)
	case len(e.names) > len(e.types):
		return errors.New("each entity type takes one --entity-name or --entity-default")
	case entityTypes[types].noun != "" && types != "brokers" && slices.Contains(e.names, ""):
		return fmt.Errorf("--entity-default does not apply to %s", types)
	case in.flags.Changed("entity-type") &&
		slices.ContainsFunc([]string{"user", "user-defaults", "client", "client-defaults"}, in.flags.Changed):
		return errors.New("--entity-type cannot be combined with --user or --client")
	}
	return nil
}

// reported returns the index of the entity that Kafka's tool names after a change. With --user and
// --client it prefers a name to a default, and then the client, whatever their order.
func (e *entitySelection) reported(in *invocation) int {
	if len(e.types) == 1 || in.flags.Changed("entity-type") {
		return 0
	}
	client := slices.Index(e.types, "clients")
	if user := 1 - client; e.names[client] == "" && e.names[user] != "" {
		return user
	}
	return client
}
