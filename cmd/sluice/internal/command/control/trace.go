package control

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"sluice/broker"
	"sluice/cmd/sluice/internal/cli/adminport"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
)

const maxEventBytes = 1 << 20

type tracer struct {
	admin  adminport.Flags
	format output.Format
	apis   []string
	limit  uint
}

// NewTraceCommand returns `sluice trace`.
func NewTraceCommand() *cobra.Command {
	var t tracer
	cmd := &cobra.Command{
		Use:   "trace",
		Short: "Print a broker's requests and responses as they happen",
		Long: `Print a broker's requests and responses as they complete. Credentials and record contents are never
shown. If the output falls behind, the broker skips requests and reports how many.`,
		Example: "  sluice trace --errors\n  sluice trace --api Produce,Fetch --topic orders --bodies",
		Args:    exit.Args(cobra.NoArgs),
		RunE:    func(cmd *cobra.Command, _ []string) error { return t.run(cmd) },
	}
	flags := cmd.Flags()
	flags.StringSliceVar(&t.apis, "api", nil, "only the APIs with these `NAMES`")
	flags.StringP("topic", "t", "", "only requests for this `TOPIC`")
	flags.StringP("group", "g", "", "only requests for this `GROUP`")
	flags.String("client-id", "", "only the client with this `ID`")
	flags.Int32("node", 0, "only requests to the node with this `ID`")
	flags.Bool("errors", false, "only requests that fail")
	flags.Bool("internal", false, "include requests between nodes")
	flags.Bool("bodies", false, "print the decoded request and response")
	flags.UintVarP(&t.limit, "max", "n", 0, "exit after `N` requests")
	t.admin.Add(cmd)
	t.format.AddFlag(cmd)
	return cmd
}

func (t *tracer) run(cmd *cobra.Command) error {
	query := url.Values{"api": t.apis}
	for _, name := range []string{"topic", "group", "client-id", "node", "errors", "internal", "bodies"} {
		if flag := cmd.Flag(name); flag.Changed {
			query.Set(strings.ReplaceAll(name, "-", "_"), flag.Value.String())
		}
	}
	client, err := t.admin.Open(cmd)
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	silent := time.AfterFunc(client.Timeout, stop)
	response, err := client.Do(ctx, http.MethodGet, prefix+"/trace?"+query.Encode(), nil)
	silent.Stop()
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }() // only read
	fmt.Fprintln(cmd.ErrOrStderr(), "tracing", client.Address)
	if err := t.copy(cmd.OutOrStdout(), response.Body); ctx.Err() == nil {
		return err
	}
	return nil
}

func (t *tracer) copy(w io.Writer, stream io.Reader) error {
	lines := bufio.NewScanner(stream)
	lines.Buffer(nil, maxEventBytes)
	for printed := uint(0); lines.Scan(); {
		data, ok := bytes.CutPrefix(lines.Bytes(), []byte("data: "))
		if !ok {
			continue
		}
		text := string(data)
		if t.format.String() != "json" {
			var e broker.TraceEvent
			if err := json.Unmarshal(data, &e); err != nil {
				return fmt.Errorf("unexpected trace event: %w", err)
			}
			text = formatEvent(e)
		}
		printed++
		if _, err := fmt.Fprintln(w, text); err != nil || printed == t.limit {
			return err
		}
	}
	return exit.With(exit.Unreachable, fmt.Errorf("the broker ended the trace: %w", cmp.Or(lines.Err(), io.EOF)))
}

func formatEvent(e broker.TraceEvent) string {
	text := fmt.Sprintf("%s  node %d  %-26s %9.3fms  %s", time.UnixMilli(e.TimeMs).Format("15:04:05.000"), e.Node,
		fmt.Sprintf("%s v%d", output.Clean(e.API), e.Version), float64(e.DurationUs)/1000,
		pairs("client", e.ClientID, "group", strings.Join(e.Groups, ","), "topic", strings.Join(e.Topics, ","),
			"error", strings.Join(e.Errors, ","), "throttle", duration(e.ThrottleMs), "closed", e.Outcome == "closed", "fault", e.Fault))
	if e.Dropped > 0 {
		text = fmt.Sprintf("(%d requests skipped)\n%s", e.Dropped, text)
	}
	if e.Request != nil {
		text += "\n  > " + output.Clean(string(e.Request))
	}
	if e.Response != nil {
		text += "\n  < " + output.Clean(string(e.Response))
	}
	return text
}
