//go:build !linux

package advertise

import "net/netip"

// defaultGateways returns nothing: on other systems, containers run inside a Linux VM.
func defaultGateways() []netip.Addr { return nil }
