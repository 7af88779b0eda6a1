package tests

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"testing"
	"time"

	"sluice/broker/brokertest"
)

var seeds = flag.Uint64("seeds", 2, "runs of TestReceiptHandleModel")

// handleModel is what the clients of a queue and of its dead-letter queue have been told.
type handleModel struct {
	sqsClient
	rng         *rand.Rand
	queue, dead string
	fifo        bool
	sent        []string
	handles     []sqsMessage
	deleted     map[string]bool      // by body
	hidden      map[string]time.Time // until when, by body
	// A new leader confirms a delete without knowing whether an earlier one has made a dead letter.
	earlier  int             // the number of handles at the last restart
	doubtful map[string]bool // by body: deleted with one of those

	numbered int          // the messages sent, including those that a restore has removed
	saved    *handleModel // sent and deleted at the snapshot; nil before the first
}

func (m *handleModel) poll(queue string) []sqsMessage {
	messages := m.do("ReceiveMessage", queue, object{"MaxNumberOfMessages": 1 + m.rng.IntN(10), "VisibilityTimeout": 100}).Messages
	for _, got := range messages {
		if m.deleted[got.Body] && (queue != m.dead || !m.doubtful[got.Body]) || time.Now().Before(m.hidden[got.Body]) {
			m.Fatalf("%s delivered %s, which is deleted (%v) or hidden", queue, got.Body, m.deleted[got.Body])
		}
	}
	return messages
}

func (m *handleModel) receiveSome() {
	messages := m.poll(m.queue)
	for i, got := range messages {
		for _, other := range m.sent {
			if m.fifo && other[0] == got.Body[0] && other < got.Body && time.Now().Before(m.hidden[other]) {
				m.Fatalf("received %s while %s is in flight", got.Body, other)
			}
		}
		if m.fifo && i > 0 && messages[i-1].Body[0] == got.Body[0] && messages[i-1].Body > got.Body {
			m.Fatalf("received %s after %s", got.Body, messages[i-1].Body)
		}
	}
	for _, got := range messages {
		m.hidden[got.Body] = time.Now().Add(99 * time.Second)
	}
	m.handles = append(m.handles, messages...)
}

func (m *handleModel) step() {
	switch n := m.rng.IntN(100); {
	case n < 30 || len(m.sent) == 0:
		m.sent = append(m.sent, fmt.Sprintf("%c%03d", 'a'+m.rng.IntN(3), m.numbered))
		m.numbered++
		m.send(m.queue, m.sent[len(m.sent)-1])
	case n < 50 || len(m.handles) == 0:
		m.receiveSome()
	case n < 65:
		if h := m.recentHandle(); m.try("DeleteMessage", m.queue, h.handle()).status == http.StatusOK {
			m.deleted[h.Body] = true
			m.doubtful[h.Body] = m.doubtful[h.Body] || slices.ContainsFunc(m.handles[:m.earlier], func(e sqsMessage) bool { return e.ReceiptHandle == h.ReceiptHandle })
			delete(m.hidden, h.Body)
		}
	case n < 85:
		h, seconds := m.recentHandle(), 100*m.rng.IntN(3)
		if m.try("ChangeMessageVisibility", m.queue, h.hiddenFor(seconds)).status == http.StatusOK {
			m.hidden[h.Body] = time.Now().Add(time.Duration(seconds-1) * time.Second)
		}
	case n < 94:
		m.Pass(55 * time.Second)
	case n < 98:
		m.finishDeadLetters()
		m.saveOrRestore()
	case m.fifo:
		m.RestartUnconverged(1)
		m.earlier = len(m.handles)
		m.receiveSome() // repeats an interrupted dead letter within the deduplication window
	default:
		m.finishDeadLetters()
		m.RestartUnconverged(1)
		m.earlier = len(m.handles)
	}
}

// A broker that stops between a dead letter and the saving of its source's state writes the letter again.
// Only a FIFO queue drops that duplicate, and only for five minutes.
func (m *handleModel) finishDeadLetters() { m.Pass(time.Second) }

// After a restore, new messages take the offsets that the clients' handles name.
func (m *handleModel) saveOrRestore() {
	clear(m.hidden) // both restart the broker
	m.earlier = len(m.handles)
	if m.saved == nil {
		m.Must(m.Controls.SaveSnapshot(m.Context(), "model"))
		m.saved = &handleModel{sent: slices.Clone(m.sent), deleted: maps.Clone(m.deleted)}
		return
	}
	m.Must(m.Controls.RestoreSnapshot(m.Context(), "model"))
	m.sent = slices.Clone(m.saved.sent)
	m.deleted = maps.Clone(m.saved.deleted)
}

func (m *handleModel) recentHandle() sqsMessage {
	return m.handles[len(m.handles)-1-m.rng.IntN(min(len(m.handles), 12))]
}

// With late and repeated use of handles, dead letters, restarts and restores: an acknowledged delete is
// final, a receipt handle never acts on another message, and no message overtakes one of its group.
// A handle that showed another message fails a poll, and one that deleted it fails the last check.
func TestReceiptHandleModel(t *testing.T) {
	t.Parallel()
	for seed := range *seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
				suffix := []string{"", ".fifo"}[seed%2]
				m := &handleModel{
					sqsClient: c, rng: rand.New(rand.NewPCG(seed, 1)), queue: "q" + suffix, dead: "dead" + suffix, fifo: suffix != "",
					deleted: map[string]bool{}, doubtful: map[string]bool{}, hidden: map[string]time.Time{},
				}
				c.create(m.dead)
				c.create(m.queue, "RedrivePolicy", redriveTo(m.dead, 1+int(seed)/2%3))
				for range 150 {
					m.step()
				}
				w.Pass(201 * time.Second)
				for _, queue := range []string{m.queue, m.dead} {
					for left := m.poll(queue); len(left) > 0; left = m.poll(queue) {
						for _, got := range left {
							c.do("DeleteMessage", queue, got.handle())
							m.deleted[got.Body] = true
						}
					}
				}
				c.Equal(slices.DeleteFunc(m.sent, func(body string) bool { return m.deleted[body] }), "[]")
			})
		})
	}
}
