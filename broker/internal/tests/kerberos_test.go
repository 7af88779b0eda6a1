package tests

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/internal/auth/kerberos"
	"sluice/internal/auth/kerberos/kerberostest"
)

// startKerberosCluster starts three nodes that use only GSSAPI, by Kafka's defaults, on every listener.
func startKerberosCluster(t *testing.T, realm *kerberostest.Realm, environ []string) *brokertest.Separate {
	t.Helper()
	c := threeNodes(t)
	c.Configure(map[string]string{
		"listener.security.protocol.map": "BROKER:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT", "min.insync.replicas": "3",
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:kafka;User:alice",
		"delegation.token.secret.key": "key",
	})
	for id := range c.Configs {
		host := fmt.Sprint("node", id)
		jaas := kerberostest.JAAS("kafka/"+host, realm.Keytab(host, realm.Add("kafka/"+host)))
		c.Configs[id].Environment = environ
		c.Configs[id].Overrides = map[string]string{"listener.name.broker.gssapi.sasl.jaas.config": jaas, "listener.name.controller.gssapi.sasl.jaas.config": jaas}
	}
	startFormatted(c)
	return c
}

func TestKerberos_Cluster(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	realm := kerberostest.NewRealm(t)
	kdc, _ := realm.StartKDC()
	environ := []string{realm.Config(kdc)}
	c := startKerberosCluster(t, realm, environ)
	config, _ := kerberos.LoadConfig(environ)
	alice, err := kerberos.NewClient(config, kerberos.Login{Principal: "alice", Keytab: realm.Keytab("alice", realm.Add("alice"))}, nil)
	if err != nil {
		t.Fatal(err)
	}
	client := func(versions *kversion.Versions) *kgo.Client {
		return c.BareClient(kgo.SASL(alice), kgo.MaxVersions(versions))
	}
	cl := client(kversion.Stable())
	if _, err := kadm.NewClient(cl).CreateTopic(ctx, 1, 3, nil, "t"); err != nil {
		t.Fatal(err)
	}
	if err := cl.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if token, err := kadm.NewClient(cl).CreateDelegationToken(ctx, kadm.CreateDelegationToken{}); err != nil || token.Owner.Name != "alice" {
		t.Errorf("delegation token of %v: %v", token.Owner, err)
	}
	bareTokens := kversion.Stable()
	bareTokens.SetMaxKeyVersion(int16(kmsg.SASLHandshake), 0)
	if err := client(bareTokens).Ping(ctx); err != nil {
		t.Errorf("with bare tokens: %v", err)
	}
}

func TestSASL_RequestInTheMiddleOfALogin(t *testing.T) {
	t.Parallel()
	c := brokertest.Start(t, 1, broker.Config{Overrides: map[string]string{
		"listeners": "PLAINTEXT://localhost:9092,SASL_PLAINTEXT://localhost:9094", "sasl.enabled.mechanisms": "OAUTHBEARER",
		"connection.failed.authentication.delay.ms": "0",
		"listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config": "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule " +
			"required unsecuredLoginStringClaim_sub=node;",
	}})
	// interrupt sends a request after a refused token, and returns its response or nil.
	interrupt := func(request kmsg.Request) kmsg.Response {
		conn := c.Dial("localhost:9094")
		exchangeFrame(conn, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "OAUTHBEARER"})
		exchangeFrame(conn, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("n,,\x01auth=Bearer x\x01\x01")})
		response := exchangeFrame(conn, request)
		if rest, _ := io.ReadAll(conn); len(rest) > 0 {
			t.Errorf("%T: more follows the response", request)
		}
		return response
	}
	code := kerr.IllegalSaslState.Code
	metadata, _ := interrupt(&kmsg.MetadataRequest{Version: 4, Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}}).(*kmsg.MetadataResponse)
	if metadata == nil || len(metadata.Brokers) > 0 || metadata.ClusterID != nil || len(metadata.Topics) != 1 ||
		metadata.Topics[0].ErrorCode != code || *metadata.Topics[0].Topic != "t" {
		t.Errorf("Metadata: %+v", metadata)
	}
	if groups, _ := interrupt(&kmsg.ListGroupsRequest{}).(*kmsg.ListGroupsResponse); groups == nil || groups.ErrorCode != code {
		t.Errorf("ListGroups: %+v", groups)
	}
	for _, request := range []kmsg.Request{&kmsg.FetchRequest{Version: 4}, &kmsg.ProduceRequest{Version: 3, Acks: 1}} {
		if response := interrupt(request); response != nil { // it would look like a success
			t.Errorf("%T: %+v", request, response)
		}
	}
}

// exchangeFrame returns the response to a request of a version that is not flexible, or nil.
func exchangeFrame(conn net.Conn, request kmsg.Request) kmsg.Response {
	conn.Write(new(kmsg.RequestFormatter).AppendRequest(nil, request, 0))
	var header struct{ Length, CorrelationID int32 }
	if binary.Read(conn, binary.BigEndian, &header) != nil {
		return nil
	}
	body, _ := io.ReadAll(io.LimitReader(conn, int64(header.Length)-4))
	response := request.ResponseKind()
	response.ReadFrom(body)
	return response
}
