package pipeline

import (
	"errors"
	"hash/crc32"
	"hash/fnv"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/protocol/partitioner"
)

// A Partitioner is the way in which a family of clients places keys by default. It is a pflag.Value.
// The empty one is Java's, which applies if the user has chosen none.
type Partitioner string

// The partitioners.
const (
	Java       Partitioner = "java"       // murmur2; also franz-go, KafkaJS and kafka-python
	Librdkafka Partitioner = "librdkafka" // CRC-32; also kcat, and Confluent's clients apart from Java's
	Sarama     Partitioner = "sarama"     // FNV-1a
)

// Partitioners lists them all.
func Partitioners() []Partitioner { return []Partitioner{Java, Librdkafka, Sarama} }

// Of returns the partition of a key that is not null.
func (p Partitioner) Of(key []byte, partitions int) int32 {
	switch p {
	case Librdkafka:
		return int32(crc32.ChecksumIEEE(key) % uint32(partitions))
	case Sarama:
		return int32(kgo.SaramaCompatHasher(fnv1a)(key, partitions))
	}
	return partitioner.Of(key, partitions)
}

func fnv1a(b []byte) uint32 {
	h := fnv.New32a()
	_, _ = h.Write(b) // never fails
	return h.Sum32()
}

// PartitionsOfKey returns the partitions where any Partitioner puts a key, in ascending order.
func PartitionsOfKey(key []byte, partitions int) (list []int32) {
	for _, p := range Partitioners() {
		list = append(list, p.Of(key, partitions))
	}
	slices.Sort(list)
	return slices.Compact(list)
}

func (p *Partitioner) String() string { return string(*p) }

// Type implements pflag.Value.
func (p *Partitioner) Type() string { return "CLIENT" }

// Set accepts a partitioner's name.
func (p *Partitioner) Set(name string) error {
	if !slices.Contains(Partitioners(), Partitioner(name)) {
		return errors.New("want java, librdkafka or sarama")
	}
	*p = Partitioner(name)
	return nil
}
