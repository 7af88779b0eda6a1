package storms

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"io"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
)

// newKeyStore writes a PEM key store, and returns the TLS of a client that trusts it. With RSA, the
// node does most of the work of a handshake.
func newKeyStore(t testing.TB) (path string, client *tls.Config) {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	must(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{"localhost"}, NotAfter: time.Now().AddDate(1, 0, 0)}
	template.Subject.CommonName = "localhost" // Kafka refuses a certificate without an issuer
	signed, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	must(t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	must(t, err)
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed})
	path = filepath.Join(t.TempDir(), "broker.pem")
	must(t, os.WriteFile(path, append(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), certificate...), 0o600))
	return path, trusting(certificate)
}

func trusting(certificate []byte) *tls.Config {
	client := &tls.Config{ServerName: "localhost", RootCAs: x509.NewCertPool(), CurvePreferences: []tls.CurveID{tls.X25519}}
	client.RootCAs.AppendCertsFromPEM(certificate)
	return client
}

const iterations = 4096

// A scramUser derives its key once. Deriving it for each login would make the clients, which share one
// machine here, too slow for the node's login timeout.
type scramUser struct {
	salt, saltedPassword []byte
}

func newScramUser(t *testing.T) scramUser {
	t.Helper()
	salt := []byte("salt of the storm")
	salted, err := pbkdf2.Key(sha256.New, "secret", salt, iterations, sha256.Size)
	must(t, err)
	return scramUser{salt, salted}
}

func sign(key []byte, text string) []byte {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(text))
	return mac.Sum(nil)
}

func authenticate(conn net.Conn, token string) (challenge string, err error) {
	response := new(kmsg.SASLAuthenticateResponse)
	if err := ask(conn, frameOf(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte(token)}), response); err != nil {
		return "", err
	}
	return string(response.SASLAuthBytes), kerr.ErrorForCode(response.ErrorCode)
}

// logIn follows RFC 5802.
func (u scramUser) logIn(conn net.Conn) error {
	if err := exchange(conn, frameOf(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "SCRAM-SHA-256"}), io.Discard); err != nil {
		return err
	}
	first := "n=app,r=" + rand.Text()
	challenge, err := authenticate(conn, "n,,"+first)
	if err != nil {
		return err
	}
	nonce, _, _ := strings.Cut(challenge, ",")
	final := "c=biws," + nonce
	proof := sign(u.saltedPassword, "Client Key")
	storedKey := sha256.Sum256(proof)
	subtle.XORBytes(proof, proof, sign(storedKey[:], first+","+challenge+","+final))
	_, err = authenticate(conn, final+",p="+base64.StdEncoding.EncodeToString(proof))
	return err
}

// On the small node, clients wait until others have left. The large one holds all of them at once.
func TestLogins(t *testing.T) {
	store, clientTLS := newKeyStore(t)
	user := newScramUser(t)
	for _, limitMiB := range []int{containerMiB, 4096} {
		t.Run(fmt.Sprint(limitMiB, " MiB"), func(t *testing.T) {
			plain, secure := sluicetest.FreeAddress(t), sluicetest.FreeAddress(t)
			p := startNode(t, limitMiB, "--set", "listeners=PLAINTEXT://"+plain+",SASL_SSL://"+secure,
				"--set", "ssl.keystore.type=PEM", "--set", "ssl.keystore.location="+store, "--set", "sasl.enabled.mechanisms=SCRAM-SHA-256")
			p.Address = plain
			_, err := kadm.NewClient(newClient(t, plain)).AlterUserSCRAMs(t.Context(), nil,
				[]kadm.UpsertSCRAM{{User: "app", Mechanism: kadm.ScramSha256, Iterations: iterations, Salt: user.salt, SaltedPassword: user.saltedPassword}})
			must(t, err)
			for range 100 {
				silent, err := dial(secure)
				must(t, err)
				t.Cleanup(func() { silent.Close() })
			}
			clients := 10_000
			if limitMiB == containerMiB {
				clients = 4000 // the kernel's backlog holds those that wait
			}
			storm(t, p, limitMiB, clients, func() error {
				conn, err := dial(secure)
				if err != nil {
					return err
				}
				if limitMiB == containerMiB {
					defer conn.Close()
				} else {
					t.Cleanup(func() { conn.Close() })
				}
				return user.logIn(tls.Client(conn, clientTLS))
			})
		})
	}
}
