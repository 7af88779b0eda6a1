package kafkatool

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A deserializer converts a key or value to text. A nil deserializer keeps the bytes.
type deserializer func([]byte) ([]byte, error)

const serializationPackage = "org.apache.kafka.common.serialization."

var deserializers = map[string]deserializer{
	serializationPackage + "StringDeserializer":  deserializeString,
	serializationPackage + "ShortDeserializer":   deserializeInt[int16],
	serializationPackage + "IntegerDeserializer": deserializeInt[int32],
	serializationPackage + "LongDeserializer":    deserializeInt[int64],
}

func deserializerNamed(class string) (deserializer, error) {
	d, ok := deserializers[class]
	if !ok && class != "" {
		return nil, fmt.Errorf("deserializer %s: want one of %s", class, strings.Join(slices.Sorted(maps.Keys(deserializers)), ", "))
	}
	return d, nil
}

func (d deserializer) apply(b []byte) ([]byte, error) {
	if d == nil || b == nil {
		return b, nil
	}
	return d(b)
}

// deserializeString replaces invalid UTF-8 with U+FFFD.
func deserializeString(b []byte) ([]byte, error) { return []byte(string([]rune(string(b)))), nil }

func deserializeInt[T int16 | int32 | int64](b []byte) ([]byte, error) {
	var n T
	if size := binary.Size(n); len(b) != size {
		return nil, fmt.Errorf("got %d bytes, want %d", len(b), size)
	}
	_, err := binary.Decode(b, binary.BigEndian, &n)
	return fmt.Append(nil, n), err
}
