package advertise

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"net/netip"
	"os"
	"strconv"
	"strings"
)

// defaultGateways returns the next hops of this network namespace's default routes, or none if the
// routing tables are unreadable.
func defaultGateways() []netip.Addr {
	v4, _ := os.ReadFile("/proc/net/route") // missing if the kernel lacks the protocol
	v6, _ := os.ReadFile("/proc/net/ipv6_route")
	return append(gatewaysV4(v4), gatewaysV6(v6)...)
}

// routeGateway is the flag RTF_GATEWAY of a route.
const routeGateway = 0x2

// gatewaysV4 parses /proc/net/route. Its first columns are interface, destination, gateway and
// flags; addresses are hexadecimal, in native byte order.
func gatewaysV4(table []byte) []netip.Addr {
	var found []netip.Addr
	for lines := bufio.NewScanner(bytes.NewReader(table)); lines.Scan(); {
		columns := strings.Fields(lines.Text())
		if len(columns) < 8 || columns[1] != "00000000" || columns[7] != "00000000" {
			continue
		}
		flags, err := strconv.ParseUint(columns[3], 16, 16)
		if err != nil || flags&routeGateway == 0 {
			continue
		}
		gateway, err := strconv.ParseUint(columns[2], 16, 32)
		if err != nil {
			continue
		}
		var ip [4]byte
		binary.NativeEndian.PutUint32(ip[:], uint32(gateway))
		found = append(found, netip.AddrFrom4(ip))
	}
	return found
}

// gatewaysV6 reads /proc/net/ipv6_route. Its columns are: destination, its prefix length, source, its prefix length, next hop, metric, two
// counters, flags and interface; addresses are 32 hexadecimal digits.
func gatewaysV6(table []byte) []netip.Addr {
	var found []netip.Addr
	for lines := bufio.NewScanner(bytes.NewReader(table)); lines.Scan(); {
		columns := strings.Fields(lines.Text())
		if len(columns) < 10 || columns[1] != "00" || strings.Trim(columns[0], "0") != "" {
			continue
		}
		flags, err := strconv.ParseUint(columns[8], 16, 32)
		if err != nil || flags&routeGateway == 0 {
			continue
		}
		raw, err := hex.DecodeString(columns[4])
		if ip, ok := netip.AddrFromSlice(raw); err == nil && ok {
			found = append(found, ip)
		}
	}
	return found
}
