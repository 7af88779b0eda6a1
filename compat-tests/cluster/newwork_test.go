package cluster

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/compat-tests/sluicetest"
)

// beginWork starts the application of the audit of new work, as the user app.
func (m *mixed) beginWork() sluicetest.Work {
	m.t.Helper()
	target := sluicetest.Reach(m.Bootstrap()...)
	target.Options = append(append(target.Options, loginOptions("app")...), kgo.AlwaysRetryEOF())
	target.SQS = m.address(0, sqsPort)
	_, target.HTTP = httpEndpoint(target.SQS)
	target.HTTP.Transport = signedAsApp{target.HTTP.Transport}
	return sluicetest.BeginWork(m.t, target)
}

// signedAsApp sends each request over TLS, with the signature that the SQS endpoint needs.
type signedAsApp struct{ http.RoundTripper }

func (s signedAsApp) RoundTrip(request *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(request.Body)
	if err != nil {
		return nil, err
	}
	signed := request.Clone(request.Context())
	signed.URL.Scheme = "https"
	signed.Body = io.NopCloser(bytes.NewReader(body))
	app, hash := aws.Credentials{AccessKeyID: "app", SecretAccessKey: "secret"}, fmt.Sprintf("%x", sha256.Sum256(body))
	if err := v4.NewSigner().SignHTTP(request.Context(), app, signed, hash, "sqs", "us-east-1", time.Now()); err != nil {
		return nil, err
	}
	return s.RoundTripper.RoundTrip(signed)
}
