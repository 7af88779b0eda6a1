package kerberos

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
)

// A Login names the credentials of a node or a command. Every field may be empty.
type Login struct {
	Principal   string // required with a keytab
	Keytab      string // a path; without one, the tickets come from a cache
	Keys        string // the contents of a keytab, instead of its path
	TicketCache string // overrides the default cache
	Service     string // the first component of the brokers' principals; "kafka" by default
}

// FromJAAS reads the options of Java's Krb5LoginModule. service is sasl.kerberos.service.name.
func FromJAAS(options map[string]string, service string) (Login, error) {
	enabled := func(name string) bool { return strings.EqualFold(options[name], "true") }
	l := Login{Principal: options["principal"], Service: cmp.Or(options["serviceName"], service)}
	switch {
	case service != "" && service != l.Service:
		return l, fmt.Errorf("the JAAS option serviceName is %s, but sasl.kerberos.service.name is %s", l.Service, service)
	case enabled("useKeyTab") && options["keyTab"] != "":
		l.Keytab = options["keyTab"]
	case enabled("useTicketCache"):
		l.TicketCache = options["ticketCache"]
	default:
		return l, errors.New("Krb5LoginModule needs useKeyTab=true with keyTab and principal, or useTicketCache=true")
	}
	return l, nil
}

// OpenKeytab opens the login's keytab. warn is as for the function OpenKeytab.
func (l Login) OpenKeytab(config *Config, warn func(error)) (*Keytab, error) {
	if l.Keytab+l.Keys == "" || l.Principal == "" {
		return nil, errors.New("Krb5LoginModule needs useKeyTab=true with keyTab and principal")
	}
	principal, err := ParsePrincipal(l.Principal, config.DefaultRealm)
	if err != nil {
		return nil, err
	}
	if l.Keys != "" {
		return openKeytab("the keytab", func() ([]byte, error) { return []byte(l.Keys), nil }, principal, warn)
	}
	return OpenKeytab(l.Keytab, principal, warn)
}
