package quota

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"time"

	"sluice/broker/service"
)

const resolveTimeout = 10 * time.Second // for all names of one call

// Resolve returns the addresses of the names of IP entities, which may be host names. It omits a
// name that does not resolve.
func Resolve(ctx context.Context, names []string) map[string][]string {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	resolved := map[string][]string{}
	for _, name := range names {
		if ip := canonicalIP(name); ip != "" {
			resolved[name] = []string{ip}
		} else if ips, err := net.DefaultResolver.LookupHost(ctx, name); err == nil {
			resolved[name] = ips
		}
	}
	return resolved
}

// Step resolves the host names of IP rules after each Apply. It runs as a service, so that a slow DNS
// server delays neither metadata nor connections.
func (e *Enforcer) Step(ctx context.Context) (service.Due, error) {
	var err error
	if failed := e.refreshHosts(ctx); len(failed) > 0 {
		err = fmt.Errorf("cannot resolve the hosts %q of connection quotas", failed)
	}
	return service.On(e.rulesChanged), err
}

func (e *Enforcer) refreshHosts(ctx context.Context) (failed []string) {
	var names []string
	for rule := range *e.limiters[connection].rules.Load() {
		if name := rule.ip.name; name != "" && canonicalIP(name) == "" {
			names = append(names, name)
		}
	}
	resolved, hosts := Resolve(ctx, names), map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(resolved)) {
		for _, ip := range resolved[name] {
			hosts[canonicalIP(ip)] = name
		}
	}
	e.hosts.Store(&hosts)
	return slices.DeleteFunc(names, func(name string) bool { return resolved[name] != nil })
}
