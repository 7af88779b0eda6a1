package tests

import (
	"net/http"
	"testing"
	"time"

	"sluice/broker/brokertest"
)

func (c sqsClient) health() int {
	request, _ := http.NewRequestWithContext(c.Context(), http.MethodGet, "http://"+c.address+"/health", nil)
	response, err := c.HTTP().Transport.RoundTrip(request)
	c.Must(err)
	response.Body.Close()
	return response.StatusCode
}

// One of the three is the active controller, whose replacement must not fail the others' checks.
func TestHealth_FailsOnlyOnANodeThatIsCutOff(t *testing.T) {
	t.Parallel()
	runSQS(t, 3, func(w *brokertest.Cluster, _ sqsClient) {
		for node := 1; node <= 3; node++ {
			cut, other := sqsClientOf(w, node), sqsClientOf(w, node%3+1)
			w.Must(w.Controls.IsolateNode(w.Context(), int32(node)))
			for range 15 {
				w.Pass(time.Second)
				w.Equal(other.health(), "200")
			}
			w.Equal(cut.health(), "503")
			w.Must(w.Controls.HealNode(w.Context(), int32(node)))
			w.Pass(15 * time.Second)
			w.Equal(cut.health(), "200")
		}
	})
}

func TestSend_LeavesALeaderThatIsFenced(t *testing.T) {
	t.Parallel()
	runSQS(t, 3, func(w *brokertest.Cluster, c sqsClient) {
		c.create("q")
		w.Must(w.Controls.MoveLeader(w.Context(), "q", 0, 2))
		c.send("q", "a")
		w.Must(w.Controls.IsolateNode(w.Context(), 2))
		c.send("q", "b")
		w.Must(w.Controls.HealNode(w.Context(), 2))
	})
}
