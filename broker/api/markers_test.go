package api_test

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A marker that does not commit in time is reported before the coordinator's 30 s request timeout.
func TestWriteTxnMarkers_RespondsBeforeTheTimeout(t *testing.T) {
	world(t, nil, func(w *partitionsWorld) {
		w.createOnThree("t")
		topic := kmsg.NewWriteTxnMarkersRequestMarkerTopic()
		topic.Topic, topic.Partitions = "t", []int32{0}
		marker := kmsg.NewWriteTxnMarkersRequestMarker()
		marker.ProducerID, marker.ProducerEpoch, marker.Committed = 7, 0, true
		marker.Topics = append(marker.Topics, topic)
		q := kmsg.NewPtrWriteTxnMarkersRequest()
		q.Version, q.Markers = 1, append(q.Markers, marker)
		began := time.Now()
		c := w.dial()
		c.send(q)
		w.pass(time.Second)
		if held, _ := w.server.QueuedBytes(); held != 0 {
			t.Errorf("the request holds %d bytes while it waits for the followers", held)
		}
		answer := await[*kmsg.WriteTxnMarkersResponse](c, q)
		if code := answer.Markers[0].Topics[0].Partitions[0].ErrorCode; code != kerr.RequestTimedOut.Code {
			t.Errorf("code %d", code)
		}
		if took := time.Since(began); took > 28*time.Second {
			t.Errorf("answered after %v", took)
		}
	})
}
