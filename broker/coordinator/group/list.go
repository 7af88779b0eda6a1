package group

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A Filter says which groups are to be listed. It does not hold what a request names, which can be a million texts: each coordinator would compare
// every group with all of them, and its members' heartbeats would wait.
type Filter struct {
	states [len(stateNames)]bool
	types  [len(typeNames)]bool
}

// NewFilter reads the states and types of a request, without regard to case. An empty list lets all through.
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

// isIn reports whether a list of a filter lets a name through.
func isIn(name string, list []string) bool {
	for _, f := range list {
		if strings.EqualFold(strings.TrimSpace(f), name) {
			return true
		}
	}
	return len(list) == 0
}

// ListGroups lists the groups that the filter lets through, by id, ascending.
func (m *Machine) ListGroups(f Filter) []kmsg.ListGroupsResponseGroup {
	var list []kmsg.ListGroupsResponseGroup
	for _, id := range sortedKeys(m.groups) {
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
