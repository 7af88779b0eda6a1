package group

import (
	"testing"

	"sluice/broker/coordinator/machine"
)

// The hashes and partitions are what Java computes.
func TestJavaHash(t *testing.T) {
	for _, test := range []struct {
		group           string
		hash, partition int32
	}{
		{group: "", hash: 0, partition: 0},
		{group: "a", hash: 97, partition: 47},
		{group: "group", hash: 98629247, partition: 47},
		{group: "my-consumer-group", hash: 1513705513, partition: 13},
		{group: "console-consumer-12345", hash: 158455506, partition: 6},
		{group: "polygenelubricants", hash: -2147483648, partition: 0}, // has no absolute value
		{group: "ä", hash: 228, partition: 28},
		{group: "😀", hash: 1772899, partition: 49},
		{group: "zürich-ß-€", hash: 30582927, partition: 27},
	} {
		if got := machine.JavaHash(test.group); got != test.hash {
			t.Errorf("hash of %q is %d, want %d", test.group, got, test.hash)
		}
		if got := Partition(test.group, 50); got != test.partition {
			t.Errorf("partition of %q is %d, want %d", test.group, got, test.partition)
		}
	}
}

// Ties between protocols are broken by their order in a Java HashMap of the votes, as in Kafka.
func TestJavaMapMax(t *testing.T) {
	names := []string{"sticky", "roundrobin", "cooperative-sticky", "range", "a", "b", "protocol-1"}
	votes := map[string]int{}
	for _, name := range names {
		votes[name] = 1
	}
	// The order that Java prints the key set in.
	for _, want := range []string{"a", "b", "sticky", "range", "roundrobin", "protocol-1", "cooperative-sticky"} {
		if got := javaMapMax(names, votes); got != want {
			t.Errorf("%q wins, want %q", got, want)
		}
		votes[want] = 0
	}
	votes["range"] = 2
	if got := javaMapMax(names, votes); got != "range" {
		t.Errorf("%q wins over two votes for range", got)
	}
}
