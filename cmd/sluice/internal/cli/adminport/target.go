package adminport

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/protocol/ext/report"
)

// DefaultAddress is the admin port that is used when the user names no cluster.
const DefaultAddress = "localhost:9644"

// RunVariable has BOOTSTRAP=ADMIN, the addresses of the brokers of `sluice run` and of their admin port.
// Without the first part, a command for another cluster could reset that of the run.
const RunVariable = "SLUICE_RUN"

// Flags select an admin port. Every command that acts through the admin port uses them, so that it
// acts on the cluster that the user named, or refuses.
type Flags struct {
	connect.Flags
	Admin string
}

// Add defines --admin and the connection flags.
func (f *Flags) Add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.Admin, "admin", "", "the broker's admin port, `HOST:PORT` (default that of the cluster named by -b, a context or\n$SLUICE_BOOTSTRAP, else "+DefaultAddress+")")
	f.Flags.Add(cmd)
}

// Resolve returns the address of the admin port that Open selects.
func (f *Flags) Resolve(cmd *cobra.Command) (address string, err error) {
	c, err := f.find(cmd)
	if err != nil {
		return "", err
	}
	return c.Address, nil
}

// Open returns a client of the admin port. --admin overrides the environment and the current
// context. In every other case where a cluster is named, the port must report the same instance id
// as one of that cluster's bootstrap servers, or be the one that RunVariable gives for them.
func (f *Flags) Open(cmd *cobra.Command) (*Client, error) {
	c, err := f.find(cmd)
	if err == nil {
		c.WarnOfPassword(cmd.ErrOrStderr())
	}
	return c, err
}

func (f *Flags) find(cmd *cobra.Command) (*Client, error) {
	for _, name := range []string{"admin", "bootstrap-server", "context"} {
		if err := rejectEmpty(cmd, name); err != nil {
			return nil, err
		}
	}
	if f.Admin != "" && len(f.Bootstrap) == 0 && f.Context == "" {
		security, err := f.Security()
		return f.client(f.Admin, security), err
	}
	target, err := f.Target()
	if err != nil {
		return nil, err
	}
	if target.Source == connect.DefaultSource {
		return f.client(DefaultAddress, target.Security), f.CheckDefaults(cmd.Context(), target, DefaultAddress)
	}
	var failures []error
	for _, seed := range target.Seeds {
		c, err := f.Of(cmd.Context(), target, seed)
		if err == nil {
			return c, nil
		}
		failures = append(failures, err)
	}
	admin, isOfRun := strings.CutPrefix(os.Getenv(RunVariable), strings.Join(target.Seeds, ",")+"=")
	if isOfRun && admin != "" && f.Admin == "" { // a stopped node cannot report its admin port
		return f.client(admin, target.Security), nil
	}
	return nil, fmt.Errorf("nothing was done: no admin port of %s (from %s) was found: %w",
		strings.Join(target.Seeds, ","), target.Source, errors.Join(failures...))
}

// rejectEmpty keeps an unset shell variable from selecting the default broker.
func rejectEmpty(cmd *cobra.Command, name string) error {
	if flag := cmd.Flag(name); flag.Changed && strings.Trim(flag.Value.String(), "[]") == "" {
		return exit.Usagef("--%s is empty", name)
	}
	return nil
}

// CheckDefaults refuses if the default bootstrap server and the default admin port belong to
// different brokers, because the user could mean either.
func (f *Flags) CheckDefaults(ctx context.Context, target connect.Target, admin string) error {
	seed, _ := target.DescribeSeed(ctx, f.Timeout) // no broker, no conflict
	id := report.InstanceID.In(seed.Facts)
	if id == "" {
		return nil
	}
	if err := f.client(admin, target.Security).verify(ctx, id); err != nil {
		return fmt.Errorf("nothing was done: %w; name the broker with -b %s, or its admin port with --admin", err, target.Seeds[0])
	}
	return nil
}

// Of returns a client of the verified admin port of the broker at seed.
func (f *Flags) Of(ctx context.Context, target connect.Target, seed string) (*Client, error) {
	target.Seeds = []string{seed}
	described, err := target.DescribeSeed(ctx, f.Timeout)
	if exit.Code(err) == exit.Unreachable {
		return nil, fmt.Errorf("%w; to reach a stopped node, use --admin HOST:PORT alone", err)
	}
	if err != nil {
		return nil, err
	}
	id, reported := report.InstanceID.In(described.Facts), report.AdminAddress.In(described.Facts)
	if id == "" {
		return nil, fmt.Errorf("%s does not report an admin port: it is not Sluice, or denies DescribeConfigs; use --admin HOST:PORT alone", seed)
	}
	_, port, err := net.SplitHostPort(reported)
	if err != nil {
		return nil, fmt.Errorf("%s runs with --admin off", seed)
	}
	host, _, _ := net.SplitHostPort(seed) // a seed may have no port
	host = cmp.Or(host, strings.Trim(seed, "[]"))
	target.Security.ServerName = cmp.Or(target.Security.ServerName, host) // both ports share a certificate
	candidates := slices.Compact([]string{net.JoinHostPort(host, port), reported})
	if f.Admin != "" {
		candidates = []string{f.Admin}
	}
	for _, address := range candidates {
		c := f.client(address, target.Security)
		err = c.verify(ctx, id)
		if err == nil {
			return c, nil
		}
	}
	return nil, fmt.Errorf("%w; name the admin port of %s with --admin HOST:PORT", err, seed)
}

func (f *Flags) client(address string, security connect.Security) *Client {
	return &Client{Address: address, Security: security, Timeout: f.Timeout}
}

// verify checks the port's instance id, before any password is sent to it.
func (c *Client) verify(ctx context.Context, id string) error {
	body, err := c.withoutLogin().Ask(ctx, http.MethodGet, "/instance")
	if err != nil {
		return err
	}
	var instance struct{ ID string }
	if json.Unmarshal([]byte(body), &instance) != nil || instance.ID != id {
		return fmt.Errorf("%s belongs to another broker", c.Address)
	}
	return nil
}
