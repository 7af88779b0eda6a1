package kafkatool

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"sluice/cmd/sluice/internal/cli/connect"
)

// An action is one mode of an admin tool, such as --create, or one of its subcommands.
type action struct {
	run   func(context.Context, *connect.Client) error
	flags []string // the flags that apply to it
}

// runAction parses the command line, connects, and runs the action that a flag selects.
func (in *invocation) runAction(ctx context.Context, conn *connection, actions map[string]action) error {
	selected, err := in.selectAction(actions)
	if err != nil {
		return err
	}
	return conn.admin(ctx, actions[selected].run)
}

// selectAction parses the command line. It defines the actions' flags, unless the tool has.
func (in *invocation) selectAction(actions map[string]action) (string, error) {
	names := slices.Sorted(maps.Keys(actions))
	for _, name := range names {
		if in.flags.Lookup(name) == nil {
			in.flags.Bool(name, false, "action")
		}
	}
	if err := in.parse(); err != nil {
		return "", err
	}
	selected, err := in.oneOf(names...)
	if err != nil {
		return "", err
	}
	return selected, in.checkFlags(actions, selected, "--"+selected)
}

// selectCommand is selectAction for a tool with subcommands. others maps the remaining subcommands
// of Kafka's tool to what to use instead.
func (in *invocation) selectCommand(actions map[string]action, others map[string]string) (string, error) {
	names := slices.Sorted(maps.Keys(actions))
	err := in.parse(strings.Join(names, "|"))
	selected := in.flags.Arg(0)
	if advice, ok := others[selected]; ok { // before err, which may be about that command's flags
		return "", fmt.Errorf("%s is not supported: %s", selected, advice)
	}
	if err != nil {
		return "", err
	}
	if !slices.Contains(names, selected) {
		return "", fmt.Errorf("the supported commands are: %s", strings.Join(names, ", "))
	}
	return selected, in.checkFlags(actions, selected, selected)
}

// checkFlags refuses the flags of other actions: ignoring --dry-run on a deletion would do harm.
func (in *invocation) checkFlags(actions map[string]action, selected, spelling string) error {
	for _, name := range slices.Sorted(maps.Keys(actions)) {
		for _, flag := range actions[name].flags {
			if in.flags.Changed(flag) && !slices.Contains(actions[selected].flags, flag) {
				return fmt.Errorf("--%s is not supported with %s", flag, spelling)
			}
		}
	}
	return nil
}
