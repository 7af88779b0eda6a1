package attribute

import "testing"

func TestRefuseDenial(t *testing.T) {
	for policy, refused := range map[string]bool{
		``:   false,
		`{}`: false,
		`{"Statement":[{"Sid":"Deny","Effect":"Allow","Principal":"*"}]}`: false,
		`{"Statement":[{"Effect":"Allow"},{"Effect":"Deny"}]}`:            true,
		`{"Statement":{"Effect":"Deny","Action":"sqs:*"}}`:                true,
	} {
		if err := RefuseDenial(map[string]string{"Policy": policy}); (err != nil) != refused {
			t.Errorf("%s: %v", policy, err)
		}
	}
}
