package cluster

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"sluice/compat-tests/sluicetest"
)

// clientTLS is set while a secured cluster runs. Its clients are the user app, who depends on ACLs.
var clientTLS *tls.Config

// secured puts SASL_SSL on every listener. Brokers and librdkafka use SCRAM;
// controllers and other clients use PLAIN. Sessions are short, so that they expire during faults.
// Between brokers a node is the user node, who has only CLUSTER_ACTION. In the quorum it must be a
// super user, because the election precedes the ACLs.
func secured(t *testing.T, l sluicetest.Layout) sluicetest.Layout {
	t.Helper()
	stores, pathErr := filepath.Abs("../../broker/security/ssl/testdata")
	authority, err := os.ReadFile(stores + "/authority.pem")
	if err := cmp.Or(pathErr, err); err != nil {
		t.Fatal(err)
	}
	clientTLS = &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "localhost"}
	clientTLS.RootCAs.AppendCertsFromPEM(authority)
	t.Cleanup(func() { clientTLS = nil })
	t.Setenv("JAVA_TOOL_OPTIONS", "-Djdk.net.hosts.file=/etc/hosts") // keeps Java's SASL from querying DNS
	t.Setenv("SLUICE_SASL_PASSWORD", "secret")
	t.Setenv("SECURE_CA", stores+"/authority.pem")

	const module = ".sasl.jaas.config=org.apache.kafka.common.security."
	const plainUsers = module + `plain.PlainLoginModule required username="controller" password="secret"` +
		` user_controller="secret" user_admin="secret" user_app="secret" user_guest="secret";`
	l.Properties = append(slices.Clone(l.Properties),
		"listener.security.protocol.map=PLAINTEXT:SASL_SSL,CONTROLLER:SASL_SSL", "inter.broker.listener.name=PLAINTEXT",
		"ssl.keystore.type=PEM", "ssl.keystore.location="+stores+"/broker.pem",
		"ssl.truststore.type=PEM", "ssl.truststore.location="+stores+"/authority.pem",
		"ssl.endpoint.identification.algorithm=", // the addresses differ in each run
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512", "connections.max.reauth.ms=20000",
		"sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512", "sasl.mechanism.controller.protocol=PLAIN",
		"listener.name.plaintext.plain"+plainUsers, "listener.name.controller.plain"+plainUsers,
		"listener.name.plaintext.scram-sha-512"+module+`scram.ScramLoginModule required username="node" password="secret";`,
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:controller;User:admin")
	l.Format = func(int) []string {
		return []string{"--add-scram", "SCRAM-SHA-512=[name=node,password=secret]", "--add-scram", "SCRAM-SHA-512=[name=app,password=secret]"}
	}
	return l
}

func loginOptions(user string) []kgo.Opt {
	if clientTLS == nil {
		return nil
	}
	return []kgo.Opt{kgo.DialTLSConfig(clientTLS), kgo.SASL(plain.Auth{User: user, Pass: "secret"}.AsMechanism())}
}

// commandLogin makes the command line a super user of a secured cluster.
func commandLogin() []string {
	return []string{"--tls-ca", os.Getenv("SECURE_CA"), "--tls-server-name", "localhost", "--sasl-user", "admin"}
}

// httpEndpoint returns the URL and a client for a node's registry or SQS endpoint.
func httpEndpoint(address string) (url string, client *http.Client) {
	scheme := "http://"
	if clientTLS != nil {
		scheme = "https://"
	}
	// With the default of two idle connections, concurrent clients spend their time on handshakes.
	transport := &http.Transport{TLSClientConfig: clientTLS, MaxIdleConnsPerHost: 32}
	return scheme + address, &http.Client{Timeout: 30 * time.Second, Transport: transport}
}

// grantAccess creates the ACLs of node and app on a secured cluster, and waits until every broker has them.
func (n *trial) grantAccess(t *testing.T) {
	t.Helper()
	if clientTLS == nil {
		return
	}
	admin := openAs(t, "admin", n.Bootstrap())
	defer admin.Close()
	// The nodes' ACL comes first, so that a broker that serves app also serves its peers.
	nodes := kadm.NewACLs().Allow("User:node").Clusters().Operations(kadm.OpClusterAction).ResourcePatternType(kadm.ACLPatternLiteral)
	acls := kadm.NewACLs().Allow("User:app").Topics("*").Groups("*").TransactionalIDs("*").Operations(kadm.OpAll).ResourcePatternType(kadm.ACLPatternLiteral)
	// The nemesis asks for the active controller.
	quorum := kadm.NewACLs().Allow("User:app").Clusters().Operations(kadm.OpDescribe).ResourcePatternType(kadm.ACLPatternLiteral)
	for _, grant := range []*kadm.ACLBuilder{nodes, quorum, acls} {
		if _, err := kadm.NewClient(admin).CreateACLs(t.Context(), grant); err != nil {
			t.Fatal(err)
		}
	}
	for _, broker := range n.client.SeedBrokers() {
		sluicetest.Eventually(t, time.Minute, func(ctx context.Context) error {
			if code, err := describeTopic(ctx, broker); err != nil || code == kerr.TopicAuthorizationFailed.Code {
				return cmp.Or(err, kerr.ErrorForCode(code))
			}
			return nil
		})
	}
}

// probeAsGuest checks until the end of the trial that no broker ever serves a user without ACLs,
// not even while it starts.
func (n *trial) probeAsGuest(t *testing.T) {
	t.Helper()
	for _, address := range n.Bootstrap() {
		guest := openAs(t, "guest", []string{address})
		n.also(func(_, ctx context.Context) {
			defer guest.Close()
			denials := 0
			for tick := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-tick {
				if code, err := describeTopic(ctx, guest.SeedBrokers()[0]); code == kerr.TopicAuthorizationFailed.Code {
					denials++
				} else if err == nil {
					n.problem("%s served a user without ACLs: error code %d", address, code)
				}
			}
			if denials == 0 {
				n.problem("%s never responded to the user without ACLs", address)
			}
		})
	}
}

func describeTopic(ctx context.Context, broker *kgo.Broker) (code int16, err error) {
	response, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(topic)}}}).RequestWith(ctx, broker)
	if err != nil {
		return 0, fmt.Errorf("metadata: %w", err)
	}
	return response.Topics[0].ErrorCode, nil
}
