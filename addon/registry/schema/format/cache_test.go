package format_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/format"
	"sluice/internal/memory"
)

func TestLargeSourcesAreParsedInTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cache := format.NewCache(memory.NewAccountant(16 << 30))
		large := func(text string) schema.Source { return schema.Source{Text: text + strings.Repeat(" ", 600<<10)} }
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := cache.ParseInTurn(t.Context(), large(`"int"`), func() {
			if _, err := cache.ParseInTurn(ctx, schema.Source{Text: `"string"`}, func() {}); err != nil {
				t.Errorf("a small source beside a large one: %v", err)
			}
			if _, err := cache.ParseInTurn(ctx, large(`"long"`), func() {}); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("two large sources at once: %v", err)
			}
		})
		if _, later := cache.Parse(large(`"long"`)); err != nil || later != nil {
			t.Errorf("in turn: %v, %v", err, later)
		}
	})
}
