package probe

import (
	"context"
	"fmt"
	"io"
	"strings"

	"sluice/client"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/units"
)

// maxNamedTopics limits the length of a warning.
const maxNamedTopics = 5

// warnOfHiddenTopics names the topics that --in-sync could not check. Metadata omits those that the user
// may not describe, so they would pass for healthy.
func warnOfHiddenTopics(ctx context.Context, f connect.Flags, w io.Writer) {
	hidden, err := hiddenTopics(ctx, f)
	if err != nil {
		fmt.Fprintln(w, "warning: any topic that this login may not describe was not checked:", output.Clean(err.Error()))
		return
	}
	hidden = units.FirstOf(hidden, maxNamedTopics)
	if len(hidden) > 0 {
		fmt.Fprintln(w, "warning: topics that this login may not describe were not checked, and may lack replicas:", output.Clean(strings.Join(hidden, ", ")))
	}
}

func hiddenTopics(ctx context.Context, f connect.Flags) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	c, err := f.Open(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	m, err := c.Admin.Metadata(ctx)
	if err != nil {
		return nil, err
	}
	return client.HiddenTopicsOn(ctx, c.Client, m.Brokers.NodeIDs(), m.Topics.Has)
}
