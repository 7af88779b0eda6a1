package server

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"io"
	"math/big"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

func selfSigned(t *testing.T) *tls.Config {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	return &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: key}}}
}

// The dispatcher sees the SNI name, and a failed handshake is logged.
func TestServer_TLS(t *testing.T) {
	name := dispatcherFunc(func(r *Request) Reply { return Now(answer(r, r.Conn.ServerName())) })
	core, logs := observer.New(zap.InfoLevel)
	s := New(Options{Dispatcher: name, Log: zap.New(core), Listeners: []ListenerConfig{
		{Name: "SSL", Addresses: []string{"127.0.0.1:0"}, TLS: selfSigned(t)},
		{Name: "PLAINTEXT", Addresses: []string{"127.0.0.1:0"}},
	}})
	if err := s.Listen(); err != nil {
		t.Fatal(err)
	}
	s.Serve()
	plain := dial(t, s.Addrs("PLAINTEXT")[0].String())
	plain.send(2, "")
	plain.expect(2, "")
	plain.Close()
	for _, asked := range []string{"broker-1.example", ""} {
		plain := dial(t, s.Addrs("SSL")[0].String())
		encrypted := client{t, tls.Client(plain.Conn, &tls.Config{ServerName: asked, InsecureSkipVerify: true})}
		encrypted.send(1, "")
		encrypted.expect(1, asked)
		encrypted.Close()
	}
	for _, silent := range []bool{true, false} { // who says nothing is no news, who speaks something else is
		foreign := dial(t, s.Addrs("SSL")[0].String())
		if !silent {
			foreign.send(1, "")
			if _, err := io.Copy(io.Discard, foreign); err != nil {
				t.Error(err)
			}
		}
		foreign.Close()
	}
	distrustful := dial(t, s.Addrs("SSL")[0].String())
	if err := tls.Client(distrustful.Conn, &tls.Config{ServerName: "broker-1.example"}).Handshake(); err == nil {
		t.Error("a certificate of nobody is trusted")
	}
	if _, err := io.Copy(io.Discard, distrustful); err != nil { // until the broker has heard why
		t.Error(err)
	}
	if err := s.Shutdown(context.Background()); err != nil {
		t.Error(err)
	}
	if said := logs.FilterMessage("closing a connection").All(); len(said) != 2 {
		t.Errorf("logged: %v", said)
	} else {
		for _, entry := range said {
			if reason := entry.ContextMap()["reason"].(string); !strings.Contains(reason, "the TLS handshake failed") {
				t.Error(reason)
			}
		}
	}
}
