package connect

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/client"
	"sluice/client/offsets"
	"sluice/cmd/sluice/internal/cli/exit"
)

func TestFailure(t *testing.T) {
	for _, test := range []struct {
		err  error
		code int
		text string
	}{
		{&offsets.NoLeaderError{Code: kerr.LeaderNotAvailable}, exit.Unreachable, "`sluice topic describe` shows which"},
		{&offsets.MissingError{Topic: "t"}, exit.NotFound, "the topic t does not exist"},
		{&offsets.MissingError{Topic: "t", Partition: 9, Partitions: 2}, exit.NotFound, "no partition 9; it has 2 partitions"},
		{client.Failed("try", kerr.InvalidRequest, "No."), exit.Failed, "cannot try: No (INVALID_REQUEST)"},
	} {
		if got := Failure(new(Client), test.err); exit.Code(got) != test.code || !strings.Contains(got.Error(), test.text) {
			t.Errorf("%v: exit code %d, %v", test.err, exit.Code(got), got)
		}
	}
}
