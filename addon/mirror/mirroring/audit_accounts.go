package mirroring

// The audit of the users and quotas, which no mirror copies. Its findings never keep a stop waiting:
// the applications may log in otherwise here, and a managed source may show neither.

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/mirror/status"
	"sluice/client/access"
	"sluice/internal/units"
)

func (p *pass) auditAccounts(ctx context.Context) []status.Finding {
	return slices.Concat(
		p.auditUncopied(ctx, "users", "cannot log in here until you create them with `sluice user create`", listUsers),
		p.auditUncopied(ctx, "quotas", "do not hold here until you set them", listQuotas),
	)
}

// auditUncopied returns one finding for all the items that list shows only on the source.
func (p *pass) auditUncopied(ctx context.Context, subject, consequence string, list func(context.Context, *kgo.Client) ([]string, error)) []status.Finding {
	const shown = 10
	theirs, err := list(ctx, p.source)
	if err != nil {
		return []status.Finding{status.Hidden.Found(subject, "are not copied, and the source does not show them: %v", err)}
	}
	ours, err := list(ctx, p.local)
	if err != nil {
		return []status.Finding{status.LeftOut.Found(subject, "are not copied, and those here are unknown: %v", err)}
	}
	slices.Sort(ours)
	absent := slices.DeleteFunc(theirs, sortedSet(ours))
	if len(absent) == 0 {
		return nil
	}
	return []status.Finding{status.Different.Found(subject, "of the source %s: %s", consequence, units.Some(absent, shown))}
}

func listUsers(ctx context.Context, cluster *kgo.Client) (items []string, _ error) {
	credentials, err := access.ListCredentials(ctx, cluster)
	for _, c := range credentials {
		items = append(items, fmt.Sprintf("%s (%s)", c.User, c.Mechanism))
	}
	return items, err
}

func listQuotas(ctx context.Context, cluster *kgo.Client) (items []string, _ error) {
	quotas, err := access.DescribeQuotas(ctx, cluster, access.QuotaFilter{})
	for _, q := range quotas {
		for _, key := range slices.Sorted(maps.Keys(q.Quotas)) {
			items = append(items, fmt.Sprintf("%s=%s for %s", key, strconv.FormatFloat(q.Quotas[key], 'f', -1, 64), q.Entity))
		}
	}
	return items, err
}
