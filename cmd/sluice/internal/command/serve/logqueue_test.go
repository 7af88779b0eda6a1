package serve

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestLogQueue_OutlastsAStalledReader(t *testing.T) {
	r, w := io.Pipe()
	q := &logQueue{to: w}
	fmt.Fprint(q, ">first\n")
	if _, err := r.Read(make([]byte, 1)); err != nil { // the rest of the line blocks
		t.Fatal(err)
	}
	long := strings.Repeat("x", maxQueuedLogBytes)
	for _, line := range []string{"second", long, "lost", "lost"} {
		fmt.Fprintln(q, line)
	}
	go func() { w.CloseWithError(q.Sync()) }()
	all, err := io.ReadAll(r)
	got := strings.Replace(string(all), long, "long", 1)
	if err != nil || got != "first\nsecond\nlong\nlines dropped while the log was blocked: 2\n" {
		t.Errorf("got %.200q, %v", got, err)
	}
}

// The time is virtual.
func TestLogQueue_WaitsOnlyWhileTheReaderKeepsUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, w := io.Pipe()
		q, began := &logQueue{to: w}, time.Now()
		for range 10 {
			fmt.Fprint(q, "x")
		}
		if err := q.Sync(); err == nil || time.Since(began) != logPatience+lastLinesPatience {
			t.Errorf("ten lines and a stop take %v: %v", time.Since(began), err)
		}
		if _, err := io.ReadFull(r, make([]byte, 10)); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		var out strings.Builder
		q.to = &out
		if fmt.Fprint(q, "before a crash"); out.String() != "before a crash" {
			t.Error("Write returns before the line is written")
		}
	})
}
