package shell

import "testing"

func TestOperand(t *testing.T) {
	for name, want := range map[string]string{
		"s3://a/b.c": "s3://a/b.c", "a $(b) c": "'a $(b) c'", "it's": `'it'\''s'`, "-x": "-- -x", "-x y": "-- '-x y'", "": "''",
	} {
		if got := Operand(name); got != want {
			t.Errorf("%q: got %s, want %s", name, got, want)
		}
	}
}
