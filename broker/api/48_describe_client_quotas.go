package api

// DescribeClientQuotas (key 48): lists the quotas of the entities that match a filter (KIP-546).
//
// Versions 0–1: 1 is flexible. A strict filter excludes entities that have other types too.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/replication/metadata"
)

func (h *Handlers) describeClientQuotas(c *pipeline.Context, request *kmsg.DescribeClientQuotasRequest) pipeline.Reply {
	filter, err := newQuotaFilter(request.Components)
	if err != nil {
		return pipeline.Respond(c.Failed(request, err))
	}
	response := &kmsg.DescribeClientQuotasResponse{ErrorMessage: new(""), Entries: []kmsg.DescribeClientQuotasResponseEntry{}}
	for q := range h.Controller.Image().ClientQuotas() {
		if !filter.matches(q) || request.Strict && len(q.Entity) != len(filter) {
			continue
		}
		var entry kmsg.DescribeClientQuotasResponseEntry
		for _, part := range q.Entity {
			entry.Entity = append(entry.Entity, kmsg.DescribeClientQuotasResponseEntryEntity{Type: part.EntityType, Name: part.EntityName})
		}
		for _, key := range slices.SortedFunc(maps.Keys(q.Values), compareQuotaKeys) {
			entry.Values = append(entry.Values, kmsg.DescribeClientQuotasResponseEntryValue{Key: key, Value: q.Values[key]})
		}
		response.Entries = append(response.Entries, entry)
	}
	return pipeline.Respond(response)
}

// quotaKeyOrder is the order in which Kafka's hash map yields these three. Tests of clients assert it.
var quotaKeyOrder = map[string]int{"consumer_byte_rate": -3, "request_percentage": -2, "producer_byte_rate": -1}

func compareQuotaKeys(a, b string) int {
	return cmp.Or(cmp.Compare(quotaKeyOrder[a], quotaKeyOrder[b]), cmp.Compare(a, b))
}

// quotaFilter holds a request's components by entity type.
type quotaFilter map[string]*kmsg.DescribeClientQuotasRequestComponent

func newQuotaFilter(components []kmsg.DescribeClientQuotasRequestComponent) (quotaFilter, error) {
	invalid := func(format string, args ...any) error {
		return &metadata.Error{Code: kerr.InvalidRequest.Code, Message: fmt.Sprintf(format, args...)}
	}
	filter := quotaFilter{}
	for _, c := range components {
		switch t := c.EntityType; {
		case t == "":
			return nil, invalid("Invalid empty entity type.")
		case filter[t] != nil:
			return nil, invalid("Entity type %s cannot appear more than once in the filter.", t)
		case t != metadata.QuotaUser && t != metadata.QuotaClientID && t != metadata.QuotaIP:
			return nil, &metadata.Error{Code: kerr.UnsupportedVersion.Code, Message: "Unsupported entity type " + t}
		case c.MatchType == kmsg.QuotasMatchTypeExact && c.Match == nil:
			return nil, invalid("Request specified MATCH_TYPE_EXACT, but set match string to null.")
		case c.MatchType == kmsg.QuotasMatchTypeDefault && c.Match != nil:
			return nil, invalid("Request specified MATCH_TYPE_DEFAULT, but also specified a match string.")
		case c.MatchType == kmsg.QuotasMatchTypeAny && c.Match != nil:
			return nil, invalid("Request specified MATCH_TYPE_SPECIFIED, but also specified a match string.")
		case c.MatchType < kmsg.QuotasMatchTypeExact || c.MatchType > kmsg.QuotasMatchTypeAny:
			return nil, invalid("Unknown match type %d", c.MatchType)
		}
		filter[c.EntityType] = &c
	}
	if filter[metadata.QuotaIP] != nil && len(filter) > 1 {
		return nil, invalid("Invalid entity filter component combination. " +
			"IP filter component should not be used with user or clientId filter component.")
	}
	return filter, nil
}

// matches reports whether the entity satisfies every component.
func (f quotaFilter) matches(q *metadata.ClientQuota) bool {
	matched := 0
	for _, part := range q.Entity {
		switch c, name := f[part.EntityType], part.EntityName; {
		case c == nil:
		case c.MatchType == kmsg.QuotasMatchTypeAny,
			c.MatchType == kmsg.QuotasMatchTypeDefault && name == nil,
			c.MatchType == kmsg.QuotasMatchTypeExact && name != nil && *name == *c.Match:
			matched++
		}
	}
	return matched == len(f)
}
