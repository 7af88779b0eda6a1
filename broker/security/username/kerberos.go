// Package username maps an authenticated identity to a user name: the subject of a client certificate
// by ssl.principal.mapping.rules (KIP-371), and a Kerberos principal by
// sasl.kerberos.principal.to.local.rules, which are Kafka's form of auth_to_local. Rules are immutable.
package username

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"sluice/internal/java"
)

// KerberosKey is the config that holds the rules.
const KerberosKey = "sasl.kerberos.principal.to.local.rules"

var (
	kerberosRuleSyntax = lazyPattern(`^RULE:\[(?<count>\d+):(?<format>[^\]]*)\](?<filtered>\((?<filter>[^)]*)\))?` +
		`(?<replaces>s/(?<from>[^/]*)/(?<to>[^/]*)/(?<all>g)?)?/?(?<case>[LU])?$`)
	parameter = lazyPattern(`\$\d*`)
)

// KerberosRules are tried in order; the first that applies to a principal decides.
type KerberosRules []kerberosRule

type kerberosRule struct {
	isDefault  bool
	components int                 // of the principals that it applies to
	format     string              // $0 is the realm, $1 and $2 are the components
	filter     *java.Pattern       // must match the formatted name; may be nil
	replace    func(string) string // may be nil
	letterCase string              // "L", "U" or ""
}

// ParseKerberosRules parses a list of DEFAULT and RULE:[n:format](filter)s/pattern/replacement/g/L.
func ParseKerberosRules(texts []string) (KerberosRules, error) {
	var rules KerberosRules
	for i, text := range texts {
		r, err := parseRule(text)
		if err != nil {
			return nil, fmt.Errorf("rule %d: %w", i+1, err)
		}
		rules = append(rules, r)
	}
	return rules, nil
}

func parseRule(text string) (r kerberosRule, err error) {
	if text == "DEFAULT" {
		return kerberosRule{isDefault: true}, nil
	}
	m := kerberosRuleSyntax().FindStringSubmatch(text)
	if m == nil {
		return r, fmt.Errorf("want DEFAULT or RULE:[n:format](filter)s/pattern/replacement/, without commas; found %.64q", text)
	}
	part := func(principalName string) string { return m[kerberosRuleSyntax().SubexpIndex(principalName)] }
	r = kerberosRule{format: part("format"), letterCase: part("case")}
	r.components, err = strconv.Atoi(part("count"))
	if err != nil {
		return r, err
	}
	for _, reference := range parameter().FindAllString(r.format, -1) {
		if n, err := strconv.Atoi(reference[1:]); err != nil || n > r.components {
			return r, fmt.Errorf("%s in the format: want $0 to $%d", reference, r.components)
		}
	}
	if part("filtered") != "" {
		r.filter, err = java.CompilePattern(part("filter"))
	}
	if err == nil && part("replaces") != "" {
		r.replace, err = parseSubstitution(part("from"), part("to"), part("all") != "")
	}
	return r, err
}

func parseSubstitution(from, to string, all bool) (func(string) string, error) {
	pattern, err := java.CompilePattern(from)
	if err != nil {
		return nil, err
	}
	switch replacement, err := pattern.Replacement(to); {
	case err != nil:
		return nil, err
	case replacement.MissingGroup:
		return nil, errors.New("the replacement refers to a group that the pattern does not have")
	case all:
		return replacement.All, nil
	default:
		return replacement.First, nil
	}
}

// Map returns the non-empty user name of a principal. DEFAULT applies only to defaultRealm.
func (rules KerberosRules) Map(components []string, realm, defaultRealm string) (string, error) {
	parameters := append([]string{realm}, components...)
	// A separator within a part would let one principal pass a filter that is meant for another.
	if len(components) == 0 || len(components) > 2 || slices.ContainsFunc(parameters, isNotSimple) {
		return "", errors.New("the principal is neither NAME@REALM nor NAME/INSTANCE@REALM")
	}
	for i, r := range rules {
		principalName, applies := r.apply(parameters, defaultRealm)
		if !applies {
			continue
		}
		if isNotSimple(principalName) {
			return "", fmt.Errorf("rule %d of %s yields %.256q: want a name without / and @", i+1, KerberosKey, principalName)
		}
		return principalName, nil
	}
	return "", fmt.Errorf("no rule of %s applies to the principal; default_realm of krb5.conf is %q", KerberosKey, defaultRealm)
}

func isNotSimple(principalName string) bool {
	return principalName == "" || strings.ContainsAny(principalName, "/@")
}

func (r kerberosRule) apply(parameters []string, defaultRealm string) (principalName string, applies bool) {
	if r.isDefault {
		return parameters[1], parameters[0] == defaultRealm
	}
	if len(parameters)-1 != r.components {
		return "", false
	}
	principalName = parameter().ReplaceAllStringFunc(r.format, func(reference string) string {
		n, _ := strconv.Atoi(reference[1:]) // checked by parseRule
		return parameters[n]
	})
	if r.filter != nil && !r.filter.Matches(principalName) {
		return "", false
	}
	if r.replace != nil {
		principalName = r.replace(principalName)
	}
	return java.ChangeCase(principalName, r.letterCase), true
}

// lazyPattern compiles a pattern at its first use, so that a process without Kerberos starts no later.
func lazyPattern(pattern string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
}
