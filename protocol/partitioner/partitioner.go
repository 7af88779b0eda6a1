// Package partitioner places a key as the default partitioner of Kafka's Java producer does. It is safe for
// concurrent use.
package partitioner

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

// murmur2 is the only way to kgo's hash. It is shared because each new one seeds a random generator.
var murmur2 = sync.OnceValue(func() kgo.TopicPartitioner { return kgo.StickyKeyPartitioner(nil).ForTopic("") })

// Of returns the partition of a key. A null key counts as empty.
func Of(key []byte, partitions int) int32 {
	if key == nil { // kgo would change its state, which goroutines share
		key = []byte{}
	}
	return int32(murmur2().Partition(&kgo.Record{Key: key}, partitions))
}
