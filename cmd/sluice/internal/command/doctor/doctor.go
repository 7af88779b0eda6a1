// Package doctor diagnoses why a client cannot use a cluster, and runs the checks of package health.
// It repeats a client's connection
// steps for the bootstrap addresses and for every advertised address, and changes nothing.
//
// Probes run concurrently and each fills in its own endpoint. diagnose then derives the findings
// from the finished report, without I/O.
package doctor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
)

// stepTimeout limits each step of a probe.
const stepTimeout = 5 * time.Second

// maxConcurrentProbes limits the concurrent probes.
const maxConcurrentProbes = 16

// NewCommand is `sluice doctor`. A bundle records version as that of this program.
func NewCommand(version string) *cobra.Command {
	var f connect.Options
	bundle := bundler{version: version, flags: &f.Flags}
	cmd := &cobra.Command{
		Use:        "doctor [HOST:PORT]",
		SuggestFor: []string{"status"},
		Short:      "Diagnose failures and missing protection",
		Long: `Diagnose why clients cannot use a cluster, and suggest fixes. Run it on the client's machine.

Like a client, it resolves the name, connects, and sends ApiVersions and Metadata, then repeats this
for each advertised address. It also checks replication configs against the broker count, looks for
unwritable partitions, and compares the clocks. It changes nothing.

It also warns of what would not survive the next loss or restart: missing or unreachable voters,
replicas in one rack, certificates that expire, and records or topics without a backup.

The exit code is 0 without errors, even with warnings; 1 if something needs fixing; and 3 if no
broker was reached.

--bundle writes one archive for a bug report instead: this diagnosis, the quorum, and each node's
version, configs, metadata summary, metrics, goroutines and profiles. It holds no secrets and no
records. With ACLs it needs Alter and DescribeConfigs on the cluster. It exits 0 if it wrote the file.`,
		Example: `  sluice doctor
  sluice doctor kafka.example.com:9093 --tls-ca ca.pem
  sluice doctor localhost:9092 -o json
  sluice doctor --bundle report.tar.gz`,
		Args: exit.Args(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				f.Bootstrap = args
			}
			if err := bundle.check(cmd); err != nil {
				return err
			}
			target, err := f.Target()
			if err != nil {
				return err
			}
			r, err := examine(cmd.Context(), target, min(f.Timeout, stepTimeout))
			if err != nil {
				return err
			}
			if bundle.path != "" {
				bundle.warnings = cmd.ErrOrStderr()
				return bundle.save(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), target, r)
			}
			if err := f.Print(cmd.OutOrStdout(), r, r.write); err != nil {
				return err
			}
			if code := r.code(); code != 0 {
				return exit.Silently(code)
			}
			return nil
		},
	}
	bundle.addFlags(cmd)
	return f.AddTo(cmd)
}

// examine probes the bootstrap and advertised addresses. It fails only for local problems, such as
// an unreadable file; the report holds all others.
func examine(ctx context.Context, target connect.Target, step time.Duration) (*report, error) {
	p, err := newProber(target, step)
	if err != nil {
		return nil, err
	}
	return p.examine(ctx), nil
}

func (p *prober) examine(ctx context.Context) *report {
	seeds := make([]*endpoint, len(p.target.Seeds))
	runConcurrently(len(seeds), func(i int) { seeds[i] = p.probe(ctx, withPort(p.target.Seeds[i]), bootstrapBroker) })
	first := max(slices.IndexFunc(seeds, func(e *endpoint) bool { return e.answer != nil }), 0)
	r := &report{Asked: seeds[first], Others: slices.Delete(slices.Clone(seeds), first, first+1), Controller: -1, Brokers: []*endpoint{}}
	if a := r.Asked.answer; a != nil {
		r.ClusterID = a.clusterID
		r.Controller = a.controller
		if a.clockKnown {
			r.ClockAheadMs = new(a.clockAhead.Milliseconds())
		}
		r.Brokers = make([]*endpoint, len(a.brokers))
		advertised := make([]string, len(a.brokers))
		runConcurrently(len(a.brokers), func(i int) {
			b := a.brokers[i]
			advertised[i] = net.JoinHostPort(b.host, fmt.Sprint(b.port))
			r.Brokers[i] = p.probe(ctx, advertised[i], b.id)
		})
		if slices.ContainsFunc(r.Brokers, func(b *endpoint) bool { return b.answer != nil }) { // or it would wait for them again
			elsewhere := p.target.Elsewhere(ctx, p.step, r.Asked.Address, advertised, p.clientOptions...)
			for _, b := range r.Brokers {
				b.elsewhere = b.Address == elsewhere
			}
		}
		r.Unprivileged = slices.ContainsFunc(r.Brokers, func(b *endpoint) bool {
			return b.answer != nil && errors.Is(b.answer.brokerErr, kerr.ClusterAuthorizationFailed)
		})
		r.HiddenTopics = r.Unprivileged || slices.ContainsFunc(r.Brokers, func(b *endpoint) bool { return b.answer != nil && b.answer.hidesTopics })
		if age, known := r.cluster().BackupAge(); known {
			r.BackupAgeMs = new(age.Milliseconds())
		}
		r.OldestPending = r.cluster().OldestPending()
	}
	r.now = time.Now()
	r.Findings = diagnose(r)
	return r
}

// runConcurrently calls do for each i below n, with bounded concurrency, and waits for all calls.
func runConcurrently(n int, do func(i int)) {
	var running sync.WaitGroup
	slots := make(chan struct{}, maxConcurrentProbes)
	for i := range n {
		running.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			do(i)
		})
	}
	running.Wait()
}

// withPort adds Kafka's default port if the address has none.
func withPort(address string) string {
	if _, _, err := net.SplitHostPort(address); err == nil {
		return address
	}
	if len(address) > 1 && address[0] == '[' && address[len(address)-1] == ']' {
		address = address[1 : len(address)-1]
	}
	return net.JoinHostPort(address, "9092")
}
