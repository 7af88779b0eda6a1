package main

import "regexp"

// features says what a test is about, by its name: the first that matches. It is what the matrix has a row for.
var features = []struct {
	name    string
	pattern *regexp.Regexp
}{
	{"TLS and SASL", feature(`sasl|scram|oauth|ssl|tls|mtls|authenticat`)},
	{"ACLs", feature(`acl|authoriz(er|ation)`)},
	{"share groups", feature(`share.?(group|consumer|fetch|ack)|regexshare`)},
	{"KIP-848 groups", feature(`848|consumer.?group.?heartbeat|next.?gen|groupProtocol=consumer|AsyncConsumer|NewConsumerGroupProtocol`)},
	{"transactions", feature(`txn|transact|eos|exactly.?once|fenc`)},
	{"idempotence", feature(`idempot|producer.?id|sequence`)},
	{"quotas", feature(`quota`)},
	{"partition moves and elections", feature(`elect|reassign|leader`)},
	{"groups and offsets", feature(`group|rebalance|assign|commit|member|subscri|heartbeat|balanc|coordinator`)},
	{"admin", feature(`admin|topic|config|describe|create|delete|partition|metadata|cluster|broker`)},
	{"compression", feature(`compress|codec|gzip|snappy|lz4|zstd`)},
	{"produce", feature(`produc|write|send|publish|deliver|(^|[^b])ack`)},
	{"consume", feature(`consum|fetch|read|poll|offset|seek|pause|time`)},
	{"other", feature(``)},
}

func feature(pattern string) *regexp.Regexp { return regexp.MustCompile(`(?i)` + pattern) }

func featureOf(test string) int {
	for i, f := range features {
		if f.pattern.MatchString(test) {
			return i
		}
	}
	panic("the last feature matches every name")
}
