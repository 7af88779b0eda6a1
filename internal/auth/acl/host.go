package acl

import (
	"fmt"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
)

// FormatHost returns the only spelling of an address that matches in a binding. Kafka compares
// hosts as text, and Java writes IPv6 addresses without "::".
func FormatHost(a netip.Addr) string {
	if a = a.Unmap(); !a.Is6() {
		return a.String()
	}
	b := a.As16()
	groups := make([]string, 8)
	for i := range groups {
		groups[i] = strconv.FormatUint(uint64(b[2*i])<<8|uint64(b[2*i+1]), 16)
	}
	return strings.Join(groups, ":")
}

// hostRange returns the addresses that a binding's host matches. For text that never matches, such
// as a host name, it returns the zero Prefix, which contains no address. IPv6 zones are ignored.
func hostRange(host string) netip.Prefix {
	if strings.Contains(host, "/") {
		p, _ := ParseCIDR(host)
		return p
	}
	a, err := netip.ParseAddr(host)
	if err != nil || FormatHost(a) != strings.TrimSuffix(host, "%"+a.Zone()) {
		return netip.Prefix{}
	}
	return netip.PrefixFrom(a, a.BitLen())
}

// cidrError has Kafka's wording, which clients see.
type cidrError string

func (e cidrError) Error() string { return string(e) }

func unparsable(text, detail string) error {
	return cidrError("Could not parse [" + text + "]" + detail)
}

var ipv4CIDR = regexp.MustCompile(`^(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})/(\d{1,2})$`)

// ParseCIDR parses a range as Kafka does. Unlike netip.ParsePrefix it accepts leading zeros and
// brackets, so that every DENY that Kafka stored keeps its effect.
func ParseCIDR(s string) (netip.Prefix, error) {
	if strings.Contains(s, ":") {
		return parseIPv6CIDR(s)
	}
	parts := ipv4CIDR.FindStringSubmatch(s)
	if parts == nil {
		return netip.Prefix{}, unparsable(s, "")
	}
	var values [5]byte
	for i, limit := range []int{255, 255, 255, 255, 32} {
		n, _ := strconv.Atoi(parts[i+1]) // at most three digits
		if n > limit {
			return netip.Prefix{}, cidrError(fmt.Sprintf("Value [%d] not in range [0,%d]", n, limit))
		}
		values[i] = byte(n)
	}
	return netip.AddrFrom4([4]byte(values[:4])).Prefix(int(values[4]))
}

func parseIPv6CIDR(s string) (netip.Prefix, error) {
	address, length, _ := strings.Cut(s, "/")
	bits, err := strconv.ParseInt(length, 10, 32)
	if err != nil {
		return netip.Prefix{}, unparsable(s, " - invalid prefix length")
	}
	if bits < 0 || bits > 128 {
		return netip.Prefix{}, unparsable(s, " - prefix length must be between 0 and 128")
	}
	bare := address
	if strings.HasPrefix(bare, "[") && strings.HasSuffix(bare, "]") {
		bare = bare[1 : len(bare)-1]
	}
	a, err := netip.ParseAddr(bare)
	if err != nil {
		return netip.Prefix{}, unparsable(address, "")
	}
	if !a.Unmap().Is6() {
		return netip.Prefix{}, unparsable(address, " - not an IPv6 address")
	}
	return a.Prefix(int(bits))
}
