package client

import (
	"iter"

	"github.com/twmb/franz-go/pkg/kadm"
)

// MaxChanges is the most partitions that a controller, also Kafka's, changes for one request. It
// refuses a larger request with POLICY_VIOLATION.
const MaxChanges = 10_000

// Chunks yields the partitions in order, in sets of up to MaxChanges.
func Chunks(partitions kadm.TopicsSet) iter.Seq[kadm.TopicsSet] {
	return func(yield func(kadm.TopicsSet) bool) {
		chunk, size := kadm.TopicsSet{}, 0
		for _, t := range partitions.Sorted() {
			for _, p := range t.Partitions {
				if size == MaxChanges {
					if !yield(chunk) {
						return
					}
					chunk, size = kadm.TopicsSet{}, 0
				}
				chunk.Add(t.Topic, p)
				size++
			}
		}
		if size > 0 {
			yield(chunk)
		}
	}
}
