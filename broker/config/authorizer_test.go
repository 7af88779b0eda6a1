package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestLoad_WarnsAboutIneffectiveSuperUsers(t *testing.T) {
	for _, test := range []struct{ authorizer, users, want string }{
		{StandardAuthorizer, "User:a;User:CN=b,O=c", ""},
		{StandardAuthorizer, "User:a, User:b", "semicolons"},
		{StandardAuthorizer, "User:a;user:b", "write User:b"},
		{"", "User:a", "authorizer.class.name"},
	} {
		file := map[string]string{"authorizer.class.name": test.authorizer, "super.users": test.users}
		_, warnings, err := Load(Sources{Profile: DevProfile(), File: file})
		if err != nil || (len(warnings) == 0) != (test.want == "") || !strings.Contains(fmt.Sprint(warnings), test.want) {
			t.Errorf("%+v: got %v, %v", test, warnings, err)
		}
	}
}
