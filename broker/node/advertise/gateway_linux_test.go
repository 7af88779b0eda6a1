package advertise

import (
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// TestGateways reads routing tables as the kernel shows them, and what is none.
func TestGateways(t *testing.T) {
	const v4 = `Iface	Destination	Gateway 	Flags	RefCnt	Use	Metric	Mask		MTU	Window	IRTT
eth0	00000000	010012AC	0003	0	0	0	00000000	0	0	0
eth0	000012AC	00000000	0001	0	0	0	0000FFFF	0	0	0
eth1	0000000A	0101A8C0	0003	0	0	0	000000FF	0	0	0
ppp0	00000000	00000000	0001	0	0	0	00000000	0	0	0
`
	const v6 = `fe800000000000000000000000000000 40 00000000000000000000000000000000 00 00000000000000000000000000000000 00000100 00000001 00000000 00000001     eth0
00000000000000000000000000000000 00 00000000000000000000000000000000 00 fd000000000000000000000000000001 00000400 00000001 00000000 00000003     eth0
00000000000000000000000000000000 00 00000000000000000000000000000000 00 00000000000000000000000000000000 ffffffff 00000001 00000000 00200200       lo
`
	addr := func(s ...string) (all []netip.Addr) {
		for _, one := range s {
			all = append(all, netip.MustParseAddr(one))
		}
		return all
	}
	equal := cmp.Comparer(func(a, b netip.Addr) bool { return a == b })
	if diff := cmp.Diff(addr("172.18.0.1"), gatewaysV4([]byte(v4)), equal); diff != "" {
		t.Errorf("IPv4, on a machine that stores the low byte first: %s", diff)
	}
	if diff := cmp.Diff(addr("fd00::1"), gatewaysV6([]byte(v6)), equal); diff != "" {
		t.Errorf("IPv6: %s", diff)
	}
	for _, junk := range []string{"", "\n\n", "a b c", "eth0 00000000 zz 0003 0 0 0 00000000", "eth0 00000000 010012AC zz 0 0 0 00000000"} {
		if got := append(gatewaysV4([]byte(junk)), gatewaysV6([]byte(junk))...); len(got) != 0 {
			t.Errorf("%q: %v", junk, got)
		}
	}
}
