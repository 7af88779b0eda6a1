package main

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/cmd/sluice/internal/cli/exit"
)

func TestTransactionCommands(t *testing.T) {
	t.Parallel()
	b := startBrokerWithFaults(t)
	crashed, err := kgo.NewClient(kgo.SeedBrokers(b.Address()), kgo.TransactionalID("crashed"), kgo.TransactionTimeout(15*time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	defer crashed.Close()
	if err := crashed.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := crashed.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("open")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		line, want string
		code       int
	}{
		{"produce t after", "1 record", 0},
		{"consume t -e --read-committed", `\Avalue\n\z`, 0},
		{"transaction list --open", `crashed +Ongoing .* t:0\n`, 0},
		{"transaction list --hanging --idle 0s -o json", `\A\[\]`, 0},
		{"transaction describe crashed", `timeout +15m0s`, 0},
		{"transaction describe other", "TRANSACTIONAL_ID_NOT_FOUND", exit.NotFound},
		{"transaction abort --topic t", "specify", exit.Usage},
		{"transaction abort --topic t --partition 0 --start-offset 0", "no transaction is open", exit.NotFound},
		{"transaction abort --topic t --partition 0 --start-offset 1", `belongs to .*"crashed"`, exit.Failed},
		{"transaction abort crashed", "aborted the transaction of crashed in t:0", 0},
		{"consume t -e --read-committed", `\Avalue\nafter\n\z`, 0},
		{"transaction abort crashed -o json", `"aborted": false`, 0},
		{"transaction list --open -o json", `\A\[\]`, 0},
	} {
		var out strings.Builder
		root := newRootCommand()
		root.SetArgs(append(strings.Fields(step.line), "-b", b.Address()))
		root.SetOut(&out)
		err := root.ExecuteContext(t.Context())
		if err != nil {
			out.WriteString(err.Error())
		}
		if exit.Code(err) != step.code || !regexp.MustCompile(step.want).MatchString(out.String()) {
			t.Fatalf("%s: exit code %d:\n%s", step.line, exit.Code(err), &out)
		}
	}
}
