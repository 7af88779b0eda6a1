package kerberos

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/types"
)

// maxFileBytes limits a keytab or a ticket cache.
const maxFileBytes = 4 << 20

// A Keytab is the keys of one principal in a keytab file. It reads the file at each use, so keys
// rotate without a restart. While the file is unreadable, the previous keys apply.
type Keytab struct {
	name      string // for errors
	content   func() ([]byte, error)
	principal Principal
	warn      func(error) // called when the file becomes unreadable

	mu      sync.Mutex
	keys    keyring // of the latest successful read
	failing bool    // the latest read failed
}

// A keyring is the AES keys of a principal, newest first.
type keyring []versionedKey

type versionedKey struct {
	key
	version uint32
}

// OpenKeytab fails unless the file has an AES key of the principal. warn may be nil.
func OpenKeytab(path string, principal Principal, warn func(error)) (*Keytab, error) {
	path = strings.TrimPrefix(path, "FILE:")
	return openKeytab(path, func() ([]byte, error) { return readFile(path) }, principal, warn)
}

// ReadKeytab returns the contents of a keytab file, for Login.Keys.
func ReadKeytab(path string) ([]byte, error) { return readFile(strings.TrimPrefix(path, "FILE:")) }

func openKeytab(name string, content func() ([]byte, error), principal Principal, warn func(error)) (*Keytab, error) {
	k := &Keytab{name: name, content: content, principal: principal, warn: warn}
	var err error
	k.keys, err = k.read()
	if err != nil {
		return nil, err
	}
	if len(k.keys) == 0 {
		return nil, k.errNoKey()
	}
	return k, nil
}

func (k *Keytab) errNoKey() error {
	return fmt.Errorf("%s has no AES key of %s: `klist -ke` lists its keys", k.name, k.principal)
}

// current returns at least one key, or an error.
func (k *Keytab) current() (keyring, error) {
	keys, err := k.read()
	k.mu.Lock()
	defer k.mu.Unlock()
	if err == nil {
		k.keys = keys
	} else if !k.failing && k.warn != nil {
		k.warn(err)
	}
	k.failing = err != nil
	if len(k.keys) == 0 {
		return nil, k.errNoKey()
	}
	return k.keys, nil
}

func (k *Keytab) read() (keyring, error) {
	content, err := k.content()
	if err != nil {
		return nil, fmt.Errorf("cannot read the keytab: %w", err)
	}
	keys, err := parseKeytab(content, k.principal)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", k.name, err)
	}
	return keys, nil
}

func parseKeytab(content []byte, principal Principal) (keys keyring, err error) {
	defer recoverMalformed(&err)
	const headerOnly = "\x05\x02"
	var file keytab.Keytab
	if string(content) != headerOnly && file.Unmarshal(content) != nil { // the library's error quotes the keys
		return nil, errors.New("not a keytab, or damaged: copy it as a binary file, and decode any base64")
	}
	for _, entry := range file.Entries {
		owner := Principal{entry.Principal.Components, entry.Principal.Realm}
		if _, err := cipherOf(entry.Key); err == nil && owner.equal(principal) {
			keys = append(keys, versionedKey{entry.Key, entry.KVNO})
		}
	}
	slices.SortStableFunc(keys, func(a, b versionedKey) int { return cmp.Compare(b.version, a.version) })
	return keys, nil
}

func readFile(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	content, err := io.ReadAll(io.LimitReader(file, maxFileBytes+1))
	if len(content) > maxFileBytes {
		return nil, fmt.Errorf("%s is larger than %d bytes", path, maxFileBytes)
	}
	return content, err
}

// newest returns the latest key of an encryption type.
func (r keyring) newest(encryptionType int32) (k key, found bool) {
	i := slices.IndexFunc(r, func(k versionedKey) bool { return k.KeyType == encryptionType })
	if i < 0 {
		return key{}, false
	}
	return r[i].key, true
}

// keyFor returns the key that data names. Like Java, it falls back to the newest of that type,
// because keytabs made for Active Directory often have a wrong version number.
func (r keyring) keyFor(data types.EncryptedData) (key, error) {
	for _, k := range r {
		if k.KeyType == data.EType && k.version == uint32(data.KVNO) {
			return k.key, nil
		}
	}
	if k, found := r.newest(data.EType); found {
		return k, nil
	}
	return key{}, fmt.Errorf("the keytab has no key of encryption type %d", data.EType)
}
