// Package docgen is `sluice docs`, which prints the generated pages of the manual.
package docgen

import (
	"io"

	"github.com/spf13/cobra"

	"sluice/addon/setup"
	"sluice/broker/api"
	"sluice/broker/config"
	"sluice/broker/metrics"
	"sluice/cmd/sluice/internal/cli/exit"
)

// references are the pages of docs/ that are computed from the program's tables.
var references = []struct {
	name, short string
	write       func(io.Writer) error
}{
	{"apis", "Print every API and the versions that are served", api.WriteDoc},
	{"config", "Print every config, with type, default and meaning", config.WriteMarkdown},
	{"profiles", "Print how the dev profile differs from Kafka's defaults", config.WriteProfiles},
	{"metrics", "Print every metric, with unit and meaning", metrics.WriteDoc},
	{"setup", "Print the JSON Schema of set-up files", setup.WriteJSONSchema},
}

func NewCommand() *cobra.Command {
	docs := exit.Parent(&cobra.Command{Use: "docs", Short: "Print the generated reference pages"})
	for _, page := range references {
		docs.AddCommand(&cobra.Command{
			Use: page.name, Short: page.short, Args: exit.Args(cobra.NoArgs),
			RunE: func(cmd *cobra.Command, _ []string) error { return page.write(cmd.OutOrStdout()) },
		})
	}
	docs.AddCommand(&cobra.Command{
		Use: "cli", Short: "Print every command and flag", Args: exit.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return writeCommandReference(cmd.OutOrStdout(), cmd.Root())
		},
	})
	return docs
}
