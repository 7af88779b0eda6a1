package ssl

import (
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/youmark/pkcs8"
)

// pemEntry matches a PEM block. Like Kafka, and unlike encoding/pem, it accepts one on a single
// line.
var pemEntry = regexp.MustCompile(`-+BEGIN\s+([^-]+?)\s*-+\s+(?:[^\r\n:]*:[^\r\n]*[\r\n]+)*([a-zA-Z0-9/+=\s]*)-+END\s`)

// pemBlocks decodes the blocks whose type ends with kind.
func pemBlocks(text, kind string) (blocks [][]byte, kinds []string, err error) {
	for _, m := range pemEntry.FindAllStringSubmatch(text, -1) {
		if !strings.HasSuffix(m[1], kind) {
			continue
		}
		block, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(m[2]), ""))
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", m[1], err)
		}
		blocks, kinds = append(blocks, block), append(kinds, m[1])
	}
	return blocks, kinds, nil
}

func certificateBlocks(text string) ([][]byte, error) {
	blocks, _, err := pemBlocks(text, "CERTIFICATE")
	if err == nil && blocks == nil {
		return nil, errors.New("found no BEGIN CERTIFICATE")
	}
	return blocks, err
}

func certificatesOf(text string) ([]*x509.Certificate, error) {
	blocks, err := certificateBlocks(text)
	if err != nil {
		return nil, err
	}
	var found []*x509.Certificate
	for _, block := range blocks {
		c, err := x509.ParseCertificate(block)
		if err != nil {
			return nil, err
		}
		found = append(found, c)
	}
	return found, nil
}

// keyPair parses a private key and its chain, which may be in the same text.
func keyPair(key, chain, password string) (tls.Certificate, error) {
	blocks, kinds, err := pemBlocks(key, "PRIVATE KEY")
	if err != nil {
		return tls.Certificate{}, err
	}
	if len(blocks) != 1 {
		return tls.Certificate{}, fmt.Errorf("found %d private keys, want one", len(blocks))
	}
	if strings.Contains(key, "Proc-Type: 4,ENCRYPTED") {
		return tls.Certificate{}, errOldEncryption
	}
	private, err := privateKey(blocks[0], kinds[0], password)
	if err != nil {
		return tls.Certificate{}, err
	}
	certificates, err := certificatesOf(chain)
	if err != nil {
		return tls.Certificate{}, err
	}
	return pair(private, certificates)
}

var errOldEncryption = errors.New("the private key is not encrypted with PBES2, but with an older scheme such as PBE-SHA1-3DES; " +
	"convert it with `openssl pkcs8 -topk8 -v2 aes-256-cbc -in OLD.pem -out NEW.pem`")

var oidPBES2 = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 5, 13}

// usesPBES2 reports false only for a well-formed EncryptedPrivateKeyInfo (RFC 5958) of another scheme.
func usesPBES2(block []byte) bool {
	var info struct {
		Algorithm pkix.AlgorithmIdentifier
		Data      []byte
	}
	_, err := asn1.Unmarshal(block, &info)
	return err != nil || info.Algorithm.Algorithm.Equal(oidPBES2)
}

func privateKey(block []byte, kind, password string) (any, error) {
	switch kind {
	case "RSA PRIVATE KEY":
		return x509.ParsePKCS1PrivateKey(block)
	case "EC PRIVATE KEY":
		return x509.ParseECPrivateKey(block)
	case "ENCRYPTED PRIVATE KEY":
		if password == "" {
			return nil, errors.New("the private key is encrypted, and ssl.key.password is not set")
		}
		if !usesPBES2(block) {
			return nil, errOldEncryption
		}
		key, err := pkcs8.ParsePKCS8PrivateKey(block, []byte(password))
		if err != nil {
			return nil, fmt.Errorf("ssl.key.password does not decrypt the private key: %w", err)
		}
		return key, nil
	}
	return x509.ParsePKCS8PrivateKey(block)
}

// pair combines a private key with its chain, leaf first.
func pair(key any, chain []*x509.Certificate) (tls.Certificate, error) {
	signer, ok := key.(crypto.Signer)
	if !ok {
		return tls.Certificate{}, fmt.Errorf("a private key of type %T cannot be used", key)
	}
	if len(chain) == 0 {
		return tls.Certificate{}, errors.New("the private key has no certificate")
	}
	if !certifies(chain[0], key) {
		return tls.Certificate{}, errors.New("the first certificate does not match the private key")
	}
	one := tls.Certificate{PrivateKey: signer, Leaf: chain[0]}
	for _, c := range chain {
		one.Certificate = append(one.Certificate, c.Raw)
	}
	return one, nil
}

// certifies reports whether c is a certificate of the private key.
func certifies(c *x509.Certificate, key any) bool {
	signer, ok := key.(crypto.Signer)
	if !ok {
		return false
	}
	public, ok := signer.Public().(interface{ Equal(crypto.PublicKey) bool })
	return ok && public.Equal(c.PublicKey)
}
