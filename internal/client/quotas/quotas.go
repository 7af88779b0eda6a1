// Package quotas describes and alters client quotas (KIP-546). It has no state.
package quotas

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/client"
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
func Describe(ctx context.Context, cl *kgo.Client, f Filter) ([]Entry, error) {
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
	response, err := request.RequestWith(ctx, cl)
	if err != nil {
		return nil, client.Failed("describe quotas", err, "")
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
	return entries, client.Refused("describe quotas", response.ErrorCode, response.ErrorMessage)
}

// Keys returns the keys of the quotas that an entity has.
func Keys(ctx context.Context, cl *kgo.Client, entity Entity) ([]string, error) {
	entries, err := Describe(ctx, cl, Filter{Entity: entity, Strict: true})
	if len(entries) == 0 {
		return nil, err
	}
	return slices.Sorted(maps.Keys(entries[0].Quotas)), err
}

// Alter sets and removes an entity's quotas atomically. Removing one that is not set does nothing.
func Alter(ctx context.Context, cl *kgo.Client, entity Entity, set map[string]float64, remove []string) error {
	return alter(ctx, kadm.NewClient(cl).AlterClientQuotas, entity, set, remove)
}

// Validate returns the error that Alter would, and changes nothing.
func Validate(ctx context.Context, cl *kgo.Client, entity Entity, set map[string]float64) error {
	return alter(ctx, kadm.NewClient(cl).ValidateAlterClientQuotas, entity, set, nil)
}

type alterFunc func(context.Context, []kadm.AlterClientQuotaEntry) (kadm.AlteredClientQuotas, error)

func alter(ctx context.Context, send alterFunc, entity Entity, set map[string]float64, remove []string) error {
	var entry kadm.AlterClientQuotaEntry
	for t, name := range entity {
		entry.Entity = append(entry.Entity, kadm.ClientQuotaEntityComponent{Type: t, Name: name})
	}
	for key, value := range set {
		entry.Ops = append(entry.Ops, kadm.AlterClientQuotaOp{Key: key, Value: value})
	}
	for _, key := range remove {
		entry.Ops = append(entry.Ops, kadm.AlterClientQuotaOp{Key: key, Remove: true})
	}
	attempt := "alter the quotas of " + entity.String()
	results, err := send(ctx, []kadm.AlterClientQuotaEntry{entry})
	err = client.Failed(attempt, err, "")
	for _, r := range results {
		err = cmp.Or(err, client.Failed(attempt, r.Err, r.ErrMessage))
	}
	return err
}
