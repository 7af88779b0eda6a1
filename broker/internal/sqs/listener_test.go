package sqs_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"sluice/broker"
	"sluice/broker/config"
	"sluice/broker/memnet"
)

// Every address has port 0, so the restart must give each listener its own port back.
func TestFreePort_IsKeptAcrossARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := secured{T: t, network: new(memnet.Network)}
		cluster, err := broker.StartCluster(t.Context(), broker.Config{Dev: true, Ephemeral: true, Network: s.network, Listen: "localhost:0", SQS: "localhost:0"}, 3)
		s.must(nil, err)
		defer cluster.Stop(context.Background())
		node := cluster.Nodes()[0]
		c := client{T: t, network: s.network, address: node.SQSAddress()}
		kafka := node.Address()
		for range 2 {
			s.must(nil, cluster.Controls().StopNode(t.Context(), 1))
			s.must(nil, cluster.Controls().StartNode(t.Context(), 1))
			c.equal(node.Address()+" "+node.SQSAddress(), kafka+" "+c.address)
			c.do("ListQueues", "", nil)
		}
	})
}

// The open listener beside the one that requires certificates must not open the endpoint.
func TestClientCertificates(t *testing.T) {
	const keys = "../../ssl/testdata/"
	s := secured{T: t, network: new(memnet.Network)}
	b, err := broker.Start(t.Context(), broker.Config{Dev: true, Ephemeral: true, Network: s.network, SQS: "localhost:0", Overrides: map[string]string{
		"listeners": "PLAINTEXT://localhost:9092,SSL://localhost:9094,CONTROLLER://localhost:9093", "ssl.client.auth": "required",
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT", "controller.listener.names": "CONTROLLER",
		"ssl.keystore.location": keys + "broker.p12", "ssl.keystore.password": "opensesame", "ssl.keystore.type": "PKCS12",
		"ssl.truststore.location": keys + "authority.pem", "ssl.truststore.type": "PEM",
		"authorizer.class.name": config.StandardAuthorizer, "super.users": "User:ANONYMOUS;User:CN=broker.test",
	}})
	s.must(nil, err)
	defer b.Stop(context.Background())
	authority, err := os.ReadFile(keys + "authority.pem")
	s.must(nil, err)
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(authority)
	certificate, err := tls.LoadX509KeyPair(keys+"chain.pem", keys+"key.pem")
	s.must(nil, err)

	for _, test := range []struct {
		scheme       string
		certificates []tls.Certificate
		want         int
	}{
		{"http", nil, http.StatusForbidden},
		{"https", nil, http.StatusForbidden},
		{"https", []tls.Certificate{certificate}, http.StatusBadRequest}, // the user may know that the queue is missing
	} {
		request, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, test.scheme+"://"+b.SQSAddress(), strings.NewReader(`{"QueueName":"q"}`))
		request.Header.Set("X-Amz-Target", "AmazonSQS.GetQueueUrl")
		transport := http.Transport{
			DialContext: s.network.DialContext, DisableKeepAlives: true,
			TLSClientConfig: &tls.Config{RootCAs: trusted, ServerName: "localhost", Certificates: test.certificates},
		}
		response, err := transport.RoundTrip(request)
		s.must(nil, err)
		response.Body.Close()
		if response.StatusCode != test.want {
			t.Errorf("%s with %d certificates: got %d, want %d", test.scheme, len(test.certificates), response.StatusCode, test.want)
		}
	}
}
