package api_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/uuid"
)

// V03 a: a slow response delays the later responses of its connection.
func TestFetch_ResponsesStayInOrder(t *testing.T) {
	world(t, nil, func(w *partitionsWorld) {
		w.create("t", 1)
		c := w.dial()
		slow := fetchRequest(12, "t", uuid.UUID{}, 0)
		slow.MaxWaitMillis = 3000
		list := listOffsetsRequest(5, "t", 0, -2)
		start := time.Now()
		c.sendAll(slow, list)
		if answer := await[*kmsg.FetchResponse](c, slow); len(answer.Topics) != 1 {
			w.t.Errorf("%+v", answer)
		}
		if waited := time.Since(start); waited != 3*time.Second {
			w.t.Errorf("answered after %v", waited)
		}
		await[*kmsg.ListOffsetsResponse](c, list)
	})
}

// A request behind a parked Fetch must not see an older log than the Fetch returns. The Java
// consumer would compute a negative lag, on which Kafka Streams stops processing.
func TestFetch_LaterRequestSeesWhatTheFetchReturned(t *testing.T) {
	world(t, nil, func(w *partitionsWorld) {
		w.create("t", 1)
		c := w.dial()
		parked := fetchRequest(12, "t", uuid.UUID{}, 0)
		parked.MaxWaitMillis = 3000
		latest := listOffsetsRequest(5, "t", 0, -1)
		c.sendAll(parked, latest)
		synctest.Wait()
		w.dial().produce("t", newBatch(w.t, "v"))
		fetched := await[*kmsg.FetchResponse](c, parked).Topics[0].Partitions[0].HighWatermark
		listed := await[*kmsg.ListOffsetsResponse](c, latest).Topics[0].Partitions[0].Offset
		if fetched != 1 || listed != 1 {
			w.t.Errorf("Fetch reports end offset %d, then ListOffsets %d; want 1 from both", fetched, listed)
		}
	})
}
