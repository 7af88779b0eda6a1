package recordfilter

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestComparisonsKeepEveryDigit(t *testing.T) {
	r := &kgo.Record{Value: []byte(`{"id":9007199254740993.0000000000,"price":9007199254740993.25,"n":5}`)}
	for filter, want := range map[string]bool{
		".value.id == 9007199254740993": true, ".value.id == 9007199254740992": false,
		".value.price == 9007199254740993.250": true, ".value.price == 9007199254740993.26": false,
		".value.price > .value.id": true, ".value.price * 2 > 1": true, `.value.n == "5"`: true, `.value.n == "05"`: false,
	} {
		e, err := Compile(filter)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := e.Match(t.Context(), r); got != want || err != nil {
			t.Errorf("%s is %v (%v)", filter, got, err)
		}
	}
}
