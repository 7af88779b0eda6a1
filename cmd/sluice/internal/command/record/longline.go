package record

import (
	"bytes"
	"io"
	"net"
)

// A lineHolder passes a long line on only once it has ended. The parsers grow their buffers by copying,
// so they would take five times the limit before they refuse a line.
type lineHolder struct {
	from io.Reader
	held net.Buffers // read, and not yet returned
	err  error       // returned after held
}

func (l *lineHolder) Read(p []byte) (int, error) {
	if len(l.held) == 0 && l.err == nil {
		n, err := l.from.Read(p)
		if n == 0 || err != nil || bytes.IndexByte(p[:n], '\n') >= 0 {
			return n, err
		}
		l.held, l.err = l.holdLine(bytes.Clone(p[:n]))
	}
	if len(l.held) == 0 {
		return 0, l.err
	}
	n, _ := l.held.Read(p) // its EOF is not that of the input
	return n, nil
}

// holdLine reads on from the first piece of a line, at least up to its end.
func (l *lineHolder) holdLine(first []byte) (net.Buffers, error) {
	pieces, buffer := net.Buffers{first}, make([]byte, 64<<10)
	for size := len(first); size <= lineBytesMax; {
		n, err := l.from.Read(buffer)
		pieces, size = append(pieces, bytes.Clone(buffer[:n])), size+n
		if err != nil || bytes.IndexByte(buffer[:n], '\n') >= 0 {
			return pieces, err
		}
	}
	return nil, errRecordTooLong
}
