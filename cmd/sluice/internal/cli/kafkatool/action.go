package kafkatool

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"sluice/cmd/sluice/internal/cli/connect"
)

// An action is one mode of an admin tool, such as --create.
type action struct {
	run   func(context.Context, *connect.Client) error
	flags []string // the flags that apply to it
}

// runAction parses the command line, connects, and runs the selected action. It refuses the flags
// of other actions: ignoring --dry-run on a deletion would do harm.
func (in *invocation) runAction(ctx context.Context, conn *connection, actions map[string]action) error {
	names := slices.Sorted(maps.Keys(actions))
	for _, name := range names {
		in.flags.Bool(name, false, "action")
	}
	if err := in.parse(); err != nil {
		return err
	}
	selected, err := in.oneOf(names...)
	if err != nil {
		return err
	}
	for _, name := range names {
		for _, flag := range actions[name].flags {
			if in.flags.Changed(flag) && !slices.Contains(actions[selected].flags, flag) {
				return fmt.Errorf("--%s is not supported with --%s", flag, selected)
			}
		}
	}
	return conn.admin(ctx, actions[selected].run)
}
