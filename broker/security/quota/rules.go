package quota

import (
	"cmp"
	"iter"
	"math"
	"net/netip"
	"strings"

	"sluice/replication/metadata"
)

// A selector is one part of a rule's entity: absent (the zero value), the default, or a name.
type selector struct {
	name      string
	isDefault bool
}

var absent, byDefault = selector{}, selector{isDefault: true}

type entity struct{ user, clientID, ip selector }

// rules holds the limits of one Kind.
type rules map[entity]float64

// A group is the clients that share one allowance. It has the names that the rule selects by.
type group struct{ user, clientID, ip string }

// A match is the rule that applies to a client.
type match struct {
	rule  entity
	limit float64
	group group
}

func newRules(quotas iter.Seq[*metadata.ClientQuota], key string) rules {
	r := rules{}
	for q := range quotas {
		if limit := q.Values[key]; limit > 0 { // also skips NaN, which an older Kafka may have stored
			r[entityOf(q)] = min(limit, math.MaxInt64)
		}
	}
	return r
}

func entityOf(q *metadata.ClientQuota) (e entity) {
	for _, part := range q.Entity {
		s := byDefault
		if part.EntityName != nil {
			s = selector{name: *part.EntityName}
		}
		switch part.EntityType {
		case metadata.QuotaUser:
			e.user = s
		case metadata.QuotaClientID:
			e.clientID = s
		case metadata.QuotaIP:
			s.name = cmp.Or(canonicalIP(s.name), s.name)
			e.ip = s
		}
	}
	return e
}

// canonicalIP formats an address as the server does. It returns "" for anything else.
func canonicalIP(name string) string {
	if strings.HasPrefix(name, "[") && strings.HasSuffix(name, "]") {
		name = name[1 : len(name)-1]
	}
	addr, err := netip.ParseAddr(name)
	if err != nil {
		return ""
	}
	return addr.Unmap().WithZone("").String()
}

// forClient applies Kafka's precedence: the user decides before the client id, and for each a name
// beats the default, which beats absence. An empty client id matches no client-id rule.
func (r rules) forClient(user, clientID string) (match, bool) {
	if len(r) == 0 {
		return match{}, false
	}
	for _, u := range [...]selector{{name: user}, byDefault, absent} {
		for _, c := range [...]selector{{name: clientID}, byDefault, absent} {
			m := match{rule: entity{user: u, clientID: c}}
			m.limit = r[m.rule]
			if m.limit == 0 || c.isDefault && clientID == "" {
				continue
			}
			if u != absent {
				m.group.user = user
			}
			if c != absent {
				m.group.clientID = clientID
			}
			return m, true
		}
	}
	return match{}, false
}

// forIP finds the rule of an address. host is a rule's host name that resolves to it, or empty.
func (r rules) forIP(ip, host string) (match, bool) {
	for _, s := range [...]selector{{name: ip}, {name: host}, byDefault} {
		if limit, found := r[entity{ip: s}]; found {
			return match{entity{ip: s}, limit, group{ip: ip}}, true
		}
	}
	return match{}, false
}
