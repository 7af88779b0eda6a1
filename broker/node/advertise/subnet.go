package advertise

import (
	"net"
	"net/netip"
	"strings"
)

// localSubnets returns the subnets of this network namespace's interfaces, or none on error.
func localSubnets() []netip.Prefix {
	addrs, _ := net.InterfaceAddrs()
	var subnets []netip.Prefix
	for _, addr := range addrs {
		if subnet, err := netip.ParsePrefix(addr.String()); err == nil {
			subnets = append(subnets, subnet)
		}
	}
	return subnets
}

// isDesktopKernel recognizes the VMs of Docker Desktop, LinuxKit and WSL 2, by their kernel release.
func isDesktopKernel(release string) bool {
	return strings.Contains(release, "linuxkit") || strings.Contains(release, "microsoft-standard")
}
