package kerberos

import (
	"crypto/aes"
	"crypto/rand"
	"errors"
	"fmt"

	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/crypto/etype"
	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/types"
)

type key = types.EncryptionKey

// keyBytes returns the key length of a supported encryption type, and 0 for any other.
func keyBytes(encryptionType int32) int {
	switch encryptionType {
	case etypeID.AES128_CTS_HMAC_SHA1_96, etypeID.AES128_CTS_HMAC_SHA256_128:
		return 16
	case etypeID.AES256_CTS_HMAC_SHA1_96, etypeID.AES256_CTS_HMAC_SHA384_192:
		return 32
	}
	return 0
}

func errEncryptionType(encryptionType int32) error {
	if encryptionType == etypeID.RC4_HMAC {
		return errors.New("RC4 is refused: give the principals AES keys")
	}
	return fmt.Errorf("encryption type %d is refused: use an AES type that permitted_enctypes allows", encryptionType)
}

// cipherOf returns the algorithms of a key, or an error unless it is a well-formed AES key.
func cipherOf(k key) (etype.EType, error) {
	switch want := keyBytes(k.KeyType); {
	case want == 0:
		return nil, errEncryptionType(k.KeyType)
	case len(k.KeyValue) != want:
		return nil, fmt.Errorf("%w: a key has %d bytes instead of %d", errMalformed, len(k.KeyValue), want)
	}
	return crypto.GetEtype(k.KeyType)
}

func checksumBytes(cipher etype.EType) int { return cipher.GetHMACBitLength() / 8 }

func randomKey(encryptionType int32) key {
	k := key{KeyType: encryptionType, KeyValue: make([]byte, keyBytes(encryptionType))}
	_, _ = rand.Read(k.KeyValue) // never fails
	return k
}

var errWrongKey = errors.New("it was encrypted with another key")

// decrypt verifies and decodes an encrypted part of a message.
func decrypt(data types.EncryptedData, k key, usage uint32, into interface{ Unmarshal([]byte) error }) error {
	cipher, err := cipherOf(k)
	if err != nil {
		return err
	}
	if len(data.Cipher) <= aes.BlockSize+checksumBytes(cipher) { // the first block is a confounder
		return fmt.Errorf("%w: a ciphertext is too short", errMalformed)
	}
	plaintext, err := cipher.DecryptMessage(k.KeyValue, data.Cipher, usage)
	if err != nil {
		return errWrongKey
	}
	if into.Unmarshal(plaintext) != nil { // the library's error may quote the plaintext
		return errMalformed
	}
	return nil
}

func encrypt(plaintext []byte, k key, usage uint32) (types.EncryptedData, error) {
	if _, err := cipherOf(k); err != nil {
		return types.EncryptedData{}, err
	}
	return crypto.GetEncryptedData(plaintext, k, usage, 0)
}
