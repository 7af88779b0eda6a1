package codec

import (
	"io"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/frame"
)

// Exchange sends a request on a connection that has no other in flight, and reads a response of at
// most maxBytes into response.
func Exchange(conn io.ReadWriter, clientID *string, request kmsg.Request, response kmsg.Response, maxBytes int) error {
	header := frame.RequestHeader{Key: request.Key(), Version: request.GetVersion(), ClientID: clientID}
	encoded := request.AppendTo(frame.AppendRequestHeader(make([]byte, frame.LengthBytes), header))
	if _, err := conn.Write(frame.PutLength(encoded)); err != nil {
		return err
	}
	body, err := ReadFrame(conn, maxBytes)
	if err != nil {
		return err
	}
	_, body, err = frame.ParseResponseHeader(body, header.Key, header.Version)
	if err != nil {
		return err
	}
	response.SetVersion(header.Version)
	return response.ReadFrom(body)
}

// ReadFrame reads one frame of at most maxBytes, and returns it without its length prefix.
func ReadFrame(r io.Reader, maxBytes int) ([]byte, error) {
	var prefix [frame.LengthBytes]byte
	if _, err := io.ReadFull(r, prefix[:]); err != nil {
		return nil, err
	}
	n, err := frame.Length(prefix[:], maxBytes)
	if err != nil {
		return nil, err
	}
	body := make([]byte, n)
	_, err = io.ReadFull(r, body)
	return body, err
}
