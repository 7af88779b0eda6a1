package security

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"sluice/client/access"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/units"
)

// NewQuotaCommand returns `sluice quota`.
func NewQuotaCommand() *cobra.Command {
	return exit.Parent(&cobra.Command{
		Use:   "quota",
		Short: "List, set and delete quotas of users, client ids and addresses",
	}, newListQuotasCommand(), newSetQuotaCommand(), newDeleteQuotaCommand())
}

// A quotaCall is one run of a subcommand.
type quotaCall struct {
	client *connect.Client
	entity access.Entity
	args   []string
	out    io.Writer
	format output.Format
}

// withEntity adds the entity and connection flags to cmd and sets its action.
func withEntity(cmd *cobra.Command, required bool, run func(context.Context, quotaCall) error) *cobra.Command {
	var connection connect.Options
	connection.AddTo(cmd)
	for _, t := range access.EntityTypes {
		cmd.Flags().String(t, "", "select the "+t+" `NAME`")
		cmd.Flags().Bool("default-"+t, false, "select the default for every "+t)
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		entity, err := selectedEntity(cmd)
		if err != nil {
			return err
		}
		if required && len(entity) == 0 {
			return exit.Usagef("select an entity with --user, --client-id, --ip or their --default-* forms")
		}
		client, ctx, done, err := connect.ForCommand(cmd, &connection.Flags)
		if err != nil {
			return err
		}
		defer done()
		return run(ctx, quotaCall{client, entity, args, cmd.OutOrStdout(), connection.Format})
	}
	return cmd
}

func selectedEntity(cmd *cobra.Command) (access.Entity, error) {
	entity := access.Entity{}
	for _, t := range access.EntityTypes {
		switch name, isDefault := cmd.Flag(t), cmd.Flag("default-"+t).Value.String() == "true"; {
		case name.Changed && isDefault:
			return nil, exit.Usagef("--%s excludes --default-%[1]s", t)
		case name.Changed:
			entity[t] = new(name.Value.String())
		case isDefault:
			entity[t] = nil
		}
	}
	if _, hasIP := entity["ip"]; hasIP && len(entity) > 1 {
		return nil, exit.Usagef("an address cannot be combined with a user or a client id")
	}
	return entity, nil
}

func newListQuotasCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List all quotas, or those whose entity includes the selected names",
		Example: "  sluice quota list\n  sluice quota list --user alice -o json",
		Args:    exit.Args(cobra.NoArgs),
	}
	return withEntity(cmd, false, func(ctx context.Context, c quotaCall) error {
		entries, err := access.DescribeQuotas(ctx, c.client.Client, access.QuotaFilter{Entity: c.entity})
		if err != nil {
			return connect.Failure(c.client, err)
		}
		table := output.NewTable("ENTITY", "QUOTA", "LIMIT")
		for _, entry := range entries {
			for _, key := range slices.Sorted(maps.Keys(entry.Quotas)) {
				limit := entry.Quotas[key]
				table.Row(entry.Entity, key, strconv.FormatFloat(limit, 'f', -1, 64))
				if math.IsNaN(limit) || math.IsInf(limit, 0) { // both mean unlimited, and JSON has neither
					entry.Quotas[key] = math.MaxFloat64
				}
			}
		}
		return c.format.Print(c.out, entries, table.Write)
	})
}

func newSetQuotaCommand() *cobra.Command {
	return withEntity(&cobra.Command{
		Use:   "set QUOTA=LIMIT...",
		Short: "Set quotas of an entity",
		Long: `Set quotas of an entity. Each broker enforces them separately.

For a user, a client id or both:
  producer_byte_rate        bytes produced per second
  consumer_byte_rate        bytes fetched per second
  request_percentage        request handling time; 100 is one core
  controller_mutation_rate  partitions created or deleted per second
For an address:
  connection_creation_rate  new connections per second`,
		Example: `  sluice quota set --user alice producer_byte_rate=10MB consumer_byte_rate=20MB
  sluice quota set --default-user --client-id backfill request_percentage=25
  sluice quota set --default-ip connection_creation_rate=50`,
		Args: exit.Args(cobra.MinimumNArgs(1)),
	}, true, func(ctx context.Context, c quotaCall) error {
		if err := c.entity.Check(); err != nil {
			return usage(err)
		}
		set := map[string]string{}
		for _, pair := range c.args {
			key, limit, ok := strings.Cut(pair, "=")
			if !ok {
				return exit.Usagef("%s: want QUOTA=LIMIT", pair)
			}
			limit, err := units.Config(key, limit)
			if err != nil {
				return exit.Usagef("%s: %w", pair, err)
			}
			set[key] = limit
		}
		if err := AlterQuotas(ctx, c.client, c.entity, set, nil); err != nil {
			return err
		}
		return c.report("set", c.args)
	})
}

func newDeleteQuotaCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "delete [QUOTA...]",
		Short:   "Delete the named quotas of an entity, or all of them",
		Example: "  sluice quota delete --user alice producer_byte_rate\n  sluice quota delete --default-ip",
	}
	ifExists := cmd.Flags().Bool("if-exists", false, "succeed when a quota is not set")
	var dryRun output.DryRun
	dryRun.AddFlag(cmd)
	return withEntity(cmd, true, func(ctx context.Context, c quotaCall) error {
		current, err := access.QuotaKeys(ctx, c.client.Client, c.entity)
		if err != nil {
			return connect.Failure(c.client, err)
		}
		keys := []string{}
		for _, key := range c.args {
			if slices.Contains(current, key) {
				keys = append(keys, key)
			} else if !*ifExists {
				return errNoQuota(c.entity, key)
			}
		}
		if len(c.args) == 0 {
			keys = append(keys, current...)
		}
		switch {
		case len(keys) == 0 && !*ifExists:
			return exit.With(exit.NotFound, fmt.Errorf("%s has no quotas", c.entity))
		case len(keys) > 0 && !bool(dryRun):
			if err := access.AlterQuotas(ctx, c.client.Client, c.entity, nil, keys); err != nil {
				return connect.Failure(c.client, err)
			}
		}
		return c.report(dryRun.Verb("deleted", "delete"), keys)
	})
}

// report prints the quotas that a command has changed, as the user named them.
func (c quotaCall) report(verb string, quotas []string) error {
	result := struct {
		Entity access.Entity `json:"entity"`
		Quotas []string      `json:"quotas"`
	}{c.entity, quotas}
	return c.format.Print(c.out, result, output.Line(fmt.Sprintf("%s %s for %s", verb, cmp.Or(strings.Join(quotas, ", "), "nothing"), c.entity)))
}
