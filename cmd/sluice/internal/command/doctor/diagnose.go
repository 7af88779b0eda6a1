package doctor

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"sluice/addon/doctor/health"
	"sluice/cmd/sluice/internal/cli/connect"
	nodereport "sluice/protocol/ext/report"
)

// diagnose derives findings from a report. It does no I/O.
func diagnose(r *report) []finding {
	d := diagnosis{report: r, findings: []finding{}}
	d.asked(r.Asked)
	for _, e := range r.Others {
		d.asked(e)
	}
	if r.Asked.answer != nil {
		d.clock()
		for _, b := range r.Brokers {
			d.broker(b)
		}
		d.sameAddress()
		d.cluster()
	}
	return d.findings
}

// cluster adds the findings that the console has too. If the addresses lead to two clusters, those
// would describe whichever has responded first, and their advice could harm the other.
func (d *diagnosis) cluster() {
	asked := d.report.Asked
	for _, e := range d.report.Others {
		if e.answer != nil && e.answer.clusterID == d.report.ClusterID && health.OtherQuorum(asked.answer.voters(), e.answer.voters()) {
			d.findings = append(d.findings, health.TwoClusters(asked.Address, e.Address))
			return
		}
	}
	d.findings = append(d.findings, health.Check(d.report.cluster())...)
}

// reportedByNode reports whether a node lists the certificate itself, unlike that of a proxy.
func (r *report) reportedByNode(shown *certificate) bool {
	same := func(c nodereport.Certificate) bool {
		return c.Subject == shown.Subject && c.NotAfterMs == shown.NotAfter.UnixMilli()
	}
	return slices.ContainsFunc(r.cluster().Members(), func(m health.Member) bool { return slices.ContainsFunc(m.Certificates, same) })
}

// cluster returns the input of the checks that the console runs too.
func (r *report) cluster() health.Cluster {
	hasController := r.Asked.answer.controller >= 0 && !r.Asked.answer.lacksController
	c := health.Cluster{HasController: hasController, Topics: r.Asked.answer.topics, Moves: r.Asked.answer.moves, Quorum: r.Asked.answer.quorum, Now: r.now}
	for _, e := range r.Brokers {
		b := health.Broker{ID: e.Broker}
		if e.answer != nil {
			b = e.answer.broker
		}
		b.Rack = r.Asked.answer.racks[e.Broker]
		c.Brokers = append(c.Brokers, b)
	}
	c.Fenced = r.Asked.answer.fenced
	if r.Asked.answer.hidesFenced {
		c.Fenced = c.Down() // few brokers are unregistered while they have replicas
	}
	return c
}

type diagnosis struct {
	report   *report
	findings []finding
}

func (d *diagnosis) add(s severity, code, problem, change string) {
	d.findings = append(d.findings, finding{Severity: s, Code: code, Problem: problem, Change: change})
}

// asked checks one bootstrap address. Clients need only one that works.
func (d *diagnosis) asked(e *endpoint) {
	port := portOf(e.Address)
	failure := failure
	if d.report.Asked.answer != nil {
		failure = warning
	}
	switch e.Trouble {
	case "":
		if cluster := e.answer.clusterID; cluster != d.report.ClusterID {
			d.add(warning, "bootstrap-other-cluster", fmt.Sprintf("%s belongs to another cluster than %s (%s, not %s): clients use whichever responds first", e.Address, d.report.Asked.Address, cluster, d.report.ClusterID),
				"give addresses of one cluster")
		}
		if len(e.unconnected) > 0 {
			d.add(warning, "address-partly-refused", fmt.Sprintf("%s resolves to %s, but %s is unreachable: clients that try only the first address fail or are slow",
				hostOf(e.Address), strings.Join(e.IPs, " and "), strings.Join(e.unconnected, " and ")),
				fmt.Sprintf("let the broker listen on all of them, or connect to %s", net.JoinHostPort(e.Connected, port)))
		}
		if c := e.Certificate; c != nil && time.Until(c.NotAfter) < nodereport.ExpiryWarning && !d.report.reportedByNode(c) {
			d.add(warning, "certificate-expires", "the certificate of "+e.Address+" is valid only until "+c.NotAfter.UTC().Format(time.DateTime), "renew it")
		}
	case malformed:
		d.add(failure, "bootstrap-malformed", fmt.Sprintf("%s is not an address (%s)", e.Address, e.Detail), "use HOST:PORT, such as localhost:9092")
	case unresolvable:
		d.add(failure, "bootstrap-unresolvable", fmt.Sprintf("the host name of %s cannot be resolved on this machine%s", e.Address, containerName(e.Address)), "correct the name, or add it to DNS or the hosts file")
	case refused:
		d.add(failure, "bootstrap-refused", fmt.Sprintf("nothing listens on %s (%s refuses the connection)", e.Address, strings.Join(e.IPs, ", ")),
			"start the broker (`sluice`), correct the port, or publish the port of its container (docker run -p 127.0.0.1:"+port+":"+port+")")
	case silentHost:
		d.add(failure, "bootstrap-silent", e.Address+" does not respond: the host is down, or a firewall drops the packets", "open the port "+port+" towards this machine, or correct the address")
	case unconnectable:
		d.add(failure, "bootstrap-unconnectable", fmt.Sprintf("cannot connect to %s (%s)", e.Address, e.Detail), "check the address and the network route")
	default:
		problem, change := listenerTrouble(e)
		d.add(failure, "listener-"+code(e.Trouble), problem, change)
	}
}

// listenerTrouble explains an address that accepts connections but is unusable for clients.
func listenerTrouble(e *endpoint) (problem, change string) {
	switch e.Trouble {
	case wantsTLS:
		return e.Address + " requires TLS, but the connection was plaintext", "connect with --tls (security.protocol=SSL or SASL_SSL in a client's settings), or use the port of the plaintext listener"
	case wantsNoTLS:
		return e.Address + " is a plaintext listener, but the connection used TLS", "omit --tls (security.protocol=PLAINTEXT or SASL_PLAINTEXT), or use the port of the TLS listener"
	case badTLS:
		return fmt.Sprintf("the TLS handshake with %s fails (%s)", e.Address, e.Detail), "trust the certificate's CA (--tls-ca), connect with a name that it lists, or reissue it"
	case wantsClientCert:
		return fmt.Sprintf("%s requires a trusted client certificate (%s)", e.Address, e.Detail), "pass --tls-cert and --tls-key (ssl.keystore.location in a client's settings) with a certificate " +
			"signed by a CA in the broker's ssl.truststore.location"
	case speaksHTTP:
		return e.Address + " is a web server, and not a Kafka listener", "use the broker's client port, which is 9092 by default (Sluice's admin port is 9644)"
	case isController:
		return e.Address + " is a controller's listener: it has none of the APIs that clients need", "use the port of the broker's listener, which is 9092 by default"
	case wantsLogin:
		return fmt.Sprintf("%s closes the connection on a Metadata request: it requires a login", e.Address),
			e.login.advice("log in by --sasl-user and --sasl-mechanism (security.protocol=SASL_PLAINTEXT or SASL_SSL), or use a listener without a login")
	case refusedLogin:
		return fmt.Sprintf("%s refuses the login (%s)", e.Address, e.Detail),
			e.login.advice("correct the user, the password or the mechanism")
	case noToken:
		return fmt.Sprintf("cannot log in to %s (%s)", e.Address, e.Detail), "check --sasl-token-file, or --sasl-token-url with the client id, secret and scope"
	case noTicket:
		return fmt.Sprintf("cannot log in to %s (%s)", e.Address, e.Detail), "check the keytab or the ticket from kinit, the KDCs in krb5.conf, " +
			"and that --sasl-service and this host name form the broker's principal"
	case silent:
		return e.Address + " accepts connections but does not respond in time", "check whether the broker is hung or overloaded, or raise --timeout"
	case hangsUp:
		return e.Address + " accepts connections and closes them immediately, like a published container port with no listener behind it",
			"start the broker there, let it listen on all of the container's interfaces (listeners=PLAINTEXT://0.0.0.0:9092), or correct the port"
	case notKafka:
		return fmt.Sprintf("%s is not a Kafka broker (%s)", e.Address, e.Detail), "use the port of a broker's listener for clients"
	}
	return fmt.Sprintf("%s sent an unexpected response (%s)", e.Address, e.Detail), "check the broker's log"
}

// code converts a trouble to its part of a finding's code.
func code(t trouble) string { return strings.ToLower(strings.ReplaceAll(string(t), " ", "-")) }

// broker checks the address that a broker advertises.
func (d *diagnosis) broker(e *endpoint) {
	who := fmt.Sprintf("broker %d advertises %s", e.Broker, e.Address)
	change := d.advertise(e)
	asked := d.report.Asked
	switch {
	case isWildcard(hostOf(e.Address)):
		d.add(failure, "advertised-wildcard", who+", a wildcard address that makes each client connect to its own machine", change)
		return
	case isLoopbackOnly(e.IPs) && !isLoopback(asked.Connected) && !e.advertisesReached():
		severity, but := failure, "clients on other machines connect to themselves"
		if e.Trouble == "" {
			severity, but = warning, "only clients on the broker's machine can reach it"
		}
		d.add(severity, "advertised-loopback", fmt.Sprintf("%s, while it was reached at %s: %s", who, asked.Address, but), change)
		return
	}
	if len(d.report.Brokers) > 1 && (e.Trouble == refused || e.Trouble == silentHost) {
		change = fmt.Sprintf("if broker %d is down, start it; if it stays listed, most controllers are down too (run `sluice recover` if they are lost). Otherwise %s",
			e.Broker, change)
	}
	if e.Trouble == silent {
		change = fmt.Sprintf("check in its log whether broker %d is hung, overloaded or at its limit on connections. Otherwise %s", e.Broker, change)
	}
	switch e.Trouble {
	case "":
		d.identity(e, who, change)
		if len(e.unconnected) > 0 && e.Address != asked.Address {
			d.add(warning, "advertised-partly-refused", fmt.Sprintf("%s, which also resolves to unreachable %s", who, strings.Join(e.unconnected, " and ")), change)
		}
	case malformed:
		d.add(failure, "advertised-malformed", fmt.Sprintf("%s, which is not an address (%s)", who, e.Detail), change)
	case unresolvable:
		d.add(failure, "advertised-unresolvable", fmt.Sprintf("%s, a name that this machine cannot resolve%s", who, containerName(e.Address)), change)
	case refused:
		d.add(failure, "advertised-refused", fmt.Sprintf("%s, and nothing listens there: clients that bootstrap from %s get a refused connection", who, asked.Address), change)
	case silentHost:
		d.add(failure, "advertised-silent", fmt.Sprintf("%s, which is unreachable from here%s", who, privateAddress(e.IPs)), change)
	case unconnectable:
		d.add(failure, "advertised-unconnectable", fmt.Sprintf("%s, which cannot be connected to (%s)", who, e.Detail), change)
	default:
		problem, _ := listenerTrouble(e)
		d.add(failure, "advertised-"+code(e.Trouble), fmt.Sprintf("%s, and %s", who, problem), change)
	}
}

// advertisesReached reports whether the broker advertises to each client the address that the
// client connected to. Sluice does so for a wildcard listener without advertised.listeners, so only
// local clients get a loopback address.
func (e *endpoint) advertisesReached() bool {
	if e.answer == nil || e.answer.broker.Configs[advertisedListeners] != "" {
		return false
	}
	for listener := range strings.SplitSeq(e.answer.broker.Configs[listeners], ",") {
		if _, address, found := strings.Cut(strings.TrimSpace(listener), "://"); found && portOf(address) == portOf(e.Address) {
			return hostOf(address) == "" || isWildcard(hostOf(address))
		}
	}
	return false
}

// identity checks whether the address leads to the broker that advertises it.
func (d *diagnosis) identity(e *endpoint, who, change string) {
	switch {
	case e.answer.clusterID != d.report.ClusterID:
		e.Trouble = otherCluster
		d.add(failure, "advertised-other-cluster", fmt.Sprintf("%s, which leads to a broker of another cluster (%s, not %s)", who, e.answer.clusterID, d.report.ClusterID), change)
	case e.elsewhere:
		e.Trouble = otherCluster
		d.add(failure, "advertised-other-cluster", who+", which leads to a broker of another cluster with the same ID", change)
	case errors.Is(e.answer.brokerErr, health.ErrOtherBroker):
		e.Trouble = otherBroker
		d.add(failure, "advertised-other-broker", who+", which leads to another broker of the cluster", change)
	}
}

// advertise suggests a fix for advertised.listeners: for a single broker, the bootstrap address.
func (d *diagnosis) advertise(e *endpoint) string {
	if len(d.report.Brokers) == 1 {
		asked := d.report.Asked.Address
		return connect.PublishedPortAdvice(asked, e.Address) +
			fmt.Sprintf("set advertised.listeners of broker %d to an address that its clients can reach, such as PLAINTEXT://%s", e.Broker, asked)
	}
	return fmt.Sprintf("set advertised.listeners of broker %d to a unique address that clients and other brokers can reach", e.Broker)
}

// sameAddress finds brokers that advertise the same address.
func (d *diagnosis) sameAddress() {
	first := map[string]int32{}
	for _, b := range d.report.Brokers {
		other, taken := first[b.Address]
		if !taken {
			first[b.Address] = b.Broker
			continue
		}
		d.add(failure, "advertised-twice", fmt.Sprintf("the brokers %d and %d both advertise %s, so clients reach only one of them", other, b.Broker, b.Address),
			"give each broker a unique advertised.listeners")
	}
}

// containerName returns a hint if the host looks like a container name.
func containerName(address string) string {
	if host := hostOf(address); !strings.Contains(host, ".") && !strings.Contains(host, ":") {
		return "; it looks like the name of a container, which resolves only on its network"
	}
	return ""
}

// privateAddress returns a hint if any of the addresses is private.
func privateAddress(ips []string) string {
	for _, text := range ips {
		if ip, err := netip.ParseAddr(text); err == nil && ip.IsPrivate() {
			return "; it is a private address, perhaps a container's own, which other machines do not reach"
		}
	}
	return ""
}

func isWildcard(host string) bool {
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.IsUnspecified()
}

func isLoopback(text string) bool {
	ip, err := netip.ParseAddr(text)
	return err == nil && ip.IsLoopback()
}

func isLoopbackOnly(ips []string) bool {
	return len(ips) > 0 && !slices.ContainsFunc(ips, func(ip string) bool { return !isLoopback(ip) })
}

func hostOf(address string) string {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return address
	}
	return host
}

func portOf(address string) string {
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return "9092"
	}
	return port
}
