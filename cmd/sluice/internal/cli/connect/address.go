package connect

import (
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
)

// checkAddresses validates HOST[:PORT] addresses.
func checkAddresses(addresses []string) error {
	for _, address := range addresses {
		_, port, err := net.SplitHostPort(address)
		if err != nil {
			host := address
			if strings.HasPrefix(host, "[") && strings.HasSuffix(host, "]") {
				host = host[1 : len(host)-1]
			}
			if _, err := netip.ParseAddr(host); err != nil && strings.ContainsAny(host, ":[]") {
				return fmt.Errorf("%q is not an address: want HOST:PORT", address)
			}
			continue
		}
		if _, err := strconv.ParseUint(port, 10, 16); err != nil {
			return fmt.Errorf("%q has no port from 1 to 65535: want HOST:PORT", address)
		}
	}
	return nil
}
