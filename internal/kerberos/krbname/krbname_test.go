package krbname

import (
	_ "embed"
	"strings"
	"testing"
)

//go:embed testdata/kafka.tsv
var fromKafka string

// name returns the user of a principal, or "-" for none.
func name(rules, principal string) (string, error) {
	parsed, err := Parse(strings.Split(rules, ","))
	if err != nil {
		return "", err
	}
	components, realm, _ := strings.Cut(principal, "@")
	if user, err := parsed.Map(strings.Split(components, "/"), realm, "A.TEST"); err == nil {
		return user, nil
	}
	return "-", nil
}

func eachCase(f func(rules, principal, want string)) {
	for line := range strings.SplitSeq(strings.TrimSpace(fromKafka), "\n") {
		fields := strings.Split(line, "\t")
		f(fields[0], fields[1], fields[2])
	}
}

func TestSameAsKafka(t *testing.T) {
	eachCase(func(rules, principal, want string) {
		if got, err := name(rules, principal); got != want {
			t.Errorf("%s on %s: got %q, %v; want %q", rules, principal, got, err, want)
		}
	})
}

func TestParse_Rejects(t *testing.T) {
	for _, rules := range []string{
		"default", "RULE:[:$1]", "RULE:[1:$2]", "RULE:[1:$]", "RULE:[1:$1]x", "RULE:[1:$1]([)", "RULE:[1:$1]s/a/$1/", "RULE:[1:$1]s/(?!a)//",
	} {
		if _, err := name(rules, "a@A.TEST"); err == nil {
			t.Errorf("accepted %s", rules)
		}
	}
}

func TestMap_RefusesAmbiguousNames(t *testing.T) {
	rules, _ := Parse([]string{"RULE:[1:$1@$0](admin@A.TEST.*)s/@.*//", "RULE:[1:$1]s/.*//"})
	for _, component := range []string{"admin@A.TEST", "kafka/host", "", "mapped-to-nothing"} {
		if user, err := rules.Map([]string{component}, "B.TEST", "A.TEST"); err == nil {
			t.Errorf("%q is %q", component, user)
		}
	}
}

func FuzzRules(f *testing.F) {
	eachCase(func(rules, principal, _ string) { f.Add(rules, principal) })
	f.Fuzz(func(t *testing.T, rules, principal string) {
		if got, err := name(rules, principal); err == nil && (got == "" || strings.ContainsAny(got, "/@")) {
			t.Fatalf("the user name is %q", got)
		}
	})
}
