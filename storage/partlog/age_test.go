package partlog

import (
	"errors"
	"testing"
)

func TestAge_SparesRecordsThatReplaceTruncatedOnes(t *testing.T) {
	l, _ := newLog(t, func(c *Config) { c.RetentionMs = 100 })
	for range 2 {
		mustAppend(t, l, plain(t, 1, 1000), 1000)
		if err := l.Age(200, 1000); err != nil {
			t.Fatal(err)
		}
	}
	truncated := l.TruncateTo(1)
	mustAppend(t, l, plain(t, 1, 1000), 1000)
	_, err := l.Retain(1000, 2)
	if err := errors.Join(truncated, err); err != nil || l.LogStartOffset() != 1 || l.AgedMs(0) != 400 {
		t.Errorf("log start offset %d, aged by %d: %v", l.LogStartOffset(), l.AgedMs(0), err)
	}
}
