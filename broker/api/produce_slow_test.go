package api_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// acksOne writes to a partition on three brokers. The test plays the followers and the controller.
type acksOne struct {
	*partitionsWorld
	follower  *client
	responses chan int16 // the error codes
}

func withAcksOne(t *testing.T, configs []string, test func(a acksOne)) {
	world(t, nil, func(w *partitionsWorld) {
		w.createOnThree("t", append([]string{"min.insync.replicas", "2"}, configs...)...)
		test(acksOne{w, w.dial(), make(chan int16, 10)})
	})
}

func (a acksOne) write(timeoutMs int32) {
	c, q := a.dial(), produceRequest(9, 1, "t", newBatch(a.t, "a"))
	q.TimeoutMillis = timeoutMs
	go func() { a.responses <- ask[*kmsg.ProduceResponse](c, q).Topics[0].Partitions[0].ErrorCode }()
	synctest.Wait()
}

// expect checks the ISR that the leader has proposed since the last call, and the new responses.
func (a acksOne) expect(when string, wantISR []int32, wantCodes ...int16) {
	a.t.Helper()
	synctest.Wait()
	var isr []int32
	if r := a.set.NextISRRequest(); r != nil {
		for _, member := range r.Request.Topics[0].Partitions[0].NewEpochISR {
			isr = append(isr, member.BrokerID)
		}
	}
	var codes []int16
	for len(a.responses) > 0 {
		codes = append(codes, <-a.responses)
	}
	if !slices.Equal(isr, wantISR) || !slices.Equal(codes, wantCodes) {
		a.t.Errorf("%s: proposes the ISR %v and responds %v; want %v and %v", when, isr, codes, wantISR, wantCodes)
	}
}

func TestAcksOne_RemovesASlowFollowerBeforeItAnswers(t *testing.T) {
	for _, timeoutMs := range []int32{0, 30_000} {
		withAcksOne(t, nil, func(a acksOne) {
			a.write(timeoutMs)
			a.follower.follow(2, 1, 0)
			a.pass(400 * time.Millisecond)
			a.expect("during a short pause", nil)
			a.pass(3 * time.Second)
			a.expect("until the controller has decided", []int32{1, 2})
			a.shrink(1, 2)
			a.expect("after that", nil, 0)

			a.write(timeoutMs)
			a.expect("before the other follower has the next write", nil)
			a.follower.follow(2, 2, 0)
			a.expect("once it has", nil, 0)
		})
	}
}

// A leader that has been replaced without knowing it must not acknowledge either.
func TestAcksOne_TimesOutWithoutTheController(t *testing.T) {
	withAcksOne(t, nil, func(a acksOne) {
		a.write(10_000)
		a.follower.follow(2, 1, 0)
		a.pass(11 * time.Second)
		a.expect("after the timeout", []int32{1, 2}, kerr.RequestTimedOut.Code)
	})
}

func TestAcksOne_KeepsTheMinimumOfTheISR(t *testing.T) {
	withAcksOne(t, nil, func(a acksOne) {
		a.write(30_000)
		a.pass(10 * time.Second)
		a.expect("while both followers are slow", nil)
		a.shrink(1, 2)
		a.pass(10 * time.Second)
		a.expect("while the only one is", nil)
		a.shrink(1)
		a.expect("once the ISR is below its minimum for another reason", nil, 0)
	})
}

func TestAcksOne_RemovesNoFollowerThatIsAsLateAsTheOthers(t *testing.T) {
	withAcksOne(t, nil, func(a acksOne) {
		for i := range int64(10) {
			a.write(30_000)
			a.pass(2*time.Second + time.Duration(i)*100*time.Millisecond)
			a.follower.follow(2, i+1, 0)
			a.pass(400 * time.Millisecond)
			a.follower.follow(3, i+1, 0)
			a.expect("under load", nil, 0)
		}
	})
}

func TestAcksOne_RemovesNoFollowerOfATopicThatDoesNotSync(t *testing.T) {
	withAcksOne(t, []string{"sluice.sync.enable", "false"}, func(a acksOne) {
		a.write(30_000)
		a.expect("at once", nil, 0)
		a.follower.follow(2, 1, 0)
		a.pass(10 * time.Second)
		a.expect("later", nil)
	})
}
