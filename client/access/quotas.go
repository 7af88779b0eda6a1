package access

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

	"sluice/client"
)

// EntityTypes lists Kafka's entity types in display order.
var EntityTypes = []string{"user", "client-id", "ip"}

// An Entity maps entity types to names. A nil name is the type's default.
type Entity map[string]*string

func (e Entity) String() string {
	var parts []string
	for _, t := range EntityTypes {
		if name, has := e[t]; name != nil {
			parts = append(parts, fmt.Sprintf("%s %q", t, *name))
		} else if has {
			parts = append(parts, "default "+t)
		}
	}
	return strings.Join(parts, ", ")
}

// An Quota holds the quotas of one entity.
type Quota struct {
	Entity Entity             `json:"entity"`
	Quotas map[string]float64 `json:"quotas"`
}

// A QuotaFilter selects the entities that include Entity and have the types in AnyName.
type QuotaFilter struct {
	Entity  Entity
	AnyName []string
	Strict  bool // exclude entities that have further types
}

// DescribeQuotas returns the matching entries, sorted by entity.
func DescribeQuotas(ctx context.Context, cl *kgo.Client, f QuotaFilter) ([]Quota, error) {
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
	entries := []Quota{}
	for _, in := range response.Entries {
		entry := Quota{Entity{}, map[string]float64{}}
		for _, part := range in.Entity {
			entry.Entity[part.Type] = part.Name
		}
		for _, v := range in.Values {
			entry.Quotas[v.Key] = v.Value
		}
		entries = append(entries, entry)
	}
	slices.SortFunc(entries, func(a, b Quota) int { return cmp.Compare(a.Entity.String(), b.Entity.String()) })
	return entries, client.Refused("describe quotas", response.ErrorCode, response.ErrorMessage)
}

// QuotaKeys returns the keys of the quotas that an entity has.
func QuotaKeys(ctx context.Context, cl *kgo.Client, entity Entity) ([]string, error) {
	entries, err := DescribeQuotas(ctx, cl, QuotaFilter{Entity: entity, Strict: true})
	if len(entries) == 0 {
		return nil, err
	}
	return slices.Sorted(maps.Keys(entries[0].Quotas)), err
}

// AlterQuotas sets and removes an entity's quotas atomically. Removing one that is not set does nothing.
func AlterQuotas(ctx context.Context, cl *kgo.Client, entity Entity, set map[string]float64, remove []string) error {
	return alterQuotas(ctx, kadm.NewClient(cl).AlterClientQuotas, entity, set, remove)
}

// ValidateQuotas returns the error that Alter would, and changes nothing.
func ValidateQuotas(ctx context.Context, cl *kgo.Client, entity Entity, set map[string]float64) error {
	return alterQuotas(ctx, kadm.NewClient(cl).ValidateAlterClientQuotas, entity, set, nil)
}

type alterFunc func(context.Context, []kadm.AlterClientQuotaEntry) (kadm.AlteredClientQuotas, error)

func alterQuotas(ctx context.Context, send alterFunc, entity Entity, set map[string]float64, remove []string) error {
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
