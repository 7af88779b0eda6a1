package group

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A Filter selects groups by state and type. Its size is fixed, so a request with a million filter
// strings cannot stall the coordinator.
type Filter struct {
	states [len(stateNames)]bool
	types  [len(typeNames)]bool
}

// NewFilter matches states and types case-insensitively. An empty list matches all.
func NewFilter(states, types []string) Filter {
	var f Filter
	for kind, name := range typeNames {
		f.types[kind] = isIn(name, types)
	}
	for state, name := range stateNames {
		f.states[state] = isIn(name, states)
	}
	return f
}

// isIn reports whether list is empty or contains name.
func isIn(name string, list []string) bool {
	for _, f := range list {
		if strings.EqualFold(strings.TrimSpace(f), name) {
			return true
		}
	}
	return len(list) == 0
}

// ListGroups lists the matching groups, sorted by ID.
func (m *Machine) ListGroups(f Filter) []kmsg.ListGroupsResponseGroup {
	return m.ListSomeGroups(f, func(string) bool { return true })
}

// ListSomeGroups is ListGroups for the IDs that wanted accepts. It allocates nothing for the others.
func (m *Machine) ListSomeGroups(f Filter, wanted func(id string) bool) []kmsg.ListGroupsResponseGroup {
	var ids []string
	for id := range m.groups {
		if wanted(id) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	var list []kmsg.ListGroupsResponseGroup
	for _, id := range ids {
		if g := m.groups[id].status(); f.types[g.kind] && f.states[g.state] {
			list = append(list, kmsg.ListGroupsResponseGroup{
				Group:        id,
				ProtocolType: g.protocolType,
				GroupState:   g.state.String(),
				GroupType:    g.kind.String(),
			})
		}
	}
	return list
}
