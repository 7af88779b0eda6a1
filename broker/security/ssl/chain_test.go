package ssl

import (
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"strings"
	"testing"
	"time"
)

// signedBy returns another certificate for an authority's name and key, as PEM.
func (i *issued) signedBy(t *testing.T, by *issued, validFor time.Duration) string {
	t.Helper()
	template := *i.certificate
	template.NotAfter = time.Now().Add(validFor)
	der, err := x509.CreateCertificate(rand.Reader, &template, by.certificate, i.key.Public(), by.key)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

func TestRenewal_WithAnExpiredIssuerInTheChain(t *testing.T) {
	root, legacy := issue(t, nil, "root", day), issue(t, nil, "legacy", day)
	upper, lower := issue(t, nil, "upper", day), issue(t, nil, "lower", day)
	valid, stale := upper.signedBy(t, root, day), upper.signedBy(t, root, -day)
	cross := root.signedBy(t, legacy, -day)
	store := func(by *issued, issuers string) []string {
		leaf := issue(t, by, "node", day)
		return keysOf("keystore.type=PEM", "keystore.key="+leaf.keyPEM, "keystore.certificate.chain="+leaf.pem+issuers)
	}
	trust := keysOf("truststore.type=PEM", "truststore.certificates="+root.pem)
	const refused, taken = "intermediate certificate of CN=upper", "<nil>"
	for name, test := range map[string]struct {
		current, next []string
		want          string
	}{
		"a stale intermediate":          {store(upper, valid), store(upper, stale), refused},
		"a leftover intermediate":       {store(upper, valid), store(lower, lower.signedBy(t, root, day)+stale), taken},
		"a cross-signature that ended":  {store(upper, valid+root.signedBy(t, legacy, day)), store(upper, valid+cross), taken},
		"a first intermediate":          {store(root, ""), store(upper, stale), refused},
		"a stale and a valid copy":      {store(upper, valid), store(upper, stale+valid), taken},
		"a cross-signed root":           {store(upper, valid+root.pem), store(upper, valid+cross), taken},
		"the same cross-signed root":    {store(upper, valid+cross), store(upper, valid+cross), taken},
		"a cross-signed direct issuer":  {store(root, ""), store(root, cross), taken},
		"a cross-signed trusted issuer": {store(upper, valid), append(store(root, cross), trust...), taken},
		"an old copy of the root":       {store(root, root.pem), store(root, root.signedBy(t, root, -day)), taken},
		"after a broken chain":          {store(lower, lower.signedBy(t, root, -day)), store(upper, stale), taken},
		"after an expired leaf":         {issue(t, root, "node", -day).trusting(root), store(upper, stale), taken},
	} {
		err := newSource(t, true, test.current).Check(settings(t, keys(test.next...)))
		if !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%s: got %v, want %s", name, err, test.want)
		}

		// The rule protects a listener's clients, and a node that does not serve the listener has none.
		const served = false
		if err := newSource(t, served, test.current).Check(settings(t, keys(test.next...))); err != nil {
			t.Errorf("%s, on a node that does not serve the listener: %v", name, err)
		}
	}
}
