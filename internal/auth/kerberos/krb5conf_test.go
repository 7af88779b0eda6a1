package kerberos

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const sample = `# A comment
includedir conf.d/

[libdefaults]
  default_realm = A.TEST   # ours
  default_realm = IGNORED.TEST
  dns_canonicalize_hostname = fallback
  dns_lookup_kdc = No
  rdns=false
  default_tkt_enctypes = aes-sha1 rc4
  default_tgs_enctypes = rc4
  clockskew = 120
  default_ccache_name = "FILE:/run/cache"
  v4_name_convert = {
    host = {
      rcmd = host
    }
  }
[realms]
  A.TEST = {
    kdc = one.a.test
    kdc = tcp/two.a.test:750
    kdc = [::1]
    kdc = https://proxy.a.test/
    auth_to_local_names = {
      kdc = nobody
    }
  }*
  B.TEST =
  {
    kdc = b.test
  }
[domain_realm]
  .b.test = B.TEST
  Own.b.test = C.TEST
`

func write(t testing.TB, path, text string) string {
	t.Helper()
	os.MkdirAll(filepath.Dir(path), 0o700)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestLoad(t *testing.T) {
	dir := t.TempDir()
	write(t, dir+"/conf.d/crypto-policies", "[libdefaults]\npermitted_enctypes = aes256-sha2, DEFAULT -aes128-cts rc4 camellia")
	write(t, dir+"/conf.d/backup.conf~", "[libdefaults]\ndefault_realm = BACKUP.TEST")
	for name, text := range map[string]string{"plain": sample, "Windows": "\ufeff" + strings.ReplaceAll(sample, "\n", "\r\n")} {
		c, err := LoadConfig([]string{"KRB5_CONFIG=" + write(t, dir+"/krb5.conf", text)})
		if err != nil {
			t.Fatal(err)
		}
		got := fmt.Sprintln(c.DefaultRealm, c.ClockSkew, c.EncryptionTypes, c.LoginTypes, c.SessionTypes, c.TicketCache, c.LookUpKDCs, c.LookUpHosts, c.LookUpAddresses,
			c.KDCs("A.TEST"), c.KDCs("B.TEST"), c.RealmOf("x.y.b.test"), c.RealmOf("own.b.test"), c.RealmOf("b.test"))
		const want = "A.TEST 2m0s [20 18 19] [18] [20 18 19] FILE:/run/cache false true false " +
			"[one.a.test:88 two.a.test:750 [::1]:88] [b.test:88] B.TEST C.TEST A.TEST\n"
		if got != want {
			t.Errorf("%s:\ngot  %swant %s", name, got, want)
		}
	}
}

func TestLoad_JavaPropertiesComeFirst(t *testing.T) {
	path := write(t, t.TempDir()+"/krb5.conf", "[libdefaults]\nclockskew = 1m\ndefault_realm = A.TEST")
	c, err := LoadConfig([]string{"KRB5_CONFIG=missing", "KRB5CCNAME=cache",
		"KAFKA_OPTS=-Djava.security.krb5.realm=J.TEST -Djava.security.krb5.kdc=j.test -Djava.security.krb5.conf=" + path})
	if err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprintln(c.ClockSkew, c.KDCs(c.DefaultRealm), c.DefaultRealm, c.TicketCache); got != "1m0s [j.test:88] J.TEST cache\n" {
		t.Error(got)
	}
}

func TestLoad_Rejects(t *testing.T) {
	for text, want := range map[string]string{
		"default_realm = A":                          "line 1: a setting needs a section",
		"[libdefaults]\ndefault_realm A":             "line 2: want NAME = VALUE",
		"[realms]\nA = { kdc = a }":                  "line 2: an opening brace must end its line",
		"[realms]\nA = {\nkdc = a":                   `the braces of "A" are not closed`,
		"[realms]\n}":                                "line 2",
		"[realms]\n" + strings.Repeat("A = {\n", 17): "nested more than 16 deep",
		"include krb5.conf":                          "more than 256 files",
		"include missing":                            "line 1: open",
		"[libdefaults]\nclockskew = 0":               "want seconds",
		"[libdefaults]\nclockskew = 99999999999":     "want seconds",
		"[libdefaults]\npermitted_enctypes = rc4":    "no AES type",
	} {
		_, err := LoadConfig([]string{"KRB5_CONFIG=" + write(t, t.TempDir()+"/krb5.conf", text)})
		if err == nil || !strings.Contains(err.Error(), want) || len(err.Error()) > 500 {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func FuzzConfig(f *testing.F) {
	f.Add(strings.Replace(sample, "includedir", "#", 1), "x.b.test")
	f.Fuzz(func(t *testing.T, text, name string) {
		p := new(profile)
		if p.parse("krb5.conf", strings.ReplaceAll(text, "include", "x")) != nil { // the input must name no file
			return
		}
		if c, err := build(p, nil); err == nil && (c.ClockSkew <= 0 || len(c.EncryptionTypes) == 0) {
			t.Errorf("%+v", c)
		} else if err == nil {
			c.KDCs(c.RealmOf(name))
		}
	})
}
