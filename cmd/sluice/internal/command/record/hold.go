package record

import (
	"errors"
	"io"
	"time"

	"sluice/addon/records/recordjson"
)

// The first rows are held until one of these limits. The time is for a pipe that is written slowly.
const (
	holdRows = 100
	holdTime = time.Second
)

// holdFirst yields no record if one of the first is an error. The lines of a title look like a header and
// rows, and would be stored by the time that the real header is refused.
func holdFirst(next source) source {
	var resumed source
	return func() (recordjson.Decoded, error) {
		if resumed == nil {
			resumed = readAhead(next)
		}
		return resumed()
	}
}

// readAhead returns once it has the first rows or their time is over.
func readAhead(next source) source {
	type row struct {
		record recordjson.Decoded
		err    error
	}
	rows, begun, failure := make(chan row, holdRows), make(chan struct{}), make(chan error, 1)
	go func() {
		defer close(rows)
		var r row
		for i := 0; i < holdRows && r.err == nil; i++ {
			r.record, r.err = next()
			rows <- r
			if i == 0 {
				close(begun)
			}
		}
		failure <- r.err
	}()
	<-begun
	select {
	case err := <-failure:
		if err != nil && !errors.Is(err, io.EOF) {
			return func() (recordjson.Decoded, error) { return recordjson.Decoded{}, err }
		}
	case <-time.After(holdTime):
	}
	return func() (recordjson.Decoded, error) {
		if r, held := <-rows; held {
			return r.record, r.err
		}
		return next()
	}
}
