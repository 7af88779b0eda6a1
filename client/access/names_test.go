package access

import (
	"fmt"
	"strings"
	"testing"

	"sluice/internal/auth/acl"
)

func TestCheckName(t *testing.T) {
	for _, c := range []struct {
		kind       NameKind
		name, want string
	}{
		{UserName, "alice", "<nil>"},
		{UserName, "Zoë Smith", "<nil>"},
		{UserName, `CN=*.example.com,O=Acme\, Inc.`, "<nil>"},
		{UserName, "kafka/host@EXAMPLE.COM", "<nil>"},
		{UserName, "", "is empty"},
		{UserName, "alice ", "remove the space"},
		{UserName, "al\u200bice", "invisible"},
		{UserName, "shop, admin", "a list"},
		{UserName, "CN=a,User:CN=b", "a list"},
		{UserName, "CN=a, OU=b", "after the commas"},
		{UserName, "User:alice", "omit User:"},
		{UserName, "*", "no patterns"},
		{UserName, `"alice"`, "remove the quotes"},
		{UserName, "O'Brien", "<nil>"},
		{UserName, `CN=a,O="Acme; Inc."`, "<nil>"},
		{UserName, "alice;bob", "a list"},
		{TopicName, "salaries, payments", "a list"},
		{TopicName, "a=b,c", "a list"},
		{TopicName, "a b", "a list"},
		{TopicName, `"salaries"`, "only ASCII letters"},
		{TopicName, "a|b", "only ASCII letters"},
		{TopicName, "Shop.v2_eu-1", "<nil>"},
		{ResourceName, "my group", "<nil>"},
		{ResourceName, "User:alice", "<nil>"},
		{ResourceName, "app-*", "no patterns"},
		{ClientID, "", "<nil>"},
		{SubjectName, "a,b *", "<nil>"},
		{SubjectName, "orders-value\u00a0", "invisible"},
	} {
		if got := fmt.Sprint(CheckName(c.kind, c.name)); !strings.Contains(got, c.want) {
			t.Errorf("%s %q: got %s, want %s", c.kind, c.name, got, c.want)
		}
	}
}

func TestEffective_ChecksEveryName(t *testing.T) {
	for _, c := range []struct {
		principal, name string
		pattern         acl.PatternType
		ok              bool
	}{
		{"*", "*", acl.Literal, true},
		{"Group:ops", "billing.", acl.Prefixed, true},
		{"Group:Domain Users", "billing", acl.Literal, true},
		{"User:group:ops", "billing", acl.Literal, true},
		{"group:ops", "billing", acl.Literal, false},
		{"Group:ops,dev", "billing", acl.Literal, false},
		{"alice", "*", acl.Prefixed, false},
		{"alice", "billing ", acl.Literal, false},
		{"User:alice ", "billing", acl.Literal, false},
		{"User: alice", "billing", acl.Literal, false},
		{" User:alice", "billing", acl.Literal, false},
		{"shop,User:admin", "billing", acl.Literal, false},
	} {
		_, err := Effective(acl.Binding{Type: acl.Group, Name: c.name, Pattern: c.pattern, Principal: c.principal, Host: "*"})
		if (err == nil) != c.ok {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestParsePrincipal_TakesAColonInAUsersName(t *testing.T) {
	for text, want := range map[string]string{
		"svc:shop": "User:svc:shop", "User:svc:shop": "User:svc:shop", "arn:aws:iam::1:role/x": "User:arn:aws:iam::1:role/x",
		"alice": "User:alice", "Group:ops": "Group:ops",
	} {
		if got, err := ParsePrincipal(text); err != nil || got.String() != want {
			t.Errorf("%s: got %s, %v", text, got, err)
		}
	}
}
