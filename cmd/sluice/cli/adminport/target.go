package adminport

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/config"
	"sluice/cmd/sluice/cli/connect"
	"sluice/cmd/sluice/cli/exit"
)

// DefaultAddress is the admin port that is used when the user names no cluster.
const DefaultAddress = "localhost:9644"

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

// Resolve returns the address of the admin port. --admin overrides the environment and the current
// context. In every other case where a cluster is named, the port must report the same instance id
// as one of that cluster's bootstrap servers.
func (f *Flags) Resolve(cmd *cobra.Command) (string, error) {
	for _, name := range []string{"admin", "bootstrap-server", "context"} {
		if err := rejectEmpty(cmd, name); err != nil {
			return "", err
		}
	}
	if f.Admin != "" && len(f.Bootstrap) == 0 && f.Context == "" {
		return f.Admin, nil
	}
	target, err := f.Target()
	if err != nil {
		return "", err
	}
	if target.Source == connect.DefaultSource {
		return DefaultAddress, f.checkDefaults(cmd.Context(), target, DefaultAddress)
	}
	var failures []error
	for _, seed := range target.Seeds {
		address, err := f.adminPortOf(cmd.Context(), target, seed)
		if err == nil {
			return address, nil
		}
		failures = append(failures, err)
	}
	return "", fmt.Errorf("nothing was done: no admin port of %s (from %s) was found: %w",
		strings.Join(target.Seeds, ","), target.Source, errors.Join(failures...))
}

// rejectEmpty keeps an unset shell variable from selecting the default broker.
func rejectEmpty(cmd *cobra.Command, name string) error {
	if flag := cmd.Flag(name); flag.Changed && strings.Trim(flag.Value.String(), "[]") == "" {
		return exit.Usagef("--%s is empty", name)
	}
	return nil
}

// checkDefaults refuses if the default bootstrap server and the default admin port belong to
// different brokers, because the user could mean either.
func (f *Flags) checkDefaults(ctx context.Context, target connect.Target, admin string) error {
	facts, _ := describeSeed(ctx, target, f.Timeout) // no broker, no conflict
	id := facts[config.InstanceIDKey]
	if id == "" {
		return nil
	}
	if err := f.verify(ctx, admin, id); err != nil {
		return fmt.Errorf("nothing was done: %w; name the broker with -b %s, or its admin port with --admin", err, target.Seeds[0])
	}
	return nil
}

func (f *Flags) adminPortOf(ctx context.Context, target connect.Target, seed string) (string, error) {
	target.Seeds = []string{seed}
	facts, err := describeSeed(ctx, target, f.Timeout)
	if err != nil {
		return "", err
	}
	id, reported := facts[config.InstanceIDKey], facts[config.AdminAddressKey]
	if id == "" {
		return "", fmt.Errorf("%s does not report an admin port: it is not Sluice, is an older release, or denies DescribeConfigs; use --admin HOST:PORT alone", seed)
	}
	_, port, err := net.SplitHostPort(reported)
	if err != nil {
		return "", fmt.Errorf("%s runs with --admin off", seed)
	}
	host, _, _ := net.SplitHostPort(seed) // a seed may have no port
	candidates := slices.Compact([]string{net.JoinHostPort(cmp.Or(host, strings.Trim(seed, "[]")), port), reported})
	if f.Admin != "" {
		candidates = []string{f.Admin}
	}
	for _, address := range candidates {
		if err = f.verify(ctx, address, id); err == nil {
			return address, nil
		}
	}
	return "", fmt.Errorf("%w; name the admin port of %s with --admin HOST:PORT", err, seed)
}

func (f *Flags) verify(ctx context.Context, address, id string) error {
	body, err := Ask(ctx, http.MethodGet, address, "/instance", f.Timeout)
	if err != nil {
		return err
	}
	var instance struct{ ID string }
	if json.Unmarshal([]byte(body), &instance) != nil || instance.ID != id {
		return fmt.Errorf("%s belongs to another broker", address)
	}
	return nil
}

// describeSeed asks the bootstrap server itself: a wrong advertised address may lead to another
// cluster. Its node id is unknown, so the request names all brokers, and it describes only itself.
func describeSeed(ctx context.Context, target connect.Target, timeout time.Duration) (map[string]string, error) {
	c, err := target.Client(timeout)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	ctx, cancel := c.Bound(ctx)
	defer cancel()
	seed := c.SeedBrokers()[0]
	cluster, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, seed)
	if err != nil {
		return nil, c.Explain(err)
	}
	request := kmsg.NewPtrDescribeConfigsRequest()
	for _, b := range cluster.Brokers {
		request.Resources = append(request.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: strconv.Itoa(int(b.NodeID)),
			ConfigNames: []string{config.InstanceIDKey, config.AdminAddressKey},
		})
	}
	response, err := request.RequestWith(ctx, seed)
	if err != nil {
		return nil, c.Explain(err)
	}
	facts := map[string]string{}
	for _, resource := range response.Resources {
		for _, entry := range resource.Configs {
			if entry.Value != nil {
				facts[entry.Name] = *entry.Value
			}
		}
	}
	return facts, nil
}
