package load

import (
	"fmt"
	"math/rand/v2"
)

// The seeds are fixed, so that every run sends the same bytes.
var valuesSeed = [32]byte{7}

// Letters returns a source of values of random capital letters, which compress poorly. The values are
// slices of one buffer, so they cost almost nothing and must not be modified. The source is not safe
// for concurrent use.
func Letters(size int) (next func() []byte) {
	const starts = 64 << 10
	random := rand.New(rand.NewPCG(1, 2))
	text := make([]byte, size+starts)
	for i := range text {
		text[i] = byte('A' + random.IntN(26))
	}
	return func() []byte {
		start := random.IntN(starts)
		return text[start : start+size]
	}
}

// RandomValues returns count values of size bytes, which do not compress.
func RandomValues(size, count int) [][]byte {
	random := rand.NewChaCha8(valuesSeed)
	values := make([][]byte, count)
	for i := range values {
		values[i] = make([]byte, size)
		_, _ = random.Read(values[i]) // it never fails
	}
	return values
}

var logWords = []string{
	"GET", "POST", "/api/v1/orders", "/api/v1/users", "status=200", "status=404", "user=", "latency_ms=",
	"region=eu-west-1", "region=us-east-1", "level=info", "level=warn", "cache=hit", "cache=miss", "ts=17000",
}

// TextValues returns count values of size bytes, which resemble log lines and compress to between a
// third and a fifth.
func TextValues(size, count int) [][]byte {
	random := rand.New(rand.NewChaCha8(valuesSeed))
	values := make([][]byte, count)
	for i := range values {
		line := make([]byte, 0, size+32) // the last word may overshoot
		for len(line) < size {
			line = append(line, logWords[random.IntN(len(logWords))]...)
			line = append(line, ' ')
			if random.IntN(3) == 0 {
				line = fmt.Appendf(line, "%d ", random.IntN(1_000_000))
			}
		}
		values[i] = line[:size]
	}
	return values
}
