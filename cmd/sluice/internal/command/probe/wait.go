// Package probe implements the read-only checks on which scripts wait: `sluice wait` and
// `sluice cluster can-stop`. Each polls from one goroutine.
package probe

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client/quorum"
	"sluice/cmd/sluice/internal/cli/adminport"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/retry"
)

// between is the pause between two attempts.
const between = 100 * time.Millisecond

// attemptTimeout keeps one hung connection from using up the whole timeout.
const attemptTimeout = 5 * time.Second

// NewWaitCommand is `sluice wait`.
func NewWaitCommand() *cobra.Command {
	var f connect.Flags
	var admin string
	var inSync bool
	var data dataFlags
	cmd := &cobra.Command{
		Use:   "wait",
		Short: "Wait for a broker, a group's lag, a queue or records; a health check",
		Long: `Wait until a broker is ready: it responds, the cluster has a controller, and every partition of the
internal topics has a leader. With --admin, check the admin port's readiness endpoint instead; add
-b or --context to require both.

A broker stays ready when the metadata quorum loses its majority. Use --in-sync between the steps of
a rolling restart: it also checks the quorum, which needs Describe on the cluster.

With --topic, --group or --queue, wait for those instead, in this order. They need not exist yet.
Transaction markers and aborted records count neither as records nor as lag.

--idle comes last. It waits for a moment at which every group with members is stable and has no lag,
no queue with workers has a due job, and no transaction is open. It cannot know of a consumer that has
not joined yet, so wait with --assigned before you send. --idle and --group judge by committed offsets.
If a client commits a record before it has handled it, as librdkafka does, wait for its output instead.

The exit code is 0 on success. After --timeout it is 1, as Docker, systemd and Kubernetes expect of a
health check, and the message says what the command saw instead. A usage error exits 2.`,
		Example: `  sluice wait && sluice topic create orders
  sluice wait --timeout 2m -b kafka:9092
  sluice wait --timeout 3s --quiet --admin localhost:9644     # as a container's health check
  sluice wait --group billing
  sluice wait --assigned && sluice produce orders tea && sluice wait --topic invoices --records 1
  sluice wait --topic invoices --records 3 --filter '.value.total > 100'`,
		Args: exit.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := data.check(cmd); err != nil {
				return err
			}
			target, err := f.Target()
			if exit.Code(err) == exit.Usage {
				return err
			} else if err != nil { // such as an unknown context; health checks expect exit code 1
				return exit.With(exit.Failed, err)
			}
			began := time.Now()
			ctx, cancel := context.WithTimeout(cmd.Context(), f.Timeout)
			defer cancel()
			onlyAdmin := admin != "" && !cmd.Flags().Changed("bootstrap-server") && f.Context == "" && !inSync
			met := strings.Join(target.Seeds, ",") + " is ready"
			if onlyAdmin {
				met = admin + " is ready"
			}
			if !data.any() || admin != "" || inSync {
				if err := untilReady(ctx, func() error { return ready(ctx, f, admin, onlyAdmin, inSync) }); exit.Code(err) == exit.Usage {
					return err
				} else if err != nil {
					return exit.With(exit.Failed, fmt.Errorf("not ready within %v: %w", f.Timeout, err))
				}
			}
			if data.any() {
				met, err = data.await(ctx, cmd, &f)
				if err != nil {
					return explain(err, &f)
				}
			}
			if data.quiet {
				return nil
			}
			if inSync {
				warnOfHiddenTopics(cmd.Context(), f, cmd.ErrOrStderr())
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s, after %v\n", output.Clean(met), time.Since(began).Round(time.Millisecond))
			return err
		},
	}
	cmd.Flags().StringVar(&admin, "admin", "", "check the admin port on `HOST:PORT`")
	cmd.Flags().BoolVarP(&data.quiet, "quiet", "q", false, "print nothing on success")
	cmd.Flags().BoolVar(&inSync, "in-sync", false, "also wait until every partition has a leader and a full ISR, and every voter is caught up")
	data.add(cmd)
	f.Add(cmd)
	return cmd
}

// untilReady retries until the broker is ready or ctx ends, and returns the last error. An attempt
// that the deadline interrupted counts only if it was the first.
func untilReady(ctx context.Context, ask func() error) error {
	var found error
	end, _ := ctx.Deadline()
	for range retry.Every(between).Loop(ctx) {
		err := ask()
		if err == nil {
			return nil
		}
		if code := exit.Code(err); code == exit.Usage {
			return err // waiting longer does not help
		}
		if found == nil || time.Now().Before(end) {
			found = err
		}
	}
	return found
}

func ready(ctx context.Context, f connect.Flags, admin string, onlyAdmin, inSync bool) error {
	deadline, _ := ctx.Deadline()
	f.Timeout = max(min(time.Until(deadline), attemptTimeout), time.Millisecond)
	if admin != "" {
		port := adminport.Client{Address: admin, Timeout: f.Timeout}
		if strings.HasPrefix(admin, "https://") { // /ready needs neither TLS nor a login
			port.Security = connect.Security{TLS: true, CA: f.TLSCA, ServerName: f.TLSName, Insecure: f.TLSInsecure}
		}
		if _, err := port.Ask(ctx, http.MethodGet, "/ready"); err != nil || onlyAdmin {
			return err
		}
	}
	c, err := f.Open(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	bounded, cancel := c.Bound(ctx)
	defer cancel()
	m, err := c.Admin.Metadata(bounded)
	if err != nil {
		return c.Explain(err)
	}
	if len(connect.LiveBrokers(m.Brokers, m.Controller)) == 0 {
		return errors.New("the cluster has no broker yet")
	}
	if m.Controller < 0 {
		return errors.New("the cluster has no controller yet")
	}
	for _, t := range m.Topics.Sorted() {
		if !t.IsInternal && !inSync {
			continue
		}
		for _, p := range t.Partitions.Sorted() {
			if p.Leader < 0 || errors.Is(p.Err, kerr.LeaderNotAvailable) {
				return fmt.Errorf("%s, partition %d, has no leader yet", t.Topic, p.Partition)
			}
			if inSync && len(p.ISR) < len(p.Replicas) {
				return fmt.Errorf("%s, partition %d, is under-replicated: replicas %v, ISR %v", t.Topic, p.Partition, p.Replicas, p.ISR)
			}
		}
	}
	if inSync {
		return votersInSync(bounded, c)
	}
	return nil
}

// votersInSync covers what ISRs cannot show: a dedicated controller that is down, and a lost quorum,
// which freezes the ISRs.
func votersInSync(ctx context.Context, c *connect.Client) error {
	req := kmsg.ApiVersionsRequest{ClientSoftwareName: "sluice", ClientSoftwareVersion: "1"}
	versions, err := req.RequestWith(ctx, c)
	if err == nil {
		err = kerr.ErrorForCode(versions.ErrorCode)
	}
	if err != nil {
		return c.Explain(err)
	}
	if !slices.ContainsFunc(versions.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == kmsg.DescribeQuorum.Int16() }) {
		return nil // not a KRaft cluster
	}
	_, lagging, err := connect.VotersThrough(c).Watch(ctx, quorum.None)
	if err == nil && len(lagging) > 0 {
		return fmt.Errorf("in the metadata quorum, %v", lagging)
	}
	return err
}
