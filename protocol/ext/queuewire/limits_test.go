package queuewire

import (
	"fmt"
	"testing"
)

func TestImplied(t *testing.T) {
	type configs = map[string]string
	kafka, own := Deliveries.Kafka, Deliveries.Own
	for _, c := range []struct{ current, change, want configs }{
		{configs{own: "20"}, configs{kafka: "3"}, configs{own: "3"}},
		{configs{own: "20"}, configs{kafka: "3", own: ""}, nil},
		{configs{own: "20", kafka: "3"}, configs{kafka: ""}, nil},
		{configs{own: "0"}, configs{kafka: "3"}, nil},
		{nil, configs{kafka: "3"}, nil}, // an ordinary share group must not become a queue
	} {
		if got := Implied(c.current, c.change); fmt.Sprint(got) != fmt.Sprint(c.want) {
			t.Errorf("%v: got %v", c, got)
		}
	}
}
