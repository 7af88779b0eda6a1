package ssl

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"sluice/broker/config"
)

// settings returns a listener's settings for the given configs.
func settings(t testing.TB, keys map[string]string) config.SSLSettings {
	t.Helper()
	b, _, err := config.Load(config.Sources{Profile: config.DevProfile(), File: keys})
	if err != nil {
		t.Fatal(err)
	}
	return b.SSL("SSL")
}

func text(t testing.TB, file string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join("testdata", file))
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// keys reads KEY=VALUE pairs, without the ssl. in front of each key.
func keys(pairs ...string) map[string]string {
	m := map[string]string{}
	for _, p := range pairs {
		key, value, _ := strings.Cut(p, "=")
		m["ssl."+key] = value
	}
	return m
}

const password = "opensesame"

var (
	ownPKCS12 = []string{"keystore.location=testdata/broker.p12", "keystore.password=" + password}
	trustJKS  = []string{"truststore.location=testdata/trust.jks", "truststore.password=" + password}
)

// TestLoad covers each way to configure a store, and the common mistakes.
func TestLoad(t *testing.T) {
	oneLine := func(file string) string { return strings.Join(strings.Fields(text(t, file)), " ") }
	for name, test := range map[string]struct {
		keys []string
		want string // of the error; empty: none
	}{
		"nothing":             {nil, ""},
		"PKCS #12":            {ownPKCS12, ""},
		"PKCS #12 by name":    {append(keysOf("keystore.type=PKCS12"), ownPKCS12...), ""},
		"JKS":                 {keysOf("keystore.location=testdata/broker.jks", "keystore.password="+password), ""},
		"JKS, two passwords":  {keysOf("keystore.location=testdata/other-key-password.jks", "keystore.password="+password, "key.password=openthekey"), ""},
		"PEM file":            {keysOf("keystore.type=PEM", "keystore.location=testdata/broker.pem"), ""},
		"encrypted PEM file":  {keysOf("keystore.type=PEM", "keystore.location=testdata/encrypted.pem", "key.password="+password), ""},
		"PEM text":            {keysOf("keystore.type=PEM", "keystore.key="+text(t, "key.pem"), "keystore.certificate.chain="+text(t, "chain.pem")), ""},
		"PEM text on a line":  {keysOf("keystore.type=PEM", "keystore.key="+oneLine("key.pem"), "keystore.certificate.chain="+oneLine("chain.pem")), ""},
		"PEM text of openssl": {keysOf("keystore.type=PEM", "keystore.key="+text(t, "openssl-key.pem"), "keystore.certificate.chain="+text(t, "chain.pem")), ""},
		"trust JKS":           {trustJKS, ""},
		"trust PKCS #12":      {keysOf("truststore.location=testdata/trust.p12", "truststore.password="+password), ""},
		"trust a key store":   {keysOf("truststore.location=testdata/subject-only.p12", "truststore.password="+password), ""},
		"trust a JKS key":     {keysOf("truststore.location=testdata/broker.jks", "truststore.password="+password), ""},
		"trust PEM file":      {keysOf("truststore.type=PEM", "truststore.location=testdata/authority.pem"), ""},
		"trust PEM text":      {keysOf("truststore.type=PEM", "truststore.certificates="+oneLine("authority.pem")), ""},
		"older protocols":     {keysOf("enabled.protocols=TLSv1.2,TLSv1.1"), ""},
		"cipher suites":       {keysOf("cipher.suites=TLS_AES_128_GCM_SHA256,TLS_AES_256_GCM_SHA384,TLS_CHACHA20_POLY1305_SHA256,TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"), ""},

		"no such file":            {keysOf("keystore.location=nowhere.p12", "keystore.password=x"), "ssl.keystore.location: stat nowhere.p12"},
		"no such trust":           {keysOf("truststore.location=nowhere.p12"), "ssl.truststore.location: stat nowhere.p12"},
		"no file":                 {keysOf("keystore.location=testdata", "keystore.password=x"), "testdata is not a regular file"},
		"too large a file":        {keysOf("keystore.type=PEM", "keystore.location="+large(t)), "has more than 16777216 bytes"},
		"trust of a key store":    {keysOf("truststore.location=testdata/broker.p12", "truststore.password="+password), "holds a private key"},
		"no password":             {ownPKCS12[:1], "ssl.keystore.password"},
		"password for nothing":    {ownPKCS12[1:], "ssl.keystore.location"},
		"trust password alone":    {trustJKS[1:], "ssl.truststore.location"},
		"wrong password":          {keysOf("keystore.location=testdata/broker.p12", "keystore.password=guess"), "the password is wrong"},
		"wrong password of JKS":   {keysOf("keystore.location=testdata/broker.jks", "keystore.password=guess"), "the password is wrong"},
		"wrong password of trust": {keysOf("truststore.location=testdata/trust.p12", "truststore.password=guess"), "the password is wrong"},
		"trust JKS, no password":  {trustJKS[:1], "needs its password"},
		"key opens otherwise":     {keysOf("keystore.location=testdata/other-key-password.jks", "keystore.password="+password), "of node with ssl.key.password"},
		"JKS without a key":       {keysOf("keystore.location=testdata/trust.jks", "keystore.password="+password), "holds no private key"},
		"PKCS #12 without a key":  {keysOf("keystore.location=testdata/trust.p12", "keystore.password="+password), "ssl.keystore.location=testdata/trust.p12"},
		"PEM with a password":     {keysOf("keystore.type=PEM", "keystore.location=testdata/broker.pem", "keystore.password=x"), "use ssl.key.password"},
		"PEM without a key":       {keysOf("keystore.type=PEM", "keystore.location=testdata/chain.pem"), "found 0 private keys"},
		"PEM without a chain":     {keysOf("keystore.type=PEM", "keystore.location=testdata/key.pem"), "no BEGIN CERTIFICATE"},
		"PEM of two minds":        {keysOf("keystore.type=PEM", "keystore.key="+text(t, "key.pem"), "keystore.certificate.chain="+text(t, "authority.pem")), "does not match the private key"},
		"PEM text as JKS":         {keysOf("keystore.key=x", "keystore.certificate.chain=y"), "ssl.keystore.type=PEM"},
		"PEM file as JKS":         {keysOf("keystore.location=testdata/broker.pem", "keystore.password=x"), "the file is PEM: set ssl.keystore.type"},
		"trust PEM file as JKS":   {keysOf("truststore.location=testdata/authority.pem"), "or ssl.truststore.type to PEM"},
		"PEM key alone":           {keysOf("keystore.type=PEM", "keystore.key=x"), "not ssl.keystore.certificate.chain"},
		"PEM chain alone":         {keysOf("keystore.type=PEM", "keystore.certificate.chain=x"), "not ssl.keystore.key"},
		"PEM twice":               {keysOf("keystore.type=PEM", "keystore.key=x", "keystore.certificate.chain=x", "keystore.location=x"), "set only one"},
		"encrypted, no password":  {keysOf("keystore.type=PEM", "keystore.location=testdata/encrypted.pem"), "ssl.key.password is not set"},
		"encrypted, a wrong one":  {keysOf("keystore.type=PEM", "keystore.location=testdata/encrypted.pem", "key.password=guess"), "ssl.key.password does not decrypt"},
		"trust text as JKS":       {keysOf("truststore.certificates=x"), "ssl.truststore.type=PEM"},
		"trust text twice":        {keysOf("truststore.type=PEM", "truststore.certificates=x", "truststore.location=x"), "set only one"},
		"trust PEM with password": {keysOf("truststore.type=PEM", "truststore.location=testdata/authority.pem", "truststore.password=x"), "does not apply to"},
		"trust PEM without one":   {keysOf("truststore.type=PEM", "truststore.location=testdata/key.pem"), "no BEGIN CERTIFICATE"},
		"a gap":                   {keysOf("enabled.protocols=TLSv1.1,TLSv1.3"), "must be contiguous"},
		"SSLv3":                   {keysOf("enabled.protocols=SSLv3"), `"SSLv3" is not one of`},
		"no such suite":           {keysOf("cipher.suites=ROT13"), `unknown suite "ROT13"`},
		"some of TLS 1.3":         {keysOf("cipher.suites=TLS_AES_256_GCM_SHA384"), "add TLS_AES_128_GCM_SHA256 and TLS_CHACHA20_POLY1305_SHA256, or remove TLS_AES_256_GCM_SHA384"},
		"suite of another time":   {keysOf("enabled.protocols=TLSv1.3", "cipher.suites=TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"), "no suite matches a version"},
		"other identification":    {keysOf("endpoint.identification.algorithm=LDAPS"), "want https"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := Load(settings(t, keys(test.keys...)))
			if test.want == "" && err != nil || test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want)) {
				t.Errorf("error %v, want %q", err, test.want)
			}
			if err != nil && (strings.Contains(err.Error(), password) || strings.Contains(err.Error(), "guess")) {
				t.Errorf("it tells a password: %v", err)
			}
		})
	}
}

// large returns a file above the size limit.
func large(t *testing.T) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "large.pem")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(file, 1<<40); err != nil {
		t.Fatal(err)
	}
	return file
}

func keysOf(pairs ...string) []string { return pairs }

// TestHandshake lets one node dial another.
func TestHandshake(t *testing.T) {
	client := keysOf("keystore.location=testdata/client.p12", "keystore.password="+password)
	for name, test := range map[string]struct {
		server, client []string
		host           string
		version        uint16 // 0: any
		want           string // of the client's error, or else the server's
	}{
		"by name":                      {server: ownPKCS12, client: trustJKS, host: "broker.test"},
		"by address":                   {server: ownPKCS12, client: trustJKS, host: "127.0.0.1"},
		"by another name":              {server: ownPKCS12, client: trustJKS, host: "elsewhere.test", want: "not elsewhere.test"},
		"by any name":                  {server: ownPKCS12, client: append(keysOf("endpoint.identification.algorithm="), trustJKS...), host: "elsewhere.test"},
		"of an unknown authority":      {server: ownPKCS12, host: "broker.test", want: "unknown authority"},
		"named in the subject":         {server: keysOf("keystore.location=testdata/subject-only.p12", "keystore.password="+password), client: keysOf("truststore.location=testdata/subject-only.p12", "truststore.password="+password), host: "broker.test"},
		"named otherwise there":        {server: keysOf("keystore.location=testdata/subject-only.p12", "keystore.password="+password), client: keysOf("truststore.location=testdata/subject-only.p12", "truststore.password="+password), host: "elsewhere.test", want: "not elsewhere.test"},
		"without a needed certificate": {server: slices.Concat(keysOf("client.auth=required"), ownPKCS12, trustJKS), client: trustJKS, host: "broker.test", want: "client didn't provide a certificate"},
		"with a needed certificate":    {server: slices.Concat(keysOf("client.auth=required"), ownPKCS12, trustJKS), client: append(client, trustJKS...), host: "broker.test"},
		"without one that may be":      {server: slices.Concat(keysOf("client.auth=requested"), ownPKCS12, trustJKS), client: trustJKS, host: "broker.test"},
		"with one of nobody":           {server: slices.Concat(keysOf("client.auth=required"), ownPKCS12, trustJKS), client: append(keysOf("keystore.location=testdata/subject-only.p12", "keystore.password="+password), trustJKS...), host: "broker.test", want: "client didn't provide a certificate"},
		"TLS 1.2":                      {server: append(keysOf("enabled.protocols=TLSv1.2"), ownPKCS12...), client: trustJKS, host: "broker.test", version: tls.VersionTLS12},
		"TLS 1.2 by its suites":        {server: append(keysOf("cipher.suites=TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"), ownPKCS12...), client: trustJKS, host: "broker.test", version: tls.VersionTLS12},
		"TLS 1.3":                      {server: ownPKCS12, client: trustJKS, host: "broker.test", version: tls.VersionTLS13},
		"no version in common":         {server: append(keysOf("enabled.protocols=TLSv1.3"), ownPKCS12...), client: append(keysOf("enabled.protocols=TLSv1.2"), trustJKS...), host: "broker.test", want: "protocol version"},
	} {
		t.Run(name, func(t *testing.T) {
			server, dialing := newSource(t, true, test.server), newSource(t, false, test.client)
			state, err := handshake(t, server, dialing, test.host)
			if test.want == "" && err != nil || test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want)) {
				t.Fatalf("error %v, want %q", err, test.want)
			}
			if test.version != 0 && state.Version != test.version {
				t.Errorf("version %x", state.Version)
			}
		})
	}
}

func newSource(t *testing.T, served bool, pairs []string) *Source {
	t.Helper()
	s := settings(t, keys(pairs...))
	source, err := NewSource(Use{Listener: "SSL", Served: served}, func() config.SSLSettings { return s }, func() int64 { return 0 }, zap.NewNop())
	if err != nil {
		t.Fatal(err)
	}
	return source
}

// handshake connects two sources and sends a byte each way.
func handshake(t *testing.T, server, client *Source, host string) (tls.ConnectionState, error) {
	t.Helper()
	listener, err := tls.Listen("tcp", "127.0.0.1:0", server.Server())
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	served := make(chan error, 1)
	go func() {
		accepted, err := listener.Accept()
		if err != nil {
			served <- err
			return
		}
		defer accepted.Close()
		var b [1]byte
		if _, err = accepted.Read(b[:]); err == nil {
			_, err = accepted.Write(b[:])
		}
		served <- err
	}()
	dial := client.Dialer(func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, listener.Addr().String())
	})
	conn, err := dial(t.Context(), "tcp", net.JoinHostPort(host, "9093"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_, err = conn.Write([]byte{1})
	if err == nil {
		_, err = io.ReadFull(conn, make([]byte, 1))
	}
	state := conn.(*tls.Conn).ConnectionState()
	conn.Close()
	return state, errors.Join(err, <-served)
}

// An untrusted certificate is rejected even where certificates are optional. Go's client must be
// forced to present it.
func TestServer_ForeignCertificate(t *testing.T) {
	foreign, err := keyStore(config.KeyStore{Location: "testdata/subject-only.p12", Password: password})
	if err != nil {
		t.Fatal(err)
	}
	for _, auth := range []string{"required", "requested"} {
		server := newSource(t, true, slices.Concat(keysOf("client.auth="+auth), ownPKCS12, trustJKS))
		client := newSource(t, false, trustJKS)
		client.current.Load().base.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &foreign[0], nil }
		if _, err := handshake(t, server, client, "broker.test"); err == nil || !strings.Contains(err.Error(), "unknown authority") {
			t.Errorf("%s: %v", auth, err)
		}
	}
}

// Brokers must trust each other before, during and after a rolling change of stores.
func TestSource_Brokers(t *testing.T) {
	inForce := settings(t, keys(slices.Concat(ownPKCS12, trustJKS)...))
	open := func(s config.SSLSettings) (*Source, error) {
		return NewSource(Use{Listener: "SSL", Served: true, Brokers: true}, func() config.SSLSettings { return s }, func() int64 { return 0 }, zap.NewNop())
	}
	stranger := inForce
	stranger.Keystore.Location = "testdata/subject-only.p12"
	stranger.AllowDNChanges, stranger.AllowSANChanges = true, true
	const want = "brokers would refuse each other"
	if _, err := open(stranger); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("a certificate that its own trust store refuses: %v", err)
	}
	source, err := open(inForce)
	if err != nil {
		t.Fatal(err)
	}
	if err := source.Check(stranger); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("a change to it: %v", err)
	}
	stranger.Truststore.Location = "testdata/subject-only.p12"
	if err := source.Check(stranger); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("a change of both stores at once: %v", err)
	}
}

// A served listener needs a certificate; one that is only dialed does not.
func TestNewSource_WithoutACertificate(t *testing.T) {
	s := settings(t, nil)
	_, err := NewSource(Use{Listener: "SSL", Served: true}, func() config.SSLSettings { return s }, func() int64 { return 0 }, zap.NewNop())
	if err == nil || !strings.Contains(err.Error(), "listener SSL: no certificate: set ssl.keystore.location") {
		t.Errorf("error %v", err)
	}
}

// TestSource_Renewal replaces the key store of a running listener.
func TestSource_Renewal(t *testing.T) {
	file := filepath.Join(t.TempDir(), "store")
	changes := 0
	put := func(name string) {
		if err := os.WriteFile(file, []byte(text(t, name)), 0o600); err != nil {
			t.Fatal(err)
		}
		changes++
		at := time.Unix(int64(1e9+changes), 0)
		if err := os.Chtimes(file, at, at); err != nil {
			t.Fatal(err)
		}
	}
	put("subject-only.p12")
	inForce := settings(t, keys("keystore.location="+file, "keystore.password="+password))
	core, logged := observer.New(zap.InfoLevel)
	now := int64(0)
	server, err := NewSource(Use{Listener: "SSL", Served: true}, func() config.SSLSettings { return inForce }, func() int64 { return now }, zap.New(core))
	if err != nil {
		t.Fatal(err)
	}
	client := newSource(t, false, keysOf("truststore.location=testdata/trust.jks", "truststore.password="+password, "endpoint.identification.algorithm="))
	works := func() bool {
		_, err := handshake(t, server, client, "broker.test")
		return err == nil
	}
	if works() {
		t.Fatal("the first certificate is of no authority, and is trusted")
	}
	put("broker.p12")
	if works() {
		t.Error("the files are looked at for each connection")
	}
	now += pollIntervalMs
	if !works() {
		t.Error("the new certificate is not used")
	}
	for _, bad := range []string{"make.sh", "trust.p12", "renamed.p12"} {
		put(bad)
		if err := server.Check(inForce); err != nil {
			t.Errorf("with %s, other settings of the broker cannot be changed: %v", bad, err)
		}
		now += pollIntervalMs
		logged.TakeAll()
		for range 2 {
			if !works() {
				t.Errorf("%s has broken the listener", bad)
			}
		}
		if n := logged.FilterLevelExact(zap.ErrorLevel).Len(); n != 1 {
			t.Errorf("%s was reported %d times", bad, n)
		}
	}

	// A failed load is retried even if the file is unchanged, because the error may be transient.
	put("broker.p12")
	info, err := os.Stat(file)
	if err != nil {
		t.Fatal(err)
	}
	good := text(t, "broker.p12")
	for _, content := range []string{"", good} {
		if err := errors.Join(os.WriteFile(file, []byte(content), 0o600), os.Chtimes(file, info.ModTime(), info.ModTime())); err != nil {
			t.Fatal(err)
		}
		now += pollIntervalMs
		logged.TakeAll()
		if !works() {
			t.Error("the listener is broken")
		}
	}
	if logged.FilterMessage("reloaded TLS stores").Len() != 1 {
		t.Error("the file is not read again")
	}

	// Changed settings apply immediately; Check validates them first.
	next := inForce
	next.Keystore.Location = "testdata/renamed.p12"
	if err := server.Check(next); err == nil || !strings.Contains(err.Error(), "ssl.allow.dn.changes") {
		t.Errorf("another name: %v", err)
	}
	next.AllowDNChanges = true
	if err := server.Check(next); err == nil || !strings.Contains(err.Error(), "lacks the alternative name broker.test") {
		t.Errorf("another alternative name: %v", err)
	}
	next.AllowSANChanges = true
	if err := server.Check(next); err != nil {
		t.Error(err)
	}
	inForce = next
	if state, err := handshake(t, server, client, "broker.test"); err != nil || state.PeerCertificates[0].Subject.CommonName != "renamed.test" {
		t.Errorf("the allowed change is not in force: %v", err)
	}
	next.Keystore = config.KeyStore{Type: "JKS"}
	if err := server.Check(next); err == nil || !strings.Contains(err.Error(), "cannot be removed") {
		t.Errorf("no key store: %v", err)
	}
}

// FuzzPEM reads any text as a key store and a trust store.
func FuzzPEM(f *testing.F) {
	for _, file := range []string{"broker.pem", "encrypted.pem", "openssl-key.pem", "authority.pem"} {
		f.Add(text(f, file))
	}
	f.Fuzz(func(_ *testing.T, s string) {
		_, _ = keyPair(s, s, password)
		_, _ = certificatesOf(s)
	})
}

func ExampleLoad() {
	_, err := Load(config.SSLSettings{Keystore: config.KeyStore{Type: "JKS", Location: "broker.jks"}})
	fmt.Println(err)
	// Output: ssl.keystore.location: stat broker.jks: no such file or directory
}
