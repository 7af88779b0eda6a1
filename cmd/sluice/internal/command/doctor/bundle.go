package doctor

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"sluice/cmd/sluice/internal/cli/adminport"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
)

const (
	maxCPUSeconds = 30 // the admin port's limit
	// maxFileBytes limits each file of a node.
	maxFileBytes = 128 << 20
)

// nodeFiles are the files of each node, with their paths on the admin port. The CPU profile follows.
var nodeFiles = []struct{ name, path string }{
	{"version.json", "/version"},
	{"ready.txt", "/ready"},
	{"metrics.txt", "/metrics"},
	{"configs.json", "/diagnostics/configs.json"},
	{"metadata.json", "/diagnostics/metadata.json"},
	{"goroutines.txt", "/diagnostics/goroutines.txt"},
	{"heap.pprof", "/diagnostics/heap.pprof"},
}

// bundler writes the archive of --bundle. It collects whatever responds, because a bug report is
// about a cluster that does not work, and lists the rest in the archive.
type bundler struct {
	path       string   // of the archive; "-" is standard output
	admins     []string // admin ports to read besides those of the brokers
	cpuSeconds int
	version    string // of this program
	flags      *connect.Flags
	warnings   io.Writer // safe for concurrent use
}

func (b *bundler) addFlags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&b.path, "bundle", "", "write an archive for a bug report to the new `FILE` (.tar.gz), or to standard output if it is -")
	cmd.Flags().StringSliceVar(&b.admins, "admin-ports", nil, "with --bundle, also read these admin ports, `HOST:PORT`: of controllers, or of nodes that do not serve")
	cmd.Flags().IntVar(&b.cpuSeconds, "cpu-seconds", 5, "with --bundle, profile each node's CPU for `N` seconds; 0 for no profile")
}

func (b *bundler) check(cmd *cobra.Command) error {
	for _, name := range []string{"bundle", "admin-ports", "cpu-seconds"} {
		if cmd.Flags().Changed(name) && b.path == "" {
			return exit.Usagef("--%s: name the archive with --bundle FILE", name)
		}
	}
	if slices.ContainsFunc(b.admins, func(address string) bool { return strings.Contains(address, "@") }) {
		return exit.Usagef("--admin-ports: want HOST:PORT; log in with the --sasl flags") // the archive would quote a password
	}
	if b.cpuSeconds < 0 || b.cpuSeconds > maxCPUSeconds {
		return exit.Usagef("--cpu-seconds: want 0 to %d", maxCPUSeconds)
	}
	return nil
}

// write returns the files that it could not collect, each with its reason.
func (b *bundler) write(ctx context.Context, w io.Writer, target connect.Target, r *report) (missing []string, err error) {
	a := newArchive(w)
	a.add("client.txt", fmt.Appendf(nil, "sluice %s, %s, %s/%s\n", b.version, runtime.Version(), runtime.GOOS, runtime.GOARCH), nil)
	doctor, err := asJSON(r)
	a.add("doctor.json", doctor, err)

	jobs := []func(){func() {
		content, err := b.describeQuorum(ctx)
		a.add("quorum.json", content, err)
	}}
	for _, broker := range r.Brokers {
		jobs = append(jobs, func() {
			dir := fmt.Sprint("broker-", broker.Broker)
			port, err := (&adminport.Flags{Flags: *b.flags}).Of(ctx, target, broker.Address)
			if err != nil {
				a.add(dir, nil, err)
				return
			}
			b.addNode(ctx, a, dir, port)
		})
	}
	admins := b.admins
	if len(admins) == 0 && len(r.Brokers) == 0 && target.Source == connect.DefaultSource {
		admins = []string{adminport.DefaultAddress} // a node that cannot start serves only this port
	}
	for i, address := range admins {
		port := &adminport.Client{Address: address, Security: target.Security}
		jobs = append(jobs, func() { b.addNode(ctx, a, fmt.Sprint("admin-", i+1), port) })
	}
	runConcurrently(len(jobs), func(i int) { jobs[i]() })
	return a.close()
}

func (b *bundler) describeQuorum(ctx context.Context) ([]byte, error) {
	c, err := b.flags.Open(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	ctx, cancel := c.Bound(ctx)
	defer cancel()
	q, err := connect.VotersThrough(c).Describe(ctx)
	if err != nil {
		return nil, err
	}
	return asJSON(q)
}

func (b *bundler) addNode(ctx context.Context, a *archive, dir string, port *adminport.Client) {
	port.WarnOfPassword(b.warnings)
	for i, file := range nodeFiles {
		content, err := fetch(ctx, port, file.path, b.flags.Timeout)
		if i == 0 && err != nil { // no other file would fare better
			a.add(dir, nil, err)
			return
		}
		if file.path == "/ready" && err != nil { // the reason is the content
			content, err = []byte(err.Error()+"\n"), nil
		}
		a.add(dir+"/"+file.name, content, err)
	}
	if b.cpuSeconds > 0 {
		path := fmt.Sprint("/diagnostics/cpu.pprof?seconds=", b.cpuSeconds)
		content, err := fetch(ctx, port, path, b.flags.Timeout+time.Duration(b.cpuSeconds)*time.Second)
		a.add(dir+"/cpu.pprof", content, err)
	}
}

func fetch(ctx context.Context, port *adminport.Client, path string, timeout time.Duration) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	response, err := port.Do(ctx, http.MethodGet, path, nil)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }() // only read
	content, err := io.ReadAll(io.LimitReader(response.Body, maxFileBytes+1))
	if len(content) > maxFileBytes {
		return nil, fmt.Errorf("it is larger than %d MiB", maxFileBytes>>20)
	}
	return content, err
}

func asJSON(value any) ([]byte, error) {
	var b bytes.Buffer
	format := output.JSON
	err := format.Print(&b, value, nil)
	return b.Bytes(), err
}

// save writes the archive to its path, and tells progress what it lacks.
func (b *bundler) save(ctx context.Context, stdout, progress io.Writer, target connect.Target, r *report) error {
	var missing []string
	collect := func(w io.Writer) (err error) {
		missing, err = b.write(ctx, w, target, r)
		return err
	}
	fmt.Fprintln(progress, "collecting the bundle")
	var err error
	if b.path == "-" {
		err = collect(stdout)
	} else {
		err = createFile(b.path, collect)
	}
	if err != nil {
		return fmt.Errorf("cannot write the bundle: %w", err)
	}
	for _, line := range missing {
		fmt.Fprintln(progress, "missing:", output.Clean(line))
	}
	fmt.Fprintln(progress, "wrote the bundle. It has no secrets or records, but it names hosts, topics, groups and users.")
	return nil
}
