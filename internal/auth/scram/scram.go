// Package scram implements the key derivation and proof check of SCRAM (RFC 5802, RFC 7677). It has
// no state. As in Kafka, passwords are UTF-8 without SASLprep.
package scram

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/subtle"
	"hash"
)

// Mechanism is a SCRAM variant, numbered as in Kafka's requests and metadata records.
type Mechanism int8

// The supported mechanisms.
const (
	SHA256 Mechanism = 1
	SHA512 Mechanism = 2
)

// Kafka's bounds on the iteration count.
const (
	MinIterations = 4096
	MaxIterations = 16384
)

// Named returns the mechanism with the given SASL name. For other names, the result is not Valid.
func Named(name string) Mechanism {
	switch name {
	case "SCRAM-SHA-256":
		return SHA256
	case "SCRAM-SHA-512":
		return SHA512
	}
	return 0
}

// Valid reports whether m is supported. The other methods require it.
func (m Mechanism) Valid() bool { return m == SHA256 || m == SHA512 }

func (m Mechanism) newHash() hash.Hash {
	if m == SHA512 {
		return sha512.New()
	}
	return sha256.New()
}

func (m Mechanism) digest(b []byte) []byte {
	h := m.newHash()
	h.Write(b)
	return h.Sum(nil)
}

// Sign returns the HMAC of message.
func (m Mechanism) Sign(key []byte, message string) []byte {
	h := hmac.New(m.newHash, key)
	h.Write([]byte(message))
	return h.Sum(nil)
}

// SaltPassword derives the salted password.
func (m Mechanism) SaltPassword(password string, salt []byte, iterations int) ([]byte, error) {
	return pbkdf2.Key(m.newHash, password, salt, iterations, m.newHash().Size())
}

// Keys derives the keys that a server stores.
func (m Mechanism) Keys(saltedPassword []byte) (storedKey, serverKey []byte) {
	return m.digest(m.Sign(saltedPassword, "Client Key")), m.Sign(saltedPassword, "Server Key")
}

// Verify checks a client's proof in constant time.
func (m Mechanism) Verify(storedKey []byte, authMessage string, proof []byte) bool {
	clientKey := m.Sign(storedKey, authMessage)
	if len(proof) != len(clientKey) {
		return false
	}
	subtle.XORBytes(clientKey, clientKey, proof)
	return hmac.Equal(m.digest(clientKey), storedKey)
}
