package tests

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"os"
	"strings"
	"testing"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/broker/config"
)

// Every address has port 0, so the restart must give each listener its own port back.
func TestFreePort_IsKeptAcrossARestart(t *testing.T) {
	t.Parallel()
	brokertest.RunWith(t, 3, broker.Config{Listen: "localhost:0", SQS: "localhost:0"}, func(w *brokertest.Cluster) {
		node, c := w.Nodes[0], sqsClientOf(w, 1)
		kafka := node.Address()
		for range 2 {
			w.Restart(1)
			c.Equal(node.Address()+" "+node.SQSAddress(), kafka+" "+c.address)
			c.do("ListQueues", "", nil)
		}
	})
}

// The open listener beside the one that requires certificates must not open the endpoint.
func TestClientCertificates(t *testing.T) {
	t.Parallel()
	const keys = "../../../broker/security/ssl/testdata/"
	s := brokertest.Start(t, 1, broker.Config{SQS: "localhost:0", Overrides: map[string]string{
		"listeners": "PLAINTEXT://localhost:9092,SSL://localhost:9094,CONTROLLER://localhost:9093", "ssl.client.auth": "required",
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT", "controller.listener.names": "CONTROLLER",
		"ssl.keystore.location": keys + "broker.p12", "ssl.keystore.password": "opensesame", "ssl.keystore.type": "PKCS12",
		"ssl.truststore.location": keys + "authority.pem", "ssl.truststore.type": "PEM",
		"authorizer.class.name": config.StandardAuthorizer, "super.users": "User:ANONYMOUS;User:CN=broker.test",
	}})
	authority, err := os.ReadFile(keys + "authority.pem")
	s.Must(err)
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(authority)
	certificate, err := tls.LoadX509KeyPair(keys+"chain.pem", keys+"key.pem")
	s.Must(err)

	for _, test := range []struct {
		scheme       string
		certificates []tls.Certificate
		want         int
	}{
		{"http", nil, http.StatusForbidden},
		{"https", nil, http.StatusForbidden},
		{"https", []tls.Certificate{certificate}, http.StatusBadRequest}, // the user may know that the queue is missing
	} {
		request, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, test.scheme+"://"+s.Nodes[0].SQSAddress(), strings.NewReader(`{"QueueName":"q"}`))
		request.Header.Set("X-Amz-Target", "AmazonSQS.GetQueueUrl")
		transport := http.Transport{
			DialContext: s.Network.DialContext, DisableKeepAlives: true,
			TLSClientConfig: &tls.Config{RootCAs: trusted, ServerName: "localhost", Certificates: test.certificates},
		}
		response, err := transport.RoundTrip(request)
		s.Must(err)
		response.Body.Close()
		if response.StatusCode != test.want {
			t.Errorf("%s with %d certificates: got %d, want %d", test.scheme, len(test.certificates), response.StatusCode, test.want)
		}
	}
}
