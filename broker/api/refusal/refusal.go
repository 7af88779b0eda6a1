// Package refusal makes visible what a broker has refused and its client could miss, such as the records
// of a producer that ignores the result of a send. It logs each refusal, and keeps the recent ones for
// `sluice doctor`, the console and the metrics.
//
// Invariants: memory and log output are bounded whatever clients send. No text has record contents.
//
// Concurrency: a Log is safe for concurrent use. Only requests that fail, and registrations of schemas, call it.
package refusal

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"sluice/broker/backend"
	"sluice/broker/metrics"
	"sluice/internal/clock"
	"sluice/internal/lru"
	"sluice/protocol/ext/report"
)

const (
	// keepFor is how long a refusal is reported after its last occurrence.
	keepFor = 10 * time.Minute
	// An error that clients retry counts once it has recurred for persistsAfter, with no pause above
	// longestPause. A failover or a rebalance is over sooner.
	persistsAfter = 20 * time.Second
	longestPause  = 10 * time.Second
	// endedAfter leaves such an error the time to pause and to persist again.
	endedAfter = longestPause + persistsAfter

	// Each refusal is logged once in a logInterval, and at most maxLines are.
	logInterval = time.Minute
	maxLines    = 20

	maxKept     = 256 // refusals, and as many logins, and errors that have not persisted yet
	maxReported = 20
	// maxTextBytes cuts a client's texts. A valid topic name is shorter.
	maxTextBytes = 255
)

// Event is one refusal. Its strings may alias a request's buffer.
type Event struct {
	Kind                 report.RefusalKind
	ClientID, User, Host string
	Topic, Group         string // empty if the request has none
	Subject              string // of the schema registry
	Err                  error
	// Unanswered means that the client gets no response (acks=0), and so does not retry.
	Unanswered bool
}

// key is what the occurrences of one refusal have in common.
type key struct {
	kind                         report.RefusalKind
	clientID, user, topic, group string
	subject                      string
	code                         int16
	name                         string // of an error that is not Kafka's
	setting, change              string // two causes may have one code and one setting
	unanswered                   bool
}

// kept is a refusal that counts. Its times are those of clock.Elapsed.
type kept struct {
	report.Refusal               // AgeMs is set only in a report
	lastAt         time.Duration // of the latest occurrence
	logAt          time.Duration // from when an occurrence is logged again
	canEnd         bool          // its cause is an outage, and its client is told
}

// run is a series of occurrences without a pause above longestPause.
type run struct{ firstAt, lastAt time.Duration }

// Log holds a broker's recent refusals. A nil Log records nothing.
type Log struct {
	log   *zap.Logger
	clock clock.Clock

	mu sync.Mutex
	// The two are apart so that the many errors of a failover cannot displace a refusal.
	recent   lru.Cache[key, *kept]
	retried  lru.Cache[key, *run]
	logins   lru.Cache[key, *kept] // apart from recent, or a client without an account could displace its entries
	lines    int                   // logged in the interval that ends at linesEnd
	linesEnd time.Duration         // moved by the first line after it
}

// NewLog returns an empty Log that writes its lines to log.
func NewLog(log *zap.Logger, c clock.Clock) *Log {
	return &Log{
		log: log, clock: c,
		recent: lru.New[key, *kept](maxKept), retried: lru.New[key, *run](maxKept), logins: lru.New[key, *kept](maxKept),
	}
}

// Note records a refusal.
func (l *Log) Note(e Event) {
	if l == nil {
		return
	}
	code := backend.ErrorCode(e.Err)
	c := causeOf(e.Kind, code, e.Err)
	k := key{e.Kind, printable(e.ClientID), printable(e.User), printable(e.Topic), printable(e.Group), printable(e.Subject), code, c.name, c.setting, c.change, e.Unanswered}
	if r, due := l.add(k, e.Host, c); due {
		l.log.Warn("refused a client's request", zap.String("kind", string(r.Kind)), zap.String("client", r.ClientID),
			zap.String("user", r.User), zap.String("host", r.Host), zap.String("topic", r.Topic), zap.String("group", r.Group),
			zap.String("subject", r.Subject), zap.String("error", r.Error), zap.String("reason", r.Reason),
			zap.String("setting", r.Setting), zap.Int64("count", r.Count), zap.String("change", r.Change))
	}
}

// Accepted ends the refusals that a client has had in a subject, which now has its schema. A tool may
// learn from a refusal which imports to register first, and that is no problem to report.
func (l *Log) Accepted(e Event) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	client, user, subject := printable(e.ClientID), printable(e.User), printable(e.Subject)
	var ended []key
	for k, r := range l.recent.NewestFirst() {
		if k.subject == subject && k.clientID == client && k.user == user && r.Host == e.Host {
			ended = append(ended, k)
		}
	}
	for _, k := range ended {
		l.recent.Delete(k)
	}
}

// add counts an occurrence, and reports whether it is to be logged.
func (l *Log) add(k key, host string, c cause) (_ report.Refusal, due bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.clock.Elapsed()
	if c.retried && !k.unanswered && !l.persistsLocked(k, now) {
		return report.Refusal{}, false
	}
	list := l.recent
	if k.kind == report.RefusedLogin {
		list = l.logins
	}
	r, known := touch(list, k)
	if !known || now-r.lastAt >= keepFor {
		*r = kept{
			logAt: now, canEnd: c.outage && !k.unanswered,
			Kind: k.kind, ClientID: strings.Clone(k.clientID), User: strings.Clone(k.user), Topic: strings.Clone(k.topic), Group: strings.Clone(k.group),
			Subject: strings.Clone(k.subject), Error: cmp.Or(k.name, kerr.TypedErrorForCode(k.code).Message),
			Setting: c.setting, Change: c.change, Unanswered: k.unanswered,
		}
	}
	r.Host, r.Reason = host, strings.Clone(printable(c.reason))
	r.Count++
	r.lastAt = now
	// The audit log and the transaction coordinator have a line with the cause.
	if k.code == kerr.SaslAuthenticationFailed.Code || k.kind == report.RefusedTransaction {
		return report.Refusal{}, false
	}
	if now < r.logAt || !l.takeLineLocked(now) {
		return report.Refusal{}, false
	}
	r.logAt = now + logInterval
	return r.Refusal, true
}

// touch makes k the newest key and returns its value, which is zero unless k was known.
func touch[V any](list lru.Cache[key, *V], k key) (value *V, known bool) {
	value, known = list.Get(k)
	if known {
		return value, true
	}
	// A cut text would keep the whole of a long one in memory, or alias a buffer that is reused.
	k.clientID, k.user, k.topic, k.group = strings.Clone(k.clientID), strings.Clone(k.user), strings.Clone(k.topic), strings.Clone(k.group)
	k.subject = strings.Clone(k.subject)
	value = new(V)
	list.Put(k, value)
	return value, false
}

func (l *Log) persistsLocked(k key, now time.Duration) bool {
	r, known := touch(l.retried, k)
	if !known || now-r.lastAt > longestPause {
		r.firstAt = now
	}
	r.lastAt = now
	return now-r.firstAt >= persistsAfter
}

// takeLineLocked keeps a client that varies its ID or its topic from flooding the log.
func (l *Log) takeLineLocked(now time.Duration) bool {
	if l.lines == 0 || now >= l.linesEnd {
		l.lines = 0
		l.linesEnd = now + logInterval
	}
	if l.lines == maxLines {
		return false
	}
	l.lines++
	return true
}

// Clear forgets all refusals, so that the next occurrence of each is logged again.
func (l *Log) Clear() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.recent.Clear()
	l.retried.Clear()
	l.logins.Clear()
	l.lines = 0
}

// Recent returns the latest refusals, lost records first and logins last.
func (l *Log) Recent() report.Refusals {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.clock.Elapsed()
	var records, others []report.Refusal
	for _, shown := range unexpired(l.recent, now) {
		if shown.Kind == report.RefusedRecords {
			records = append(records, shown)
		} else {
			others = append(others, shown)
		}
	}
	all := slices.Concat(records, others, unexpired(l.logins, now))
	n := min(len(all), maxReported)
	return report.Refusals{Latest: all[:n], More: len(all) - n}
}

// unexpired returns the refusals of a list that are still reported, newest first.
func unexpired(list lru.Cache[key, *kept], now time.Duration) (all []report.Refusal) {
	for _, r := range list.NewestFirst() {
		if now-r.lastAt >= keepFor {
			break
		}
		shown := r.Refusal
		shown.AgeMs = (now - r.lastAt).Milliseconds()
		shown.Ended = r.canEnd && now-r.lastAt > endedAfter
		all = append(all, shown)
	}
	return all
}

// Report returns the text of report.OfRefusals. api.Deps has released the method.
func (l *Log) Report() string {
	return report.OfRefusals.Configs(l.Recent().Fit())[report.OfRefusals.Name()]
}

// Metrics yields the recent refusals. Those with equal labels are summed, because a page with a
// repeated series is invalid.
func (l *Log) Metrics(yield func(metrics.Refusal, int64) bool) {
	counts := map[metrics.Refusal]int64{}
	for _, r := range l.Recent().Latest {
		counts[metrics.Refusal{Kind: string(r.Kind), ClientID: r.ClientID, Topic: r.Topic, Error: r.Error, Setting: r.Setting}] += r.Count
	}
	for r, count := range counts {
		if !yield(r, count) {
			return
		}
	}
}

// printable cuts a text, and replaces what a terminal would interpret. The result may alias text.
func printable(text string) string { return clean(text[:min(len(text), maxTextBytes)]) }

func clean(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) && r != unicode.ReplacementChar {
			return r
		}
		return '?'
	}, text)
}
