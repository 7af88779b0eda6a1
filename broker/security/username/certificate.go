package username

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"sluice/internal/java"
)

var certificateRuleSyntax = regexp.MustCompile(`^(?:DEFAULT|RULE:((?:\\.|[^\\/])*)/((?:\\.|[^\\/])*)/([LU]?))\s*(?:,|$)`)

// CertificateRules are tried in order; the first that matches a subject decides.
type CertificateRules []certificateRule

type certificateRule struct {
	pattern     *java.Pattern    // nil for DEFAULT
	replacement java.Replacement // as in Kafka, a reference to a missing group stays as text
	letterCase  string           // "L", "U" or ""
}

// ParseCertificateRules parses a list of DEFAULT and RULE:pattern/replacement/[LU].
func ParseCertificateRules(text string) (CertificateRules, error) {
	var rules CertificateRules
	for {
		if text = strings.TrimLeft(text, ", \t\r\n"); text == "" {
			return rules, nil
		}
		m := certificateRuleSyntax.FindStringSubmatch(text)
		if m == nil {
			return nil, fmt.Errorf("rule %d: want DEFAULT or RULE:pattern/replacement/[LU], found %.64q", len(rules)+1, text)
		}
		r := certificateRule{letterCase: m[3]}
		if strings.HasPrefix(text, "RULE:") {
			if err := r.compile(m[1], m[2]); err != nil {
				return nil, fmt.Errorf("rule %d: %w", len(rules)+1, err)
			}
		}
		rules, text = append(rules, r), text[len(m[0]):]
	}
}

func (r *certificateRule) compile(pattern, replacement string) (err error) {
	r.pattern, err = java.CompilePattern(pattern)
	if err != nil {
		return err
	}
	r.replacement, err = r.pattern.Replacement(replacement)
	return err
}

// Map returns the non-empty user name of a subject.
func (rules CertificateRules) Map(subject string) (string, error) {
	if subject == "" {
		return "", errors.New("the client certificate has an empty subject")
	}
	for i, r := range rules {
		if r.pattern == nil {
			return subject, nil
		}
		if !r.pattern.Matches(subject) {
			continue
		}
		if name := java.ChangeCase(r.replacement.All(subject), r.letterCase); name != "" {
			return name, nil
		}
		return "", fmt.Errorf("rule %d of ssl.principal.mapping.rules yields an empty name", i+1)
	}
	return "", errors.New("no rule of ssl.principal.mapping.rules matches the certificate's subject")
}
