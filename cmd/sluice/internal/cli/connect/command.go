package connect

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
)

// NewContextCommand is `sluice context`.
func NewContextCommand() *cobra.Command {
	return exit.Parent(&cobra.Command{
		Use:   "context",
		Short: "Show the named connections of your contexts file",
		Long: `Show the named connections of your contexts file.

The file is ` + "contexts.properties" + ` in the sluice subdirectory of your config directory
(~/.config/sluice on Linux), or $SLUICE_CONTEXTS. It is a properties file:

  current=laptop
  laptop.bootstrap-server=localhost:9092
  prod.bootstrap-server=kafka-1.example.com:9093,kafka-2.example.com:9093
  prod.tls-ca=prod-ca.pem
  prod.sasl-mechanism=SCRAM-SHA-512
  prod.sasl-user=alice
  prod.sasl-password-file=prod-password
  prod.schema-registry=https://schemas.example.com

Keys: ` + wrapKeys() + `.
Paths are relative to the file's directory. The current context applies unless --context,
$SLUICE_CONTEXT, -b or $SLUICE_BOOTSTRAP selects a cluster.`,
		Example: `  sluice context list
  sluice topic list --context prod`,
	}, newContextListCommand())
}

func wrapKeys() string {
	var lines []string
	for keys := range slices.Chunk(ContextKeys(), 4) {
		lines = append(lines, strings.Join(keys, ", "))
	}
	return strings.Join(lines, ",\n")
}

// listedContext is a row of `sluice context list`.
type listedContext struct {
	Name      string   `json:"name"`
	Current   bool     `json:"current"`
	Bootstrap []string `json:"bootstrapServers"`
	TLS       bool     `json:"tls"`
	Mechanism string   `json:"saslMechanism,omitempty"`
	User      string   `json:"saslUser,omitempty"`
}

func newContextListCommand() *cobra.Command {
	var format output.Format
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the contexts, the current one marked by *",
		Args:  exit.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			contexts, err := ReadContexts()
			if err != nil {
				return err
			}
			listed := []listedContext{}
			for _, name := range contexts.Names() {
				t, err := contexts.Target(name)
				if err != nil {
					return err
				}
				s := t.Security
				listed = append(listed, listedContext{name, name == contexts.Current, t.Seeds, s.TLS, s.Mechanism, s.User})
			}
			return format.Print(cmd.OutOrStdout(), listed, func(w io.Writer) error {
				if len(listed) == 0 {
					_, err := fmt.Fprintf(w, "There are no contexts in %s. See: sluice context --help\n", contexts.Path)
					return err
				}
				table := output.NewTable("", "CONTEXT", "BOOTSTRAP SERVERS", "TLS", "LOGIN")
				for _, c := range listed {
					marks := map[bool]string{true: "*", false: " "}
					table.Row(marks[c.Current], c.Name, strings.Join(c.Bootstrap, ","), map[bool]string{true: "yes", false: "no"}[c.TLS], strings.TrimSpace(c.Mechanism+" "+c.User))
				}
				return table.Write(w)
			})
		},
	}
	format.AddFlag(cmd)
	return cmd
}
