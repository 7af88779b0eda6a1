package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

// The listener and the account that production.sh configures. mix.sh has the same account.
const (
	securePortOffset = 50
	secureUser       = "perf"
	securePassword   = "perf-secret"
)

// runSecure produces and then consumes over SASL_SSL, as a user with ACLs on the topic. It creates
// the topic and the ACLs through the plaintext listener in -bootstrap.
func runSecure(ctx context.Context, args []string) error {
	var c common
	var p produceFlags
	fs := newFlags("secure", &c)
	p.register(fs, 6, 1024, 5*time.Millisecond)
	records := fs.Int64("records", 400_000, "records to write and read")
	ca := fs.String("ca", os.Getenv("PERF_CA"), "PEM file with the broker's certificate (default: $PERF_CA)")
	if err := fs.Parse(args); err != nil {
		return err
	}
	remove, err := p.create(ctx, &c)
	if err != nil {
		return err
	}
	defer remove()
	cl, err := newSecureClient(&c, &p, *ca)
	if err != nil {
		return err
	}
	defer cl.Close()
	if err := allowTopic(ctx, &c, cl, p.name); err != nil {
		return fmt.Errorf("create ACLs: %w", err)
	}
	vals, err := values(p.payload, p.size, 1000)
	if err != nil {
		return err
	}
	meter, err := startCost(c.pids, false)
	if err != nil {
		return err
	}
	if err := closedLoop(ctx, cl, vals, *records, *records, new(Hist)); err != nil {
		return err
	}
	cl.AddConsumeTopics(p.name)
	for read := int64(0); read < *records; {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		read += int64(fetches.NumRecords())
	}
	res := newResult("secure", &c, p.params())
	if err := meter.report(res, float64(*records)*float64(p.size)); err != nil {
		return err
	}
	return res.emit(c.json)
}

// tlsConfig trusts the certificate in a PEM file.
func tlsConfig(caFile string) (*tls.Config, error) {
	pem, err := os.ReadFile(caFile)
	roots := x509.NewCertPool()
	if err != nil || !roots.AppendCertsFromPEM(pem) {
		return nil, errors.Join(err, fmt.Errorf("-ca %q holds no certificate", caFile))
	}
	return &tls.Config{RootCAs: roots}, nil
}

// trusting returns the option for TLS with the certificate in a PEM file.
func trusting(caFile string) (kgo.Opt, error) {
	config, err := tlsConfig(caFile)
	return kgo.DialTLSConfig(config), err
}

// secureAddress returns the address of the TLS listener that belongs to a plaintext one.
func secureAddress(addr string) (string, error) {
	plaintext, err := netip.ParseAddrPort(addr)
	return netip.AddrPortFrom(plaintext.Addr(), plaintext.Port()+securePortOffset).String(), err
}

func secureDialer(caFile string) (dialer, error) {
	config, err := tlsConfig(caFile)
	return func(ctx context.Context, addr string) (net.Conn, error) {
		addr, err := secureAddress(addr)
		if err != nil {
			return nil, err
		}
		return (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", addr)
	}, err
}

func newSecureClient(c *common, p *produceFlags, caFile string) (*kgo.Client, error) {
	secure, err := trusting(caFile)
	if err != nil {
		return nil, err
	}
	addr, err := secureAddress(c.seeds()[0])
	if err != nil {
		return nil, err
	}
	opts, err := p.options(&common{bootstrap: addr})
	if err != nil {
		return nil, err
	}
	return kgo.NewClient(append(opts, kgo.MetadataMinAge(20*time.Millisecond), secure,
		kgo.SASL(plain.Auth{User: secureUser, Pass: securePassword}.AsMechanism()))...)
}

// allowTopic lets secureUser read and write a topic, and waits until the user's client sees it.
func allowTopic(ctx context.Context, c *common, user *kgo.Client, topic string) error {
	adm, err := newAdmin(c)
	if err != nil {
		return err
	}
	defer adm.Close()
	results, err := adm.CreateACLs(ctx, kadm.NewACLs().Allow("User:"+secureUser).Topics(topic).
		ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead, kadm.OpWrite))
	for _, result := range results {
		err = errors.Join(err, result.Err)
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	for {
		if _, err := kadm.NewClient(user).Metadata(ctx, topic); err == nil || sleepFor(ctx, 50*time.Millisecond) != nil {
			return err
		}
	}
}
