package username

import (
	_ "embed"
	"strings"
	"testing"
)

//go:embed testdata/kerberos/kafka.tsv
var kerberosFromKafka string

// principalName returns the user of a principal, or "-" for none.
func principalName(rules, principal string) (string, error) {
	parsed, err := ParseKerberosRules(strings.Split(rules, ","))
	if err != nil {
		return "", err
	}
	components, realm, _ := strings.Cut(principal, "@")
	if user, err := parsed.Map(strings.Split(components, "/"), realm, "A.TEST"); err == nil {
		return user, nil
	}
	return "-", nil
}

func eachKerberosCase(f func(rules, principal, want string)) {
	for line := range strings.SplitSeq(strings.TrimSpace(kerberosFromKafka), "\n") {
		fields := strings.Split(line, "\t")
		f(fields[0], fields[1], fields[2])
	}
}

func TestKerberos_SameAsKafka(t *testing.T) {
	eachKerberosCase(func(rules, principal, want string) {
		if got, err := principalName(rules, principal); got != want {
			t.Errorf("%s on %s: got %q, %v; want %q", rules, principal, got, err, want)
		}
	})
}

func TestParseKerberosRules_Rejects(t *testing.T) {
	for _, rules := range []string{
		"default", "RULE:[:$1]", "RULE:[1:$2]", "RULE:[1:$]", "RULE:[1:$1]x", "RULE:[1:$1]([)", "RULE:[1:$1]s/a/$1/", "RULE:[1:$1]s/(?!a)//",
	} {
		if _, err := principalName(rules, "a@A.TEST"); err == nil {
			t.Errorf("accepted %s", rules)
		}
	}
}

func TestMap_RefusesAmbiguousNames(t *testing.T) {
	rules, _ := ParseKerberosRules([]string{"RULE:[1:$1@$0](admin@A.TEST.*)s/@.*//", "RULE:[1:$1]s/.*//"})
	for _, component := range []string{"admin@A.TEST", "kafka/host", "", "mapped-to-nothing"} {
		if user, err := rules.Map([]string{component}, "B.TEST", "A.TEST"); err == nil {
			t.Errorf("%q is %q", component, user)
		}
	}
}

func FuzzKerberosRules(f *testing.F) {
	eachKerberosCase(func(rules, principal, _ string) { f.Add(rules, principal) })
	f.Fuzz(func(t *testing.T, rules, principal string) {
		if got, err := principalName(rules, principal); err == nil && (got == "" || strings.ContainsAny(got, "/@")) {
			t.Fatalf("the user name is %q", got)
		}
	})
}
