package security

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"sluice/client/access"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
)

// AlterQuotas parses limits and keys as the user wrote them, and applies them atomically. Removing a quota
// that is not set is an error: brokers accept it silently, which would hide a typo.
func AlterQuotas(ctx context.Context, c *connect.Client, entity access.Entity, set map[string]string, remove []string) error {
	limits := map[string]float64{}
	for key, text := range set {
		value, err := strconv.ParseFloat(text, 64)
		if err != nil || math.IsNaN(value) || math.IsInf(value, 0) {
			return exit.Usagef("%s=%s: want a number", key, text)
		}
		limits[key] = value
	}
	var keys []string
	if len(remove) > 0 {
		current, err := access.QuotaKeys(ctx, c.Client, entity)
		if err != nil {
			return connect.Failure(c, err)
		}
		for _, text := range remove {
			key := strings.TrimSpace(text)
			if !slices.Contains(current, key) {
				return errNoQuota(entity, key)
			}
			keys = append(keys, key)
		}
	}
	return connect.Failure(c, access.AlterQuotas(ctx, c.Client, entity, limits, keys))
}

func errNoQuota(entity access.Entity, key string) error {
	return exit.With(exit.NotFound, fmt.Errorf("%s has no quota %s", entity, key))
}
