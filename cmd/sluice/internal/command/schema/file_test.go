package schema

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestEveryKindOfLineEndEndsAComment(t *testing.T) {
	for _, end := range []string{"\n", "\r\n", "\r"} {
		cmd := &cobra.Command{}
		cmd.SetIn(strings.NewReader("\ufeff// a comment" + end + "message M {}"))
		got, err := (&fileFlags{typeName: "protobuf"}).read(t.Context(), cmd, nil, "-")
		if err != nil || got.Text != "// a comment\nmessage M {}" {
			t.Errorf("%q: got %q, %v", end, got.Text, err)
		}
	}
}
