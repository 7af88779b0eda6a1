package schema

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"sluice/addon/registry/schemas"
	"sluice/client/access"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
)

func newCompatibility() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "compatibility [SUBJECT]",
		Short: "Show or set the compatibility level of a subject, or the default",
		Long: `Show or set the compatibility level of a subject or, without SUBJECT, the registry's default.

  BACKWARD  a new schema can read the data of the latest version; upgrade consumers first
  FORWARD   the latest version can read the data of a new schema; upgrade producers first
  FULL      both
  NONE      any change is accepted

BACKWARD_TRANSITIVE, FORWARD_TRANSITIVE and FULL_TRANSITIVE compare with every version.

The policy LENIENT also accepts another scale of an Avro decimal, and a new property of an open
JSON object. Use it if consumers decode with the writer's schema.`,
		Example: `  sluice schema compatibility
  sluice schema compatibility orders-value --set full_transitive
  sluice schema compatibility orders-value --policy lenient
  sluice schema compatibility orders-value --reset`,
		Args: exit.Args(cobra.MaximumNArgs(1)),
	}
	var flags compatibilityFlags
	flags.add(cmd)
	return operation[schemas.Compatibility]{text: writeLevel, run: func(ctx context.Context, c *schemas.Client, args []string) (schemas.Compatibility, error) {
		subject := cmd.Flags().Arg(0)
		if len(args) == 1 && subject == "" { // an unset shell variable must not change the default
			return schemas.Compatibility{}, exit.Usagef("the subject is empty")
		}
		if err := flags.apply(ctx, cmd, c, subject); err != nil {
			return schemas.Compatibility{}, err
		}
		if cmd.Flags().Changed("set") && !cmd.Flags().Changed("policy") && !cmd.Flags().Changed("validate-new-schemas") {
			return schemas.Compatibility{Subject: subject, Level: flags.level()}, nil // the user may lack the right to read it
		}
		level, err := c.Compatibility(ctx, subject)
		if err != nil {
			return level, err
		}
		return c.WithChecks(ctx, level)
	}}.bind(cmd)
}

type compatibilityFlags struct {
	set, policy     string
	validate, reset bool
}

func policies() []string { return []string{"STRICT", "LENIENT"} }

func (f *compatibilityFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.set, "set", "", "change the level to `LEVEL`")
	cmd.Flags().StringVar(&f.policy, "policy", "", "change the config compatibilityPolicy to `POLICY`: strict or lenient")
	cmd.Flags().BoolVar(&f.validate, "validate-new-schemas", false, "change the config validateNewSchemas; with =false, an Avro name may have a hyphen")
	cmd.Flags().BoolVar(&f.reset, "reset", false, "remove the subject's own config, so that the default applies")
	for flag, values := range map[string][]string{"set": schemas.Levels(), "policy": policies()} {
		_ = cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp)) // the flag exists
	}
}

func (f *compatibilityFlags) level() string {
	return strings.ToUpper(strings.ReplaceAll(f.set, "-", "_"))
}

// apply makes the changes that the flags ask for, in one request.
func (f *compatibilityFlags) apply(ctx context.Context, cmd *cobra.Command, c *schemas.Client, subject string) error {
	change := schemas.Config{}
	for _, choice := range []struct {
		flag, field, value string
		allowed            []string
	}{
		{"set", schemas.LevelField, f.level(), schemas.Levels()},
		{"policy", "compatibilityPolicy", strings.ToUpper(f.policy), policies()},
	} {
		if !cmd.Flags().Changed(choice.flag) {
			continue
		}
		if !slices.Contains(choice.allowed, choice.value) {
			return exit.Usagef("--%s %s: want one of %s", choice.flag, cmd.Flag(choice.flag).Value, strings.Join(choice.allowed, ", "))
		}
		change[choice.field] = json.RawMessage(strconv.Quote(choice.value))
	}
	if cmd.Flags().Changed("validate-new-schemas") {
		change["validateNewSchemas"] = json.RawMessage(strconv.FormatBool(f.validate))
	}
	switch {
	case f.reset && len(change) > 0:
		return exit.Usagef("give either --reset or a new setting")
	case f.reset:
		return c.ResetCompatibility(ctx, subject)
	case len(change) == 0:
		return nil
	}
	if err := access.CheckName(access.SubjectName, subject); err != nil && subject != "" {
		return exit.Usagef("%w", err)
	}
	return c.UpdateConfig(ctx, subject, change)
}

func writeLevel(w io.Writer, c schemas.Compatibility) error {
	text := c.Level
	if c.Inherited {
		text += " (the default)"
	}
	if c.Policy != "" {
		text += ", policy " + output.Clean(c.Policy)
	}
	if c.ValidateNewSchemas != nil && !*c.ValidateNewSchemas {
		text += ", new schemas are not validated"
	}
	_, err := fmt.Fprintln(w, text)
	return err
}
