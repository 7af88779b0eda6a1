package ssl

import (
	"context"

	"sluice/internal/base/retry"
)

// Watch calls Refresh until ctx ends.
//
// Deprecated: A node calls Refresh itself.
func (s *Source) Watch(ctx context.Context) {
	for range retry.Every(CheckInterval).Loop(ctx) {
		s.Refresh()
	}
}
