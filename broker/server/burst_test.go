package server

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

// steps is joint work that calls each of its functions.
type steps []func()

func (s *steps) Finish() {
	for _, f := range *s {
		f()
	}
}

// However the stream is cut, every complete request is served without the bytes after it. Each
// response here waits for the request's deferred or joint work.
func TestBurst_NeverWaitsForTheClient(t *testing.T) {
	sum := func(body []byte) string { return fmt.Sprint(crc32.ChecksumIEEE(body)) }
	deferring := dispatcherFunc(func(r *Request) Reply {
		respond := func() {
			response := answer(r, sum(r.Body))
			r.Pending().Release()
			r.Pending().Complete(response)
		}
		switch joint, begun := r.Joint().(*steps); {
		case len(r.Body)%2 == 0:
			r.Defer(respond)
		case begun:
			*joint = append(*joint, respond)
		default:
			r.SetJoint(&steps{respond})
		}
		return Later(r.Pending())
	})
	for seed := range uint64(12) {
		random := rand.New(rand.NewPCG(seed, 0))
		_, address := startTCP(t, deferring, Limits{InFlight: 1 + random.IntN(8)})
		c := dial(t, address)
		var stream []byte
		var ends []int
		var sums []string
		for i := range int32(60) {
			body := strings.Repeat(fmt.Sprintf("%03d", i), random.IntN(1<<random.IntN(18)))
			stream = append(stream, requestBytes(i, body)...)
			ends = append(ends, len(stream))
			sums = append(sums, sum([]byte(body)))
		}
		for sent, served := 0, 0; sent < len(stream); {
			cut := min(len(stream), sent+1+random.IntN(1<<random.IntN(20)))
			if _, err := c.Write(stream[sent:cut]); err != nil {
				t.Fatal(err)
			}
			for sent = cut; served < len(ends) && ends[served] <= sent; served++ {
				c.expect(int32(served), sums[served])
			}
		}
	}
}

func TestBurst_DeferredWork(t *testing.T) {
	for last, want := range map[string]string{
		"b":      "a b a! b!",
		"hangup": "a hangup a! hangup!",
		"panic":  "a panic a! panic!",
	} {
		var events []string
		d := dispatcherFunc(func(r *Request) Reply {
			body := string(r.Body)
			events = append(events, body)
			r.Defer(func() {
				events = append(events, body+"!")
				if last == "panic" {
					panic("a bug")
				}
			})
			if body == "hangup" {
				return Hangup("test")
			}
			return Now(answer(r, ""))
		})
		onPipe(t, d, Limits{}, func(t *testing.T, _ *Server, dial func() client) {
			c := dial() // reads no response, which must not delay the work
			defer c.Close()
			if _, err := c.Write(slices.Concat(requestBytes(0, "a"), requestBytes(1, last))); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			if got := strings.Join(events, " "); got != want {
				t.Errorf("events %q, want %q", got, want)
			}
		})
	}
}
