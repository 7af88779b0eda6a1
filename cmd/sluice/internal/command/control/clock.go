package control

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"sluice/broker"
	"sluice/internal/timespan"
)

// NewClockCommand returns `sluice clock`.
func NewClockCommand() *cobra.Command {
	advance := &cobra.Command{
		Use:   "advance DURATION",
		Short: "Advance the clock and wait for the effects",
		Long: `Advance the clock. Retention, compaction, offset expiry, transaction timeouts, share locks and queue
delays take effect before the command returns. Records written afterwards do not expire early.`,
		Example: "  sluice clock advance 3h\n  sluice clock advance 7d1h",
		Args:    cobra.ExactArgs(1),
	}
	return parent("clock", "Advance the time by which data expires, for tests",
		calling(&cobra.Command{Use: "show", Short: "Print the clock", Args: cobra.NoArgs}, fixed("GET /clock"), showClock),
		calling(advance, func(args []string) (request, error) {
			ms, err := timespan.ParseMs(args[0])
			return request{"POST /clock/advance", map[string]any{"ms": ms}}, err
		}, showClock),
	)
}

func showClock(w io.Writer, c broker.ClockStatus) error {
	_, err := fmt.Fprintf(w, "%s (%v ahead)\n", time.UnixMilli(c.NowMs).Format(time.RFC3339), duration(c.OffsetMs))
	return err
}
