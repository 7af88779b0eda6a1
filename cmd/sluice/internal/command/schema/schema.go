// Package schema implements `sluice schema`, and has the flags with which other commands reach a
// schema registry and decode records. It works with any registry that has Confluent's API.
package schema

import (
	"context"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"sluice/addon/registry/schemas"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
)

// NewCommand is `sluice schema`.
func NewCommand() *cobra.Command {
	return exit.Parent(&cobra.Command{
		Use:   "schema",
		Short: "List, get, register, check and delete schemas, and set their compatibility",
		Long: `Manage the Avro, Protobuf and JSON schemas of a registry: the one of "sluice serve --schema-registry",
or any other with Confluent's API. The schemas of a topic's values are the versions of the subject
TOPIC-value, and those of its keys the versions of TOPIC-key.

The registry has its own login flags. The login for the brokers is never sent to it.`,
		Example: `  sluice schema register orders-value order.avsc
  sluice schema check orders-value order.avsc
  sluice schema list --schema-registry https://schemas.example.com`,
	}, newList(), newGet(), newRegister(), newCheck(), newDelete(), newCompatibility())
}

// operation is the body of a subcommand.
type operation[R any] struct {
	run  func(ctx context.Context, c *schemas.Client, args []string) (R, error)
	text func(io.Writer, R) error
	// failed, if set, reports whether a result that has been printed makes the command fail.
	failed func(R) bool
}

// bind completes a command.
func (o operation[R]) bind(cmd *cobra.Command) *cobra.Command {
	var cluster connect.Flags
	var flags Flags
	var format output.Format
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if cluster.Timeout <= 0 {
			return exit.Usagef("--timeout: want a duration, such as 15s or 2m")
		}
		registry, err := flags.Open(&cluster)
		if err != nil {
			return err
		}
		result, err := o.run(cmd.Context(), registry.Client, args)
		if err != nil {
			return registry.Explain(err)
		}
		err = format.Print(cmd.OutOrStdout(), result, func(w io.Writer) error { return o.text(w, result) })
		if err == nil && o.failed != nil && o.failed(result) {
			return exit.Silently(exit.Failed)
		}
		return err
	}
	format.AddFlag(cmd)
	flags.Add(cmd)
	cmd.Flags().StringVar(&cluster.Context, "context", "", "use the registry of the context `NAME` (default $SLUICE_CONTEXT; see \"sluice context --help\")")
	cmd.Flags().DurationVar(&cluster.Timeout, "timeout", 15*time.Second, "fail if the registry does not respond within `TIME`")
	for _, name := range []string{"context", "timeout"} {
		cmd.Flags().Lookup(name).Annotations = map[string][]string{connect.Annotation: {"true"}}
	}
	return cmd
}

// versionFlag is the value of --version: a number, schemas.Latest, or 0 if the flag is not given.
type versionFlag int

func (v *versionFlag) String() string { return "" }
func (v *versionFlag) Type() string   { return "N" }

func (v *versionFlag) Set(text string) error {
	number, err := parseVersion(text)
	*v = versionFlag(number)
	return err
}

func parseVersion(text string) (int, error) {
	if text == "latest" {
		return schemas.Latest, nil
	}
	number, err := strconv.ParseInt(text, 10, 32)
	if err != nil || number < 1 {
		return 0, exit.Usagef("a version is a number from 1, or latest")
	}
	return int(number), nil
}

// cutVersion splits SUBJECT[@VERSION]. A subject whose own name ends like that needs "@latest".
func cutVersion(text string) (subject string, version int) {
	if subject, suffix, found := strings.CutLast(text, "@"); found {
		if version, err := parseVersion(suffix); err == nil {
			return subject, version
		}
	}
	return text, schemas.Latest
}
