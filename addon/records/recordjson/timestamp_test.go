package recordjson

import (
	"math/rand/v2"
	"testing"
	"time"
)

func TestFormatTimestamp_HasMilliseconds(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	for range 1000 {
		at := time.UnixMilli(random.Int64()>>random.IntN(63) - 1000)
		if got, want := FormatTimestamp(at), at.UTC().Format("2006-01-02T15:04:05.000Z07:00"); got != want {
			t.Fatalf("got %s, want %s", got, want)
		}
	}
}
