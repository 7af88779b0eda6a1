package username

import (
	"crypto/x509"
	_ "embed"
	"encoding/hex"
	"strings"
	"testing"
)

//go:embed testdata/certificate/kafka.tsv
var certificateFromKafka string

func name(rules string, der []byte) (string, error) {
	parsed, err := ParseCertificateRules(rules)
	if err != nil {
		return "", err
	}
	subject, err := Subject(&x509.Certificate{RawSubject: der})
	if err != nil {
		return "", err
	}
	if user, err := parsed.Map(subject); err == nil {
		return user, nil
	}
	return "-", nil
}

func eachCertificateCase(f func(rules string, der []byte, want string)) {
	for line := range strings.SplitSeq(strings.TrimSpace(certificateFromKafka), "\n") {
		fields := strings.Split(line, "\t")
		der, _ := hex.DecodeString(fields[1])
		f(fields[0], der, fields[2])
	}
}

func TestCertificate_SameAsKafka(t *testing.T) {
	eachCertificateCase(func(rules string, der []byte, want string) {
		if got, err := name(rules, der); got != want {
			t.Errorf("%s on %q: got %q, %v; want %q", rules, der, got, err, want)
		}
	})
}

func TestParseCertificateRules_Rejects(t *testing.T) {
	for _, rules := range []string{
		"default", "RULE:a/b", "RULE:a/b/X", "DEFAULT DEFAULT", "RULE:(/b/", "RULE:a)(b/c/", "RULE:(?!admin).*/x/", `RULE:(a)\1/x/`,
		"RULE:[a-z&&[^b]]/x/", "RULE:[a[b]]/x/", "RULE:a/$/", "RULE:a/${x}/",
	} {
		if _, err := ParseCertificateRules(rules); err == nil {
			t.Errorf("accepted %s", rules)
		}
	}
}

func FuzzCertificateRules(f *testing.F) {
	eachCertificateCase(func(rules string, der []byte, _ string) { f.Add(rules, der) })
	f.Fuzz(func(t *testing.T, rules string, der []byte) {
		if got, err := name(rules, der); got == "" && err == nil {
			t.Fatal("an empty user name")
		}
	})
}

// Java 17 reads these string types as UTF-8, which garbles them and can merge different names.
func TestSubject_DecodesLegacyStrings(t *testing.T) {
	for der, want := range map[string]string{
		"0\x0f1\r0\v\x06\x03U\x04\x03\x1e\x04\x00a\x00b": "CN=ab", // BMPString
		"0\f1\n0\b\x06\x03U\x04\x03\x14\x01\xeb":         "CN=ë",  // T61String
	} {
		if got, err := name("DEFAULT", []byte(der)); got != want {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
}
