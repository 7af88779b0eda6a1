// Package kerberostest is a Kerberos realm for tests: keytabs, forged tickets and a KDC on loopback.
// It is built on gokrb5 alone, so that it shares no code with the package that it tests. A Realm is
// safe for concurrent use.
package kerberostest

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/iana/nametype"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/types"

	"sluice/internal/java"
)

// Name is the name of the realm.
const Name = "EXAMPLE.TEST"

// A Realm has a key for each principal that has been added.
type Realm struct {
	t   testing.TB
	dir string

	mu       sync.Mutex
	keys     map[string]Key // the latest, by principal without the realm
	requests int            // that the KDC has received
}

// A Key is one version of a principal's key.
type Key struct {
	types.EncryptionKey
	Principal string // without the realm
	Version   int
}

// NewRealm returns a realm whose KDC is not running.
func NewRealm(t testing.TB) *Realm {
	r := &Realm{t: t, dir: t.TempDir(), keys: map[string]Key{}}
	r.Add("krbtgt/" + Name)
	return r
}

// RandomKey returns a key of an AES type or of RC4.
func RandomKey(encryptionType int32) types.EncryptionKey {
	value := make([]byte, 16)
	if encryptionType == etypeID.AES256_CTS_HMAC_SHA1_96 || encryptionType == etypeID.AES256_CTS_HMAC_SHA384_192 {
		value = make([]byte, 32)
	}
	_, _ = rand.Read(value) // never fails
	return types.EncryptionKey{KeyType: encryptionType, KeyValue: value}
}

// Add gives a principal its first or next key, of the type aes256-cts-hmac-sha1-96.
func (r *Realm) Add(principal string) Key {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.keys[principal] = Key{RandomKey(etypeID.AES256_CTS_HMAC_SHA1_96), principal, r.keys[principal].Version + 1}
	return r.keys[principal]
}

func nameOf(principal string) types.PrincipalName {
	return types.NewPrincipalName(nametype.KRB_NT_PRINCIPAL, principal)
}

// Keytab writes or replaces a keytab, and returns its path.
func (r *Realm) Keytab(name string, keys ...Key) string {
	r.t.Helper()
	file := keytab.New()
	for i, k := range keys {
		// An entry can be made only from a password. RC4 is the quickest to derive and then replace.
		r.check(file.AddEntry(k.Principal, Name, "unused", time.Unix(1, 0), uint8(k.Version), etypeID.RC4_HMAC))
		file.Entries[i].Key = k.EncryptionKey
	}
	content, err := file.Marshal()
	r.check(err)
	return r.write(name, content)
}

// Config writes a krb5.conf that turns DNS look-ups off, and returns the variable that names it.
func (r *Realm) Config(kdcs ...string) string {
	r.t.Helper()
	const text = `[libdefaults]
default_realm = %s
dns_lookup_kdc = false
dns_lookup_realm = false
dns_canonicalize_hostname = false
[realms]
%[1]s = {
  kdc = %s
}
`
	return "KRB5_CONFIG=" + r.write("krb5.conf", fmt.Appendf(nil, text, Name, strings.Join(kdcs, "\n  kdc = ")))
}

// JAAS returns the login module for a keytab.
func JAAS(principal, keytab string) string {
	return fmt.Sprintf(`%s required useKeyTab=true storeKey=true keyTab=%q principal="%s@%s";`, java.KerberosModule, keytab, principal, Name)
}

func (r *Realm) write(name string, content []byte) string {
	r.t.Helper()
	path := filepath.Join(r.dir, name)
	r.check(os.WriteFile(path, content, 0o600))
	return path
}

func (r *Realm) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}
