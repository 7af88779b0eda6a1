package ssl

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"slices"
	"testing"
	"time"
)

func TestCertificates_LeavesOutRenewedAuthorities(t *testing.T) {
	authority := func(name string, year int) *x509.Certificate {
		return &x509.Certificate{Subject: pkix.Name{CommonName: name}, RawSubject: []byte(name), NotAfter: time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC)}
	}
	c := &Context{authorities: []*x509.Certificate{authority("ca", 2020), authority("ca", 2040), authority("other", 2021)}}
	got := c.Certificates()
	if len(got) != 2 || got[0].NotAfter.Year() != 2040 || got[1].Subject != "CN=other" || !got[1].Trusted || got[1].Needed {
		t.Errorf("got %+v", got)
	}
}

func TestCertificates_LeavesOutAnExpiredLeafOnlyBesideItsSuccessor(t *testing.T) {
	ca := issue(t, nil, "first", day)
	expired := issue(t, ca, "node", -day, x509.ExtKeyUsageServerAuth)
	for name, test := range map[string]struct {
		other      *issued
		wantLeaves int
	}{
		"a successor":     {other: issue(t, ca, "node", day, x509.ExtKeyUsageServerAuth), wantLeaves: 1},
		"another usage":   {other: issue(t, ca, "node", day, x509.ExtKeyUsageClientAuth), wantLeaves: 2},
		"another subject": {other: issue(t, ca, "public", day, x509.ExtKeyUsageServerAuth), wantLeaves: 2},
		"an expired one":  {other: issue(t, ca, "node", -day, x509.ExtKeyUsageServerAuth), wantLeaves: 2},
	} {
		listed := newSource(t, false, storeOf(t, ca, expired, test.other)).Certificates()
		leaves := slices.DeleteFunc(listed, func(one Certificate) bool { return one.Trusted })
		if len(leaves) != test.wantLeaves {
			t.Errorf("beside %s: got %+v", name, leaves)
		}
	}
}
