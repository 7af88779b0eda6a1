// Package apply is `sluice apply` and `sluice export`, the command line of set-up files.
package apply

import (
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/cmd/sluice/internal/cli/schema"
	"sluice/internal/client/provision"
	"sluice/internal/client/schemas"
	"sluice/internal/setup"
)

// targetFlags select a cluster and its registry.
type targetFlags struct {
	cluster  connect.Flags
	registry schema.Flags
}

func (f *targetFlags) add(cmd *cobra.Command) {
	f.cluster.Add(cmd)
	f.registry.Add(cmd)
}

type target struct {
	provision.Cluster
	client   *connect.Client
	registry *schema.Registry
}

func (f *targetFlags) with(cmd *cobra.Command, run func(target) error) error {
	registry, err := f.registry.Open(&f.cluster)
	if err != nil {
		return err
	}
	client, err := f.cluster.Open(cmd.Context())
	if err != nil {
		return err
	}
	defer client.Close()
	t := target{provision.Cluster{Kafka: client.Client, Registry: registry.Client, Timeout: client.Timeout()}, client, registry}
	return t.explain(run(t))
}

func (t target) explain(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.As(err, new(*schemas.Error)), errors.As(err, new(*schemas.IncompatibleError)):
		return t.registry.Explain(err)
	case errors.As(err, new(*kerr.Error)):
		return connect.Coded(err)
	}
	return t.client.Explain(err)
}

// result is the JSON output of `sluice apply`.
type result struct {
	*provision.Plan
	Applied bool `json:"applied"`
}

// NewApplyCommand is `sluice apply`.
func NewApplyCommand() *cobra.Command {
	var flags targetFlags
	var format output.Format
	var dryRun bool
	options := provision.Options{}
	cmd := &cobra.Command{
		Use:   "apply FILE",
		Short: "Create the topics, queues, schemas, users, ACLs, quotas and records of a set-up file",
		Long: `Create what a set-up file declares and the cluster lacks. FILE is - for the standard input.

The command deletes nothing, writes a topic's first records only once, and changes nothing if the
file has a mistake. It works with any Kafka cluster, except that queues need Sluice.
"sluice docs setup" prints the file's JSON Schema.`,
		Example: "  sluice apply setup.yaml --dry-run\n  sluice export --context old | sluice apply - --context new",
		Args:    exit.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			file, err := read(cmd, args[0])
			if err != nil {
				return err
			}
			options.Environ = os.Environ()
			return flags.with(cmd, func(t target) error {
				plan, err := t.Plan(cmd.Context(), file, options)
				if err != nil {
					return err
				}
				return run(cmd, result{plan, !dryRun}, format)
			})
		},
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only print the changes")
	cmd.Flags().BoolVar(&options.SetPasswords, "set-passwords", false, "also set the passwords of users that exist")
	format.AddFlag(cmd)
	flags.add(cmd)
	return cmd
}

func read(cmd *cobra.Command, path string) (*setup.File, error) {
	if path == "-" {
		return setup.ReadFrom(cmd.InOrStdin(), "stdin")
	}
	return setup.Read(path)
}

// run prints each step as it completes, so that after a failure the text shows what has changed.
func run(cmd *cobra.Command, r result, format output.Format) error {
	show := func(s provision.Step) {
		if format != output.JSON {
			fmt.Fprintln(cmd.OutOrStdout(), output.Clean(s.String()))
		}
	}
	for _, note := range r.Notes {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning:", output.Clean(note))
	}
	if !r.Applied {
		for _, s := range r.Steps {
			show(s)
		}
	} else if err := r.Apply(cmd.Context(), show); err != nil {
		return err
	}
	return format.Print(cmd.OutOrStdout(), r, func(w io.Writer) error {
		summary := "applied " + output.Count(len(r.Steps), "change")
		switch {
		case len(r.Steps) == 0:
			summary = "nothing to change"
		case !r.Applied:
			summary = "would apply " + output.Count(len(r.Steps), "change")
		}
		_, err := fmt.Fprintln(w, summary)
		return err
	})
}

// NewExportCommand is `sluice export`.
func NewExportCommand() *cobra.Command {
	var flags targetFlags
	cmd := &cobra.Command{
		Use:   "export",
		Short: "Print a cluster as a set-up file, without records or secrets",
		Long: `Print a cluster's topics, queues, users, ACLs and quotas as a set-up file for "sluice apply". If a
schema registry responds, the file also has each subject's latest version, with its references.

Each user gets the name of a variable in place of its password. Internal topics are left out.`,
		Example: "  sluice export > setup.yaml",
		Args:    exit.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return flags.with(cmd, func(t target) error {
				file, omitted, err := t.Export(cmd.Context())
				if err != nil {
					return err
				}
				file.Schemas, err = t.ExportSchemas(cmd.Context())
				switch {
				case errors.Is(err, schema.ErrOtherCluster):
					omitted, err = append(omitted, schema.ErrOtherCluster), nil
				case errors.As(err, new(*url.Error)) && !cmd.Flag("schema-registry").Changed: // most clusters have none
					omitted, err = append(omitted, errors.New("no schema registry responds; --schema-registry names one")), nil
				}
				if err != nil {
					return err
				}
				for _, reason := range omitted {
					fmt.Fprintln(cmd.ErrOrStderr(), "warning: a section is left out:", output.Clean(reason.Error()))
				}
				return file.Write(cmd.OutOrStdout())
			})
		},
	}
	flags.add(cmd)
	return cmd
}
