package control

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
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
	var keepClients bool
	cmd := &cobra.Command{
		Use:   "reset",
		Short: "Empty a Sluice broker of the dev profile, without a restart",
		Long: `Empty a Sluice broker of the dev profile, without a restart. It deletes topics, groups,
transactions, producer state, dynamic configs, quotas, ACLs and stored SCRAM users. Clients stay
connected. Restart consumers: one may otherwise continue at its old offset in a new topic of the
same name.

With --keep-clients it removes only the records of topics and queues. Running consumers, producers
and serializers go on, and offsets do not start again at 0.

The broker refuses if it runs with Kafka's defaults. A secured broker needs a login and, with ACLs, ALTER on the cluster.

It is POST /reset on the admin port, for programs in any language.`,
		Example: `  sluice reset
  sluice reset --keep-clients
  sluice reset -b localhost:19092
  sluice reset --admin localhost:19644
  curl -fsS -X POST localhost:9644/reset
  curl -fsS localhost:9644/reset -d '{"keep_clients": true}'`,
		Args: exit.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			admin, err := f.Open(cmd)
			if err != nil {
				return err
			}
			if dryRun {
				return previewReset(cmd, admin, format, keepClients)
			}
			began := time.Now()
			if err := reset(cmd.Context(), admin, keepClients); err != nil {
				return err
			}
			took := time.Since(began).Round(time.Millisecond)
			result := map[string]any{"admin": admin.Address, "tookMs": took.Milliseconds()}
			return format.Print(cmd.OutOrStdout(), result, output.Line(fmt.Sprintf("%s is empty, after %v", admin.Address, took)))
		},
	}
	cmd.Flags().BoolVar(&keepClients, "keep-clients", false, "remove only the records, so that running clients go on")
	dryRun.AddFlag(cmd)
	format.AddFlag(cmd)
	f.Add(cmd)
	return cmd
}

// resetPreview is the response to GET /reset/preview.
type resetPreview struct {
	Topics []string `json:"topics"`
}

func askPreview(ctx context.Context, admin *adminport.Client) (preview resetPreview, _ error) {
	ctx, cancel := context.WithTimeout(ctx, admin.Timeout)
	defer cancel()
	response, err := admin.Do(ctx, http.MethodGet, "/reset/preview", nil)
	if err != nil {
		return preview, err
	}
	defer response.Body.Close()
	if err := json.NewDecoder(response.Body).Decode(&preview); err != nil {
		return preview, fmt.Errorf("read the response of %s: %w", admin.Address, err)
	}
	return preview, nil
}

func reset(ctx context.Context, admin *adminport.Client, keepClients bool) error {
	if !keepClients {
		_, err := admin.Ask(ctx, http.MethodPost, "/reset")
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, admin.Timeout)
	defer cancel()
	response, err := admin.Do(ctx, http.MethodPost, "/reset", strings.NewReader(`{"keep_clients": true}`))
	if err != nil {
		return err
	}
	return response.Body.Close()
}

func previewReset(cmd *cobra.Command, admin *adminport.Client, format output.Format, keepClients bool) error {
	preview, err := askPreview(cmd.Context(), admin)
	if err != nil {
		return err
	}
	each, rest := "would delete topic", "would delete all groups, schemas, dynamic configs, quotas, ACLs and stored users of "
	if keepClients {
		each, rest = "would empty topic", "would keep all topics, groups, schemas, dynamic configs, quotas, ACLs and stored users of "
	}
	result := map[string]any{"admin": admin.Address, "topics": preview.Topics, "dryRun": true}
	return format.Print(cmd.OutOrStdout(), result, func(w io.Writer) error {
		for _, topic := range preview.Topics {
			fmt.Fprintln(w, each, output.Clean(topic))
		}
		return output.Line(rest + admin.Address)(w)
	})
}
