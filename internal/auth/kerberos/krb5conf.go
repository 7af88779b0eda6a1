package kerberos

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"sluice/internal/java"
)

// Sluice takes the settings of krb5.conf that it uses and skips the rest. The parser of gokrb5 is not
// used, because it ignores includes, and rejects or panics on valid files. A Config is immutable.

const (
	systemFile       = "/etc/krb5.conf"
	kdcPort          = "88"
	defaultClockSkew = 5 * time.Minute
	maxClockSkew     = time.Hour // a replay cache holds the logins of twice this time
)

// Config is the Kerberos configuration of a process.
type Config struct {
	DefaultRealm             string // may be empty
	ClockSkew                time.Duration
	EncryptionTypes          []int32 // the permitted AES types, most preferred first; never empty
	LoginTypes, SessionTypes []int32 // those of them to request from the KDC at a login, and for a service
	TicketCache              string  // the default cache, as TYPE:NAME or a path

	// What may be asked of DNS:
	LookUpKDCs, LookUpHosts, LookUpAddresses bool

	profile *profile
	javaKDC string // java.security.krb5.kdc, which serves the default realm
}

// LoadConfig reads the file in java.security.krb5.conf of KAFKA_OPTS, or else those in KRB5_CONFIG, or else
// /etc/krb5.conf, which alone may be missing. environ is as from os.Environ.
func LoadConfig(environ []string) (*Config, error) {
	paths := filepath.SplitList(variable(environ, "KRB5_CONFIG"))
	if path := java.Property(environ, "java.security.krb5.conf"); path != "" {
		paths = []string{path}
	}
	if _, err := os.Stat(systemFile); len(paths) == 0 && !errors.Is(err, fs.ErrNotExist) {
		paths = []string{systemFile}
	}
	p := new(profile)
	for _, path := range paths {
		if err := p.readFile(path); err != nil {
			return nil, fmt.Errorf("cannot read the Kerberos configuration: %w", err)
		}
	}
	c, err := build(p, environ)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", strings.Join(paths, ", "), err)
	}
	return c, nil
}

func variable(environ []string, name string) string {
	for _, entry := range slices.Backward(environ) {
		if value, ok := strings.CutPrefix(entry, name+"="); ok {
			return value
		}
	}
	return ""
}

func build(p *profile, environ []string) (*Config, error) {
	enabled := func(name string) bool {
		return !slices.Contains([]string{"false", "no", "n", "off", "nil", "0"}, strings.ToLower(p.libdefault(name)))
	}
	cache := cmp.Or(p.libdefault("default_ccache_name"), "/tmp/krb5cc_%{uid}")
	expand := strings.NewReplacer("%{uid}", strconv.Itoa(os.Getuid()), "%{euid}", strconv.Itoa(os.Geteuid()), "%{TEMP}", os.TempDir())
	c := &Config{
		DefaultRealm:    cmp.Or(java.Property(environ, "java.security.krb5.realm"), p.libdefault("default_realm")),
		EncryptionTypes: permittedTypes(cmp.Or(p.libdefault("permitted_enctypes"), "DEFAULT")),
		TicketCache:     cmp.Or(variable(environ, "KRB5CCNAME"), expand.Replace(cache)),
		LookUpKDCs:      enabled("dns_lookup_kdc"),
		LookUpHosts:     enabled("dns_canonicalize_hostname"),
		LookUpAddresses: enabled("dns_canonicalize_hostname") && enabled("rdns"),
		profile:         p,
		javaKDC:         java.Property(environ, "java.security.krb5.kdc"),
	}
	if len(c.EncryptionTypes) == 0 {
		return nil, errors.New("permitted_enctypes has no AES type, and Sluice supports no other")
	}
	c.LoginTypes = c.narrow(p.libdefault("default_tkt_enctypes"))
	c.SessionTypes = c.narrow(p.libdefault("default_tgs_enctypes"))
	var err error
	c.ClockSkew, err = parseClockSkew(p.libdefault("clockskew"))
	return c, err
}

func parseClockSkew(text string) (time.Duration, error) {
	if text == "" {
		return defaultClockSkew, nil
	}
	withUnit := text
	if _, err := strconv.Atoi(text); err == nil {
		withUnit += "s"
	}
	skew, err := time.ParseDuration(withUnit)
	if err != nil || skew <= 0 || skew > maxClockSkew {
		return 0, fmt.Errorf("clockskew = %.32q: want seconds, from 1 to %.0f", text, maxClockSkew.Seconds())
	}
	return skew, nil
}

// aesTypes has the numbers of RFC 3962 and RFC 8009, by the names of types and of their families.
var aesTypes = map[string][]int32{
	"default": {18, 17, 20, 19}, "aes": {18, 17, 20, 19}, "aes-sha1": {18, 17}, "aes-sha2": {20, 19},
	"aes128-cts-hmac-sha1-96": {17}, "aes128-cts": {17}, "aes128-sha1": {17},
	"aes256-cts-hmac-sha1-96": {18}, "aes256-cts": {18}, "aes256-sha1": {18},
	"aes128-cts-hmac-sha256-128": {19}, "aes128-sha2": {19},
	"aes256-cts-hmac-sha384-192": {20}, "aes256-sha2": {20},
}

// permittedTypes evaluates a list of names, of which those with a minus sign remove types.
func permittedTypes(list string) (permitted []int32) {
	for name := range strings.FieldsSeq(strings.ReplaceAll(strings.ToLower(list), ",", " ")) {
		for _, t := range aesTypes[strings.TrimLeft(name, "+-")] {
			if name[0] == '-' {
				permitted = slices.DeleteFunc(permitted, func(other int32) bool { return other == t })
			} else if !slices.Contains(permitted, t) {
				permitted = append(permitted, t)
			}
		}
	}
	return permitted
}

// narrow returns the permitted types that a list names, or all of them if it names none.
func (c *Config) narrow(list string) []int32 {
	named := slices.DeleteFunc(permittedTypes(list), func(t int32) bool { return !slices.Contains(c.EncryptionTypes, t) })
	if len(named) == 0 {
		return c.EncryptionTypes
	}
	return named
}

// KDCs returns the HOST:PORT of each KDC that is listed for a realm, except HTTPS proxies.
func (c *Config) KDCs(realm string) (addresses []string) {
	listed := strings.Join(c.profile.values("realms", realm, "kdc"), " ")
	if c.javaKDC != "" && realm == c.DefaultRealm {
		listed = c.javaKDC
	}
	for address := range strings.FieldsSeq(listed) {
		address = strings.TrimPrefix(strings.TrimPrefix(address, "tcp/"), "udp/")
		if strings.Contains(address, "://") {
			continue
		}
		if _, _, err := net.SplitHostPort(address); err != nil {
			address = net.JoinHostPort(strings.Trim(address, "[]"), kdcPort)
		}
		addresses = append(addresses, address)
	}
	return addresses
}

// RealmOf returns the realm of a host by [domain_realm], or else the default realm.
func (c *Config) RealmOf(host string) string {
	// The names to try for a.b.c are a.b.c, .b.c, b.c, .c and c.
	for name := host; name != ""; {
		if realms := c.profile.values("domain_realm", "", name); len(realms) > 0 {
			return realms[0]
		}
		dot := strings.IndexByte(name, '.')
		if dot < 0 {
			break
		}
		name = name[max(dot, 1):]
	}
	return c.DefaultRealm
}
