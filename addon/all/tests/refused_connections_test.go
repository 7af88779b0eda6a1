package tests

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

func TestRefusedLogins_OnAListenerWithoutSASL(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		logIn := func(clientID string) {
			kafka := c.BareClient(kgo.ClientID(clientID), kgo.SASL(plain.Auth{User: "u", Pass: "p"}.AsMechanism()))
			defer kafka.Close()
			c.Contains(kafka.Ping(c.Context()), "ILLEGAL_SASL_STATE")
		}
		logIn("sluice") // a command, which shows the error
		c.Equal(refusalFindings(c), "[]")
		logIn("app")
		c.Contains(refusalFindings(c), "login-refused")
		c.Contains(refusalFindings(c), "the listener has no SASL; security.protocol decides")
		c.Logged(refusalLine, "client", "app")
	})
}

// On the simulated network, every connection has its own address.
func TestRefusedConnections_AboveTheLimitOfAnAddress(t *testing.T) {
	t.Parallel()
	const limit = 20
	c := brokertest.StartOnLoopback(t, 1, broker.Config{Overrides: map[string]string{"max.connections.per.ip": strconv.Itoa(limit)}})
	c.Equal(refusalFindings(c), "[]") // the test's client connects first
	for range limit + 1 {
		c.Dial(c.Addresses()[0])
	}
	c.Eventually("the finding", func() bool { return len(refusalFindings(c)) > 0 })
	c.Contains(refusalFindings(c), "connection-refused")
	c.Contains(refusalFindings(c), "a client at 127.0.0.1 could not connect")
	c.Contains(refusalFindings(c), "max.connections.per.ip decides")
}

func TestRefusedConnections_ForTLS(t *testing.T) {
	t.Parallel()
	const keys = "../../../broker/security/ssl/testdata/"
	config := broker.Config{Overrides: map[string]string{
		"listeners": "PLAINTEXT://localhost:9092,SSL://localhost:9094,CONTROLLER://localhost:9093", "ssl.client.auth": "required",
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT", "controller.listener.names": "CONTROLLER",
		"ssl.keystore.location": keys + "broker.pem", "ssl.keystore.type": "PEM",
		"ssl.truststore.location": keys + "authority.pem", "ssl.truststore.type": "PEM",
	}}
	brokertest.RunWith(t, 1, config, func(c *brokertest.Cluster) {
		other := c.Dial("localhost:9094")
		c.Must(io.WriteString(other, "GET / HTTP/1.1\r\n\r\n"))
		_, _ = io.Copy(io.Discard, other) // a reset is a close too
		c.Equal(refusalFindings(c), "[]")

		_, _ = io.Copy(io.Discard, tls.Client(c.Dial("localhost:9094"), &tls.Config{InsecureSkipVerify: true}))
		c.Eventually("the finding", func() bool { return len(refusalFindings(c)) > 0 })
		c.Contains(refusalFindings(c), "could not connect")
		c.Contains(refusalFindings(c), "ssl.client.auth decides")

		expect := func(reason string) {
			c.Eventually(reason, func() bool { return strings.Contains(fmt.Sprint(refusalFindings(c)), reason) })
		}
		c.Must(io.WriteString(c.Dial("localhost:9094"), "\x00\x00\x00\x0d\x00\x12"))
		expect("the listener uses TLS, and the client does not")
		_ = tls.Client(c.Dial("localhost:9092"), &tls.Config{ServerName: "localhost"}).Handshake() // it fails
		expect("the client uses TLS, and the listener does not")
		_ = tls.Client(c.Dial("localhost:9094"), &tls.Config{ServerName: "localhost", RootCAs: x509.NewCertPool()}).Handshake()
		expect("does not trust the broker's certificate")
	})
}
