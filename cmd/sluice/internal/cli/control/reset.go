package control

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"sluice/cmd/sluice/internal/cli/adminport"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
)

// NewResetCommand is `sluice reset`.
func NewResetCommand() *cobra.Command {
	var f adminport.Flags
	var format output.Format
	var dryRun output.DryRun
	cmd := &cobra.Command{
		Use:   "reset",
		Short: "Empty a Sluice broker of the dev profile, without a restart",
		Long: `Empty a Sluice broker of the dev profile, without a restart. It deletes topics, groups,
transactions, producer state, dynamic configs, quotas, ACLs and stored SCRAM users. Clients stay
connected. Restart consumers: one may otherwise continue at its old offset in a new topic of the
same name.

The broker refuses if it runs with Kafka's defaults. A secured broker needs a login and, with ACLs, ALTER on the cluster.

It is POST /reset on the admin port, for programs in any language.`,
		Example: `  sluice reset
  sluice reset -b localhost:19092
  sluice reset --admin localhost:19644
  curl -fsS -X POST localhost:9644/reset`,
		Args: exit.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			admin, err := f.Open(cmd)
			if err != nil {
				return err
			}
			if dryRun {
				return previewReset(cmd, admin, format)
			}
			began := time.Now()
			if _, err := admin.Ask(cmd.Context(), http.MethodPost, "/reset"); err != nil {
				return err
			}
			took := time.Since(began).Round(time.Millisecond)
			result := map[string]any{"admin": admin.Address, "tookMs": took.Milliseconds()}
			return format.Print(cmd.OutOrStdout(), result, output.Line(fmt.Sprintf("%s is empty, after %v", admin.Address, took)))
		},
	}
	dryRun.AddFlag(cmd)
	format.AddFlag(cmd)
	f.Add(cmd)
	return cmd
}

func previewReset(cmd *cobra.Command, admin *adminport.Client, format output.Format) error {
	ctx, cancel := context.WithTimeout(cmd.Context(), admin.Timeout)
	defer cancel()
	response, err := admin.Do(ctx, http.MethodGet, "/reset/preview", nil)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	var preview struct{ Topics []string }
	if err := json.NewDecoder(response.Body).Decode(&preview); err != nil {
		return fmt.Errorf("read the response of %s: %w", admin.Address, err)
	}
	result := map[string]any{"admin": admin.Address, "topics": preview.Topics, "dryRun": true}
	return format.Print(cmd.OutOrStdout(), result, func(w io.Writer) error {
		for _, topic := range preview.Topics {
			fmt.Fprintln(w, "would delete topic", output.Clean(topic))
		}
		return output.Line("would delete all groups, schemas, dynamic configs, quotas, ACLs and stored users of " + admin.Address)(w)
	})
}
