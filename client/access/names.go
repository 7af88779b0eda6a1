package access

// Brokers and registries take every name literally. A DENY for "alice " or for "salaries, payments"
// therefore looks right in a list, and denies nothing. The commands, set-up files and the console all
// refuse such a name here, but only for a new entry: an existing one must remain easy to delete.

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"unicode"

	"sluice/internal/auth/acl"
)

// A NameKind is what a name is meant to match. Its value is the noun in an error.
type NameKind string

// The kinds of names.
const (
	TopicName    NameKind = "topic"
	ResourceName NameKind = "resource" // of an ACL, other than a topic
	UserName     NameKind = "user"
	ClientID     NameKind = "client ID"
	SubjectName  NameKind = "subject"
	GroupName    NameKind = "group"
	HeaderName   NameKind = "header" // of a queue's binding
	HeaderValue  NameKind = "header value"
)

// spacedRDN finds a space between the parts of a distinguished name. A certificate's principal has none.
var spacedRDN = regexp.MustCompile(`[^\\], +[\w.]+=`)

// CheckName fails for a name that cannot match what it seems to. It takes no wildcard.
func CheckName(kind NameKind, name string) error {
	invisible := func(r rune) bool { return r != ' ' && (unicode.IsSpace(r) || unicode.In(r, unicode.Cc, unicode.Cf)) }
	first, rest, isList := strings.Cut(name, ",")
	distinguished := kind != TopicName && strings.Contains(first, "=") && !strings.Contains(rest, "User:")
	var remedy string
	switch {
	case name == "" && kind != ClientID && kind != HeaderValue:
		return fmt.Errorf("the name of the %s is empty", kind)
	case strings.Trim(name, " ") != name:
		remedy = "remove the space at its start or end"
	case strings.ContainsFunc(name, invisible):
		remedy = "remove its invisible character"
	case kind == HeaderName && strings.Contains(name, ": "):
		remedy = "write NAME=VALUE"
	case kind == SubjectName, kind == HeaderName, kind == HeaderValue:
		return nil
	case isList && !distinguished, kind == TopicName && strings.ContainsAny(name, "; "), kind == UserName && !distinguished && strings.Contains(name, ";"):
		remedy = "it looks like a list, so give each name by itself"
	case distinguished && spacedRDN.MatchString(name):
		remedy = "remove the spaces after the commas"
	case strings.Contains(name, "*") && !distinguished: // a certificate can be for *.example.com
		remedy = "names have no patterns; an ACL can be prefixed or have * alone, and a quota can be the default"
	case kind == TopicName && !topicCharacters().MatchString(name):
		remedy = `a topic's name has only ASCII letters, digits, ".", "_" and "-", and at most 249 of them`
	case len(name) > 1 && strings.Contains(`"'`, name[:1]) && strings.HasSuffix(name, name[:1]):
		remedy = "remove the quotes"
	case kind == UserName && strings.HasPrefix(name, "User:"):
		remedy = "omit User: from the name"
	default:
		return nil
	}
	return fmt.Errorf("%q would not match the %s that it seems to: %s", name, kind, remedy)
}

// topicCharacters also matches each prefix of a topic's name.
var topicCharacters = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[a-zA-Z0-9._-]{1,249}$`) })

// Effective returns a new ACL in the spelling that brokers match, or an error if it could not match what it
// seems to.
func Effective(b acl.Binding) (acl.Binding, error) {
	principal, err := ParsePrincipal(b.Principal)
	if err != nil {
		return b, err
	}
	b.Principal = principal.String()
	b.Host, err = parseHost(b.Host)
	switch {
	case principal.Name == acl.Wildcard:
	case principal.Type == acl.GroupType:
		err = cmp.Or(CheckName(GroupName, principal.Name), err)
	default:
		err = cmp.Or(CheckName(UserName, principal.Name), err)
	}
	kind := ResourceName
	if b.Type == acl.Topic {
		kind = TopicName
	}
	if b.Name != acl.Wildcard || b.Pattern == acl.Prefixed {
		err = cmp.Or(CheckName(kind, b.Name), err)
	}
	return b, err
}

// Check is CheckName for the entity of a new quota. Brokers check an address themselves.
func (e Entity) Check() (err error) {
	if name := e["user"]; name != nil {
		err = CheckName(UserName, *name)
	}
	if name := e["client-id"]; name != nil {
		err = cmp.Or(err, CheckName(ClientID, *name))
	}
	return err
}
