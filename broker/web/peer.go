package web

import (
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// PeerAddr returns the address that the connection came from, or 0.0.0.0 on an in-memory network.
// Behind a proxy it is the proxy's: any caller could forge a forwarded address.
func PeerAddr(r *http.Request) netip.Addr {
	if at, err := netip.ParseAddrPort(r.RemoteAddr); err == nil {
		return at.Addr().Unmap().WithZone("")
	}
	return netip.IPv4Unspecified()
}

// PeerIsLocal reports whether the connection came from this host. The peer may be a proxy.
func PeerIsLocal(r *http.Request) bool {
	peer := HostOf(r.RemoteAddr)
	own, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	return IsLoopback(peer) || ok && (own.Network() == "mem" || HostOf(own.String()) == peer)
}

// proxyHeaders are the headers that proxies add. A caller that forges one only loses access.
var proxyHeaders = []string{"Forwarded", "Via", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Real-Ip"}

// sidecarSources are the addresses from which Istio passes on the connections of other pods.
var sidecarSources = []netip.Addr{netip.MustParseAddr("127.0.0.6"), netip.MustParseAddr("::6")}

// CallerIsLocal reports whether the request came from this host, and shows no sign of a proxy that
// may have passed it on from another.
func CallerIsLocal(r *http.Request) bool {
	hasProxyHeader := slices.ContainsFunc(proxyHeaders, func(name string) bool { return len(r.Header.Values(name)) > 0 })
	// nginx adds no header by default, but then it speaks HTTP/1.0, as hardly any client does.
	proxied := hasProxyHeader || !r.ProtoAtLeast(1, 1) || slices.Contains(sidecarSources, PeerAddr(r))
	return PeerIsLocal(r) && !proxied
}

// FromBrowser is reliable for methods other than GET and HEAD, which always carry an Origin. Every
// browser's User-Agent contains "Gecko"; "Mozilla" would also match PowerShell and uptime monitors.
func FromBrowser(r *http.Request) bool {
	return r.Header.Get("Origin") != "" || r.Header.Get("Sec-Fetch-Site") != "" || strings.Contains(r.UserAgent(), "Gecko")
}

// IsLoopback reports whether host is localhost or a loopback address.
func IsLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return strings.EqualFold(host, "localhost") || err == nil && ip.IsLoopback()
}

// HostOf returns the canonical host of HOST or HOST:PORT.
func HostOf(address string) string {
	if host, _, err := net.SplitHostPort(address); err == nil {
		address = host
	}
	return strings.ToLower(strings.TrimSuffix(strings.Trim(address, "[]"), "."))
}
