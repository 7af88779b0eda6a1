// Package quota implements `sluice quota`, and the requests that it shares with the
// kafka-configs front end. It has no state.
package quota

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
)

// Types lists Kafka's entity types in display order.
var Types = []string{"user", "client-id", "ip"}

// An Entity maps entity types to names. A nil name is the type's default.
type Entity map[string]*string

func (e Entity) String() string {
	var parts []string
	for _, t := range Types {
		if name, has := e[t]; name != nil {
			parts = append(parts, fmt.Sprintf("%s %q", t, *name))
		} else if has {
			parts = append(parts, "default "+t)
		}
	}
	return strings.Join(parts, ", ")
}

// An Entry holds the quotas of one entity.
type Entry struct {
	Entity Entity             `json:"entity"`
	Quotas map[string]float64 `json:"quotas"`
}

// A Filter selects the entities that include Entity and have the types in AnyName.
type Filter struct {
	Entity  Entity
	AnyName []string
	Strict  bool // exclude entities that have further types
}

// Describe returns the matching entries, sorted by entity.
func Describe(ctx context.Context, c *connect.Client, f Filter) ([]Entry, error) {
	type component = kmsg.DescribeClientQuotasRequestComponent
	request := kmsg.DescribeClientQuotasRequest{Strict: f.Strict}
	for t, name := range f.Entity {
		match := kmsg.QuotasMatchTypeExact
		if name == nil {
			match = kmsg.QuotasMatchTypeDefault
		}
		request.Components = append(request.Components, component{EntityType: t, MatchType: match, Match: name})
	}
	for _, t := range f.AnyName {
		request.Components = append(request.Components, component{EntityType: t, MatchType: kmsg.QuotasMatchTypeAny})
	}
	response, err := request.RequestWith(ctx, c)
	if err != nil {
		return nil, c.Refused("describe quotas", err, "")
	}
	entries := []Entry{}
	for _, in := range response.Entries {
		entry := Entry{Entity{}, map[string]float64{}}
		for _, part := range in.Entity {
			entry.Entity[part.Type] = part.Name
		}
		for _, v := range in.Values {
			entry.Quotas[v.Key] = v.Value
		}
		entries = append(entries, entry)
	}
	slices.SortFunc(entries, func(a, b Entry) int { return cmp.Compare(a.Entity.String(), b.Entity.String()) })
	return entries, c.Refused("describe quotas", kerr.ErrorForCode(response.ErrorCode), *cmp.Or(response.ErrorMessage, new("")))
}

// keysOf returns the keys of the quotas that an entity has.
func keysOf(ctx context.Context, c *connect.Client, entity Entity) ([]string, error) {
	entries, err := Describe(ctx, c, Filter{Entity: entity, Strict: true})
	if len(entries) == 0 {
		return nil, err
	}
	return slices.Sorted(maps.Keys(entries[0].Quotas)), err
}

// Alter sets and removes an entity's quotas atomically. Removing one that is not set is an error:
// brokers accept it silently, which would hide a typo.
func Alter(ctx context.Context, c *connect.Client, entity Entity, set map[string]string, remove []string) error {
	var entry kadm.AlterClientQuotaEntry
	for t, name := range entity {
		entry.Entity = append(entry.Entity, kadm.ClientQuotaEntityComponent{Type: t, Name: name})
	}
	for key, text := range set {
		value, err := strconv.ParseFloat(text, 64)
		if err != nil || math.IsNaN(value) || math.IsInf(value, 0) {
			return exit.Usagef("%s=%s: want a number", key, text)
		}
		entry.Ops = append(entry.Ops, kadm.AlterClientQuotaOp{Key: key, Value: value})
	}
	if len(remove) > 0 {
		current, err := keysOf(ctx, c, entity)
		if err != nil {
			return err
		}
		for _, key := range remove {
			if key = strings.TrimSpace(key); !slices.Contains(current, key) {
				return exit.With(exit.NotFound, fmt.Errorf("%s has no quota %s", entity, key))
			}
			entry.Ops = append(entry.Ops, kadm.AlterClientQuotaOp{Key: key, Remove: true})
		}
	}
	results, err := c.Admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{entry})
	message := ""
	for _, result := range results {
		err, message = result.Err, result.ErrMessage
	}
	return c.Refused("alter the quotas of "+entity.String(), err, message)
}
