// Package adminport keeps the released names of the admin port client.
//
// Deprecated: the command line is internal to the sluice binary. These names keep working.
package adminport

import (
	"context"
	"time"

	"sluice/cmd/sluice/internal/cli/adminport"
)

const (
	DefaultAddress = adminport.DefaultAddress
)

type (
	Client = adminport.Client
	Flags  = adminport.Flags
)

func Ask(ctx context.Context, method, address, path string, timeout time.Duration) (string, error) {
	return adminport.Ask(ctx, method, address, path, timeout)
}
