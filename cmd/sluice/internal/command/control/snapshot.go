package control

import (
	"fmt"
	"io"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"sluice/broker"
	"sluice/cmd/sluice/internal/cli/output"
)

type snapshotList struct {
	Snapshots []broker.Snapshot `json:"snapshots"`
}

// NewSnapshotCommand returns `sluice snapshot`.
func NewSnapshotCommand() *cobra.Command {
	return parent("snapshot", "Save and restore a broker's whole state, for tests",
		calling(&cobra.Command{Use: "save NAME", Short: "Save the current state; clients reconnect", Args: cobra.ExactArgs(1)},
			named("PUT /snapshots/%s"), func(w io.Writer, s broker.Snapshot) error { return showSnapshots(w, s) }),
		calling(&cobra.Command{Use: "restore NAME", Short: "Replace the current state; restart clients afterwards", Args: cobra.ExactArgs(1)},
			named("POST /snapshots/%s/restore"), confirm("restored")),
		calling(&cobra.Command{Use: "list", Short: "List the snapshots", Args: cobra.NoArgs},
			fixed("GET /snapshots"), func(w io.Writer, l snapshotList) error { return showSnapshots(w, l.Snapshots...) }),
		calling(&cobra.Command{Use: "delete NAME", Short: "Delete a snapshot", Args: cobra.ExactArgs(1)},
			named("DELETE /snapshots/%s"), confirm("deleted")),
	)
}

func named(route string) builder {
	return func(args []string) (request, error) {
		if strings.Trim(args[0], "./") == "" { // would not reach the route, which checks other names
			return request{}, fmt.Errorf("%q is not a snapshot name", args[0])
		}
		return request{route: fmt.Sprintf(route, url.PathEscape(args[0]))}, nil
	}
}

func showSnapshots(w io.Writer, snapshots ...broker.Snapshot) error {
	table := output.NewTable("NAME", "CREATED", "SIZE")
	for _, s := range snapshots {
		table.Row(s.Name, time.UnixMilli(s.CreatedMs).Format(time.RFC3339), output.Bytes(float64(s.Bytes)))
	}
	return table.Write(w)
}
