package login

// A mock of the logins of managed services. It is written from their specifications, and has not been compared
// with the services: the authentication payload in the README of aws/aws-msk-iam-auth, and RFC 7628 with
// Confluent Cloud's two extensions. That README gives only the date in the string to sign; the mock follows
// Signature Version 4, which has the time too.

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
)

// mockBroker offers one mechanism. verify returns the response to a first message that it accepts.
type mockBroker struct {
	mechanism string
	verify    func(host string, message []byte) ([]byte, error)
}

// logIn opens one connection. Its dialer is a pipe, so no name is resolved and nothing leaves the process.
func (m mockBroker) logIn(ctx context.Context, seed string, mechanism sasl.Mechanism) error {
	dial := func(_ context.Context, _, address string) (net.Conn, error) {
		client, server := net.Pipe()
		host, _, _ := net.SplitHostPort(address)
		go m.serve(server, host)
		return client, nil
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(seed), kgo.Dialer(dial), kgo.SASL(mechanism), kgo.RequestRetries(0), kgo.DisableClientMetrics())
	if err != nil {
		return err
	}
	defer client.Close()
	return client.Ping(ctx)
}

func (m mockBroker) serve(conn net.Conn, host string) {
	defer conn.Close()
	for {
		var size uint32
		if binary.Read(conn, binary.BigEndian, &size) != nil {
			return
		}
		frame := make([]byte, size)
		if _, err := io.ReadFull(conn, frame); err != nil {
			return
		}
		request := kmsg.RequestForKey(int16(binary.BigEndian.Uint16(frame)))
		request.SetVersion(int16(binary.BigEndian.Uint16(frame[2:])))
		// Only ApiVersions is flexible in these versions, and its body is not needed.
		_ = request.ReadFrom(frame[10+binary.BigEndian.Uint16(frame[8:]):])
		response := m.respond(request, host).AppendTo(frame[4:8:8])
		if _, err := conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(response))), response...)); err != nil {
			return
		}
	}
}

func (m mockBroker) respond(request kmsg.Request, host string) kmsg.Response {
	response := request.ResponseKind()
	switch r := response.(type) {
	case *kmsg.ApiVersionsResponse:
		for _, key := range []kmsg.Key{kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate, kmsg.Metadata} {
			r.ApiKeys = append(r.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: int16(key), MaxVersion: 1})
		}
	case *kmsg.SASLHandshakeResponse:
		r.SupportedMechanisms = []string{m.mechanism}
		if request.(*kmsg.SASLHandshakeRequest).Mechanism != m.mechanism {
			r.ErrorCode = kerr.UnsupportedSaslMechanism.Code
		}
	case *kmsg.SASLAuthenticateResponse:
		var err error
		r.SASLAuthBytes, err = m.verify(host, request.(*kmsg.SASLAuthenticateRequest).SASLAuthBytes)
		if err != nil {
			r.ErrorCode, r.ErrorMessage = kerr.SaslAuthenticationFailed.Code, new(err.Error())
		}
	}
	return response
}

// mockMSK accepts one access key, which is temporary if it has a session token.
func mockMSK(region, keyID, secret, sessionToken string) mockBroker {
	return mockBroker{"AWS_MSK_IAM", func(host string, message []byte) ([]byte, error) {
		var payload map[string]string
		if err := json.Unmarshal(message, &payload); err != nil {
			return nil, err
		}
		signed, err := time.Parse("20060102T150405Z", payload["x-amz-date"])
		if err != nil || time.Since(signed).Abs() > 15*time.Minute {
			return nil, errors.New("the signature has expired")
		}
		scope := []string{signed.Format("20060102"), region, "kafka-cluster", "aws4_request"}
		wanted := map[string]string{"version": "2020_10_22", "host": host}
		var query []string
		for _, parameter := range [][2]string{ // in the order of their names
			{"Action", "kafka-cluster:Connect"}, {"X-Amz-Algorithm", "AWS4-HMAC-SHA256"}, {"X-Amz-Credential", keyID + "/" + strings.Join(scope, "/")},
			{"X-Amz-Date", payload["x-amz-date"]}, {"X-Amz-Expires", "900"}, {"X-Amz-Security-Token", sessionToken}, {"X-Amz-SignedHeaders", "host"},
		} {
			wanted[strings.ToLower(parameter[0])] = parameter[1]
			if parameter[1] != "" {
				query = append(query, parameter[0]+"="+strings.ReplaceAll(url.QueryEscape(parameter[1]), "+", "%20"))
			}
		}
		canonical := fmt.Sprintf("GET\n/\n%s\nhost:%s\n\nhost\n%x", strings.Join(query, "&"), host, sha256.Sum256(nil))
		toSign := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", payload["x-amz-date"], strings.Join(scope, "/"), sha256.Sum256([]byte(canonical)))
		key := []byte("AWS4" + secret)
		for _, text := range append(scope, toSign) {
			mac := hmac.New(sha256.New, key)
			mac.Write([]byte(text))
			key = mac.Sum(nil)
		}
		wanted["x-amz-signature"] = hex.EncodeToString(key)
		for name, value := range wanted {
			if payload[name] != value {
				return nil, errors.New("access denied")
			}
		}
		return []byte(`{"version":"2020_10_22","request-id":"1"}`), nil
	}}
}

// mockOAuth needs the extensions logicalCluster and identityPoolId, and passes each token to accept.
func mockOAuth(accept func(token string) bool) mockBroker {
	return mockBroker{"OAUTHBEARER", func(_ string, message []byte) ([]byte, error) {
		pairs, hasHeader := strings.CutPrefix(string(message), "n,,\x01")
		pairs, hasEnd := strings.CutSuffix(pairs, "\x01\x01")
		values := map[string]string{}
		for pair := range strings.SplitSeq(pairs, "\x01") {
			key, value, _ := strings.Cut(pair, "=")
			values[key] = value
		}
		token, isBearer := strings.CutPrefix(values["auth"], "Bearer ")
		switch {
		case !hasHeader || !hasEnd || !isBearer:
			return nil, errors.New("malformed")
		case values["logicalCluster"] != "lkc-1" || values["identityPoolId"] != "pool-1":
			return nil, errors.New("extensions are invalid")
		case !accept(token):
			return nil, errors.New("invalid token")
		}
		return nil, nil
	}}
}
