package kafkatool

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"sluice/client/access"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/internal/java"
)

// quotaTypes maps the tool's entity types to the protocol's.
var quotaTypes = map[string]string{"users": "user", "clients": "client-id", "ips": "ip"}

// quotaFilter pairs the entity types with the names, in order.
func (t *configsTool) quotaFilter() access.QuotaFilter {
	filter := access.QuotaFilter{Entity: access.Entity{}, Strict: true}
	for i, typeName := range t.types {
		switch entityType := quotaTypes[typeName]; {
		case i >= len(t.names):
			filter.AnyName = append(filter.AnyName, entityType)
		case t.names[i] == "":
			filter.Entity[entityType] = nil
		default:
			filter.Entity[entityType] = &t.names[i]
		}
	}
	return filter
}

func (t *configsTool) describeQuotas(ctx context.Context, c *connect.Client) error {
	entries, err := access.DescribeQuotas(ctx, c.Client, t.quotaFilter())
	for _, entry := range entries {
		var parts, values []string
		for _, entityType := range access.EntityTypes {
			noun := strings.Replace(entityType, "user", "user-principal", 1)
			if name, has := entry.Entity[entityType]; name != nil {
				parts = append(parts, fmt.Sprintf("%s '%s'", noun, *name))
			} else if has {
				parts = append(parts, "the default "+noun)
			}
		}
		for _, key := range slices.Sorted(maps.Keys(entry.Quotas)) {
			values = append(values, key+"="+java.FormatDouble(entry.Quotas[key]))
		}
		t.printf("Quota configs for %s are %s\n", strings.Join(parts, ", "), strings.Join(values, ", "))
	}
	return connect.Failure(c, err)
}
