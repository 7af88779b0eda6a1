package tests

// Applying file A and then file B must behave as B alone, for every key that B has, and the other keys must keep
// their effect. So the model is one file with the keys of both. Where that is impossible, B must be refused.

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/mirror/mirrors"
	"sluice/addon/registry/schemas"
	"sluice/addon/setup"
	"sluice/addon/setup/provision"
)

var editSeeds = flag.Int("edit-seeds", 1, "pairs of files for each kind of entry; some get more")

// An entry has a YAML fragment for each of its settings. Those of configs begin with "configs.".
type entry map[string]string

type entryKind struct {
	file     string              // with %s for the entry's keys
	settings map[string][]string // the fragments of each; "" leaves it out
	// merge corrects the model where one key implies another. It may be nil.
	merge   func(a, b, merged entry)
	refusal string // a pattern for the errors that are right
	warning string // one in the plan of B that says why the cluster differs from the model, or ""
	// write stores a record under A, and returns the check that it still reads the same. It may be nil.
	write   func(w *provisioned) (check func())
	observe func(w *provisioned) string
}

var entryKinds = map[string]entryKind{
	"queues": {
		file: "topics: [{name: shared}]\nqueues: [{name: q, %s}, {name: failed}]",
		settings: map[string][]string{
			"topic":          {"", "", "", "", "", "", "", "", "", "", "", "topic: shared"},
			"delete-on-ack":  {"", "delete-on-ack: true", "delete-on-ack: false"},
			"fifo":           {"", "fifo: true", "fifo: false"},
			"delay":          {"", "delay: 0s", "delay: 3s"},
			"backoff":        {"", "backoff: 0s, max-backoff: 0s", "backoff: 2s, max-backoff: 0s", "backoff: 1s, max-backoff: 2s"},
			"ttl":            {"", "ttl: 0s", "ttl: 200s"},
			"lock":           {"", "lock: 0s", "lock: 5s", "lock: 20s", "lock: 70s", "configs.share.record.lock.duration.ms: 25000"},
			"max-deliveries": {"", "max-deliveries: 1", "max-deliveries: 3", "max-deliveries: 12", "max-deliveries: -1"},
			"bind":           {"", "bind: []", "bind: '*.eu'"},
			"bind-header":    {"", "bind-header: [], match-any: false", "bind-header: [x, y], match-any: false", "bind-header: [x, y], match-any: true"},
			"dead letters": {
				"", "no-dead-letters: true", "no-dead-letters: false", "dead-letter-topic: dlq.q", "dead-letter-topic: dlq.other", "dead-letter-queue: failed",
			},
		},
		merge: func(a, b, merged entry) {
			off := a["dead letters"] == "no-dead-letters: true"
			switch limited := a["max-deliveries"] == "max-deliveries: -1" && merged["max-deliveries"] != a["max-deliveries"]; {
			case off && b["dead letters"] == "" && limited: // only B's own key may make it drop jobs
				delete(merged, "dead letters")
			case !off && b["dead letters"] == "no-dead-letters: false":
				merged["dead letters"] = a["dead letters"]
			}
		},
		refusal: "keeps reading|not the queue's own",
		observe: (*provisioned).observeQueue,
	},
	"topics": {
		file: "topics: [{name: t, %s}]",
		settings: map[string][]string{
			"partitions": {"", "partitions: 2", "partitions: 3"},
			"size":       {"", "configs.max.message.bytes: 1000", "configs.max.message.bytes: 01000000", "configs.max.message.bytes: null"},
			"schema":     {"", attached("a", "b"), attached("a", "b"), attached("b", "a"), attached("a", "b", "c")},
			"policy":     {"", "configs.cleanup.policy: compact", "configs.cleanup.policy: delete", "configs.cleanup.policy: ~"},
		},
		refusal: "cannot shrink|would change what the topic's records say",
		write:   (*provisioned).writeWithAttached,
		observe: (*provisioned).observeWrites,
	},
	"brokers": {
		file:     "topics: [{name: t}]\nbrokers: [{name: default, %s}]",
		settings: map[string][]string{"size": {"", "configs.message.max.bytes: 1000", "configs.message.max.bytes: 1MB", "configs.message.max.bytes: null"}},
		observe:  (*provisioned).observeWrites,
	},
	"groups": {
		file:     "topics: [{name: t, values: [old]}]\ngroups: [{name: g, %s}]",
		settings: map[string][]string{"start": {"", "configs.share.auto.offset.reset: earliest", "configs.share.auto.offset.reset: latest", "configs.share.auto.offset.reset: null"}},
		observe: func(w *provisioned) string {
			worker := w.Worker("g", "t")
			return fmt.Sprint(len(w.Poll(worker)) + len(w.Poll(worker)))
		},
	},
	"client-metrics": {
		file:     "client-metrics: [{name: m, %s}]",
		settings: map[string][]string{"interval": {"configs.interval.ms: 1000", "configs.interval.ms: 2000"}, "metrics": {"", "configs.metrics: [a., b.]", "configs.metrics: c."}},
		observe: func(w *provisioned) string {
			r, err := new(kmsg.GetTelemetrySubscriptionsRequest).RequestWith(w.Context(), w.Client())
			w.Must(err)
			return fmt.Sprint(r.PushIntervalMillis, slices.Sorted(slices.Values(r.RequestedMetrics)))
		},
	},
	"users": {
		file: "users: [{name: bob, %s}]",
		settings: map[string][]string{
			"password":   {"password-env: PASSWORD_BOB", "password-env: PASSWORD_ALICE"},
			"mechanisms": {"mechanisms: SCRAM-SHA-256", "mechanisms: SCRAM-SHA-512", "mechanisms: [SCRAM-SHA-256, SCRAM-SHA-512]"},
			"iterations": {"", "", "iterations: 4096", "iterations: 4097"},
		},
		observe: func(w *provisioned) string { return w.logins("bob", "a") + w.logins("bob", "b") },
	},
	"acls": {
		file: "topics: [{name: pay, values: [v]}, {name: payroll, values: [v]}, {name: other, values: [v]}]\n" +
			"users: [{name: bob, password-env: PASSWORD_BOB}]\nacls: [{%s}]",
		settings: map[string][]string{
			"user":       {"user: bob", "user: bob", "user: bob", "user: ann"},
			"topics":     {"topics: pay", "topics: pay", "topics: pay, prefixed: true", "topics: [pay, other]", "topics: payroll", "topics: '*'"},
			"permission": {"allow: write", "allow: describe", "allow: consume", "allow: [write, describe_configs]", "allow: all", "deny: write", "deny: all"},
			"hosts":      {"hosts: []", "hosts: []", "hosts: 192.0.2.1"},
		},
		refusal: "--replace-acls",
		// A DENY of A that takes away only a part of what B allows stays, as any entry that B leaves out does.
		warning: "also has DENY",
		observe: (*provisioned).observeRights,
	},
	"quotas": {
		file:     "topics: [{name: t}]\nquotas: [{client-id: app, %s}]",
		settings: map[string][]string{"rate": {"producer_byte_rate: 1000", "producer_byte_rate: 1GB", "producer_byte_rate: null"}},
		observe: func(w *provisioned) string {
			app, began := w.Client(kgo.ClientID("app"), kgo.ProducerBatchCompression(kgo.NoCompression())), time.Now()
			for range 2 {
				w.Must(app.ProduceSync(w.Context(), &kgo.Record{Topic: "t", Value: make([]byte, 15_000)}).FirstErr())
			}
			return fmt.Sprint("throttled: ", time.Since(began) > time.Second)
		},
	},
	"schemas": {
		file: "topics: [{name: t}]\nschemas: [{subject: t-value, %s}]",
		settings: map[string][]string{
			"schema": {
				`schema: '"int"'`, `schema: '"long"'`, `schema: '"string"'`,
				`schema: '"int"'}, {subject: t-value, schema: '"long"'`, `schema: '"long"'}, {subject: t-value, schema: '"int"'`,
				`id: 7, schema: '"int"'`, `id: 7, schema: '"int"'}, {subject: t-value, id: 8, schema: '"long"'`,
				`id: 7, schema: '"int"'}, {subject: t-value, id: 9, schema: '"string"'`,
			},
			"compatibility": {"", "compatibility: none", "compatibility: backward"},
		},
		refusal: "breaks the compatibility",
		write:   (*provisioned).writeWithLatest,
		observe: func(w *provisioned) string { return w.observeSubject("t-value") },
	},
	"registry": {
		file: `schemas: [{subject: s, schema: '"int"'}]` + "\nregistry: [{subject: s, %s}]",
		settings: map[string][]string{
			"compatibility": {"", "compatibility: none", "compatibility: full"},
			"mode":          {"", "mode: readonly", "mode: readwrite"},
		},
		refusal: "with mode READWRITE",
		observe: func(w *provisioned) string { return w.observeSubject("s") },
	},
	"mirrors": { // what the brokers report that they copy, since there is no source
		file: "mirrors: [{name: m, from: 'localhost:1', %s}]",
		settings: map[string][]string{
			"topics":   {"topics: a", "topics: [a, b]"},
			"exclude":  {"exclude: []", "exclude: b"},
			"groups":   {"", "exclude-groups: []", "exclude-groups: g"},
			"throttle": {"throttle: 0", "throttle: 1MB"},
			"acls":     {"acls: true", "acls: false"},
			"purges":   {"", "follow-purges: all", "follow-purges: none"},
			"registry": {"schema-registry: 'http://localhost:2'", "schema-registry: 'http://localhost:3'"},
		},
		observe: func(w *provisioned) string {
			m, err := mirrors.Describe(w.Context(), w.Kafka, "m")
			w.Must(err)
			return fmt.Sprintf("%+v %s", m.Spec, m.Registry)
		},
	},
}

func (k entryKind) draw(r *rand.Rand) entry {
	e := entry{}
	for _, name := range slices.Sorted(maps.Keys(k.settings)) {
		if fragment := pick(r, k.settings[name]...); fragment != "" {
			e[name] = fragment
		}
	}
	return e
}

func (k entryKind) text(e entry) string {
	var keys, configs []string
	for _, fragment := range slices.Sorted(maps.Values(e)) {
		if config, isConfig := strings.CutPrefix(fragment, "configs."); isConfig {
			configs = append(configs, config)
		} else if fragment != "" {
			keys = append(keys, fragment)
		}
	}
	if len(configs) > 0 {
		keys = append(keys, "configs: {"+strings.Join(configs, ", ")+"}")
	}
	return fmt.Sprintf(k.file, strings.Join(keys, ", "))
}

func TestApply_AnEditBehavesLikeANewFile(t *testing.T) {
	t.Parallel()
	var sections strings.Builder
	if err := setup.WriteJSONSchema(&sections); err != nil {
		t.Fatal(err)
	}
	for _, section := range regexp.MustCompile(`(?m)^    "([a-z-]+)": \{`).FindAllStringSubmatch(sections.String(), -1) {
		kind, covered := entryKinds[section[1]]
		if !covered {
			t.Fatalf("the section %s has no entryKind", section[1])
		}
		seeds := *editSeeds
		seeds *= cmp.Or(map[string]int{"queues": 10, "acls": 10, "schemas": 10, "topics": 5, "users": 3}[section[1]], 1)
		for seed := range seeds {
			t.Run(fmt.Sprint(section[1], "/", seed), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) { kind.check(t, rand.New(rand.NewPCG(uint64(seed), 131))) })
			})
		}
	}
}

func (k entryKind) check(t *testing.T, r *rand.Rand) {
	a, b := k.draw(r), k.draw(r)
	edited := startProvisioned(t, 1, "")
	for k.refuses(edited, a) {
		a = k.draw(r)
	}
	t.Logf("A:\n%s\nB:\n%s", k.text(a), k.text(b))
	edited.apply(k.text(a))
	merged := maps.Clone(a)
	edited.replaceACLs = r.IntN(2) == 0
	checkRecord := func() {}
	if k.write != nil {
		checkRecord = k.write(edited)
	}
	if !k.refuses(edited, b) {
		if said := edited.apply(k.text(b)); k.warning != "" && strings.Contains(said, k.warning) {
			edited.replaceACLs = true // as the warning advises
			edited.apply(k.text(b))
		}
		again, err := edited.plan(k.text(b))
		edited.Must(err)
		edited.Equal(again.Steps, "[]")
		maps.Copy(merged, b)
		if k.merge != nil {
			k.merge(a, b, merged)
		}
	}
	edited.Converge()
	checkRecord()
	got := k.observe(edited)
	edited.Stop()

	fresh := startProvisioned(t, 1, "")
	if k.write != nil && k.refuses(fresh, merged) { // the order of B's versions may suit only a subject that has them
		return
	}
	fresh.apply(k.text(merged))
	fresh.Converge()
	t.Logf("the model:\n%s\nbehaves so:\n%s", k.text(merged), got)
	fresh.equal(got, k.observe(fresh))
}

// refuses is true if `apply --check` could never pass. It fails the test for any other error than one of k.refusal.
func (k entryKind) refuses(w *provisioned, e entry) bool {
	plan, err := w.plan(k.text(e))
	if err != nil && (k.refusal == "" || !regexp.MustCompile(k.refusal).MatchString(err.Error())) {
		w.Fatalf("%s: %v", k.text(e), err)
	}
	return err != nil || len(plan.Overtaken) > 0
}

func (w *provisioned) observeWrites() string {
	admin, producer := kadm.NewClient(w.Kafka), w.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	topics, err := admin.ListTopics(w.Context(), "t")
	w.Must(err)
	large := producer.ProduceSync(w.Context(), &kgo.Record{Topic: "t", Key: []byte("k"), Value: make([]byte, 2000)}).FirstErr()
	keyless := producer.ProduceSync(w.Context(), &kgo.Record{Topic: "t"}).FirstErr()
	return fmt.Sprint(len(topics["t"].Partitions), large == nil, keyless == nil)
}

func (w *provisioned) observeSubject(subject string) string {
	latest, err := w.registry.Version(w.Context(), subject, schemas.Latest)
	w.Must(err)
	_, err = w.registry.Register(w.Context(), subject, schemas.Definition{Type: latest.Type, Text: `"boolean"`}, false)
	return fmt.Sprint(latest.Text, err == nil)
}

// observeQueue reports what becomes of jobs that fail, that hang, and that nobody takes.
func (w *provisioned) observeQueue() string {
	ctx := w.Context()
	topics, err := w.Queues.Topics(ctx, "q")
	w.Must(err)
	send := func(value, key string, headers ...string) {
		r := &kgo.Record{Topic: topics[0], Key: []byte(key), Value: []byte(value)}
		for _, name := range headers {
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: name, Value: []byte("1")})
		}
		w.Must(w.Kafka.ProduceSync(ctx, r).FirstErr())
	}
	// A FIFO queue would prolong the locks of a large fetch by the pace of its worker, which varies.
	worker := w.Worker("q", topics[0], kgo.FetchMaxWait(time.Second), kgo.ShareMaxRecords(10))
	w.Poll(worker) // it joins
	send("fails", "a.eu", "x", "y")
	send("follows", "a.eu", "x", "y", "dedup-id")
	send("repeats", "b.eu", "x", "y", "dedup-id")
	send("other key", "c.us", "x", "y")
	send("one header", "d.eu", "x")
	send("no header", "e.eu")
	lines := []string{fmt.Sprint("deliveries at ", w.deliveries(worker))}
	w.Must(w.Queues.Purge(ctx, "q"))

	send("hangs", "f.eu", "x", "y")
	for len(w.Poll(worker)) == 0 { //nolint:revive // it waits for the queue's delay
	}
	lock := 0
	for timeouts := int64(0); timeouts == 0; lock += 5 {
		w.Pass(5*time.Second + 10*time.Millisecond)
		d, err := w.Queues.Describe(ctx, "q")
		w.Must(err)
		timeouts = d.LockTimeouts
	}
	w.Pass(time.Second)
	lines = append(lines, fmt.Sprint("lock ", lock))
	w.Must(w.Queues.Purge(ctx, "q"))
	worker.Close()

	send("waits", "g.eu", "x", "y")
	w.Pass(11 * time.Minute) // a FIFO queue keeps finished jobs for two deduplication windows
	w.Poll(w.Worker("q", topics[0]))
	admin := kadm.NewClient(w.Kafka)
	lines = append(lines, fmt.Sprint("deleted ", w.SumOf(admin.ListStartOffsets(ctx, topics[0])) > 0))
	for _, topic := range []string{"dlq.q", "dlq.other", "failed"} {
		ends, _ := admin.ListEndOffsets(ctx, topic) // it may not exist
		lines = append(lines, fmt.Sprint(topic, " ", max(ends[topic][0].Offset, 0)))
	}
	d, err := w.Queues.Describe(ctx, "q")
	w.Must(err)
	return strings.Join(append(lines, fmt.Sprint("unfinished ", d.Total())), "\n")
}

// deliveries returns the seconds at which each job arrives. The job "fails" does so 13 times.
func (w *provisioned) deliveries(worker *kgo.Client) map[string][]int {
	seconds, began := map[string][]int{}, time.Now()
	ctx, cancel := context.WithTimeout(w.Context(), 40*time.Second)
	defer cancel()
	for ctx.Err() == nil {
		for _, r := range worker.PollFetches(ctx).Records() {
			job := string(r.Value)
			seconds[job] = append(seconds[job], int(time.Since(began).Round(time.Second).Seconds()))
			if job == "fails" && len(seconds[job]) <= 13 {
				r.Ack(kgo.AckRelease)
			} else {
				r.Ack(kgo.AckAccept)
			}
		}
		w.Must(worker.FlushAcks(w.Context()))
	}
	return seconds
}

func TestApply_RefusesWhatItCannotDo(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := startProvisioned(t, 3, "")
		w.apply(`
topics: [{name: t, partitions: 2, replicas: 2}, {name: full, replicas: 3}]
queues: [{name: own}, {name: reader, topic: t}]
acls: [{user: bob, deny: read, topics: t}]`)
		for file, want := range map[string]string{
			"topics: [{name: t, partitions: 1}]":                      "cannot shrink",
			"topics: [{name: t, replicas: 3}]":                        "reassign start t --replicas 3",
			"topics: [{name: own, configs: {retention.ms: 30d}}]":     "belongs to the queue",
			"queues: [{name: own, topic: t}]":                         "keeps reading own",
			"queues: [{name: reader, partitions: 2}]":                 "keeps reading t",
			"queues: [{name: t, delete-on-ack: true}]":                "not the queue's own",
			"queues: [{name: reader, topic: t, delete-on-ack: true}]": "not the queue's own",
			"acls: [{user: bob, allow: read, topics: t}]":             "keeps DENY READ",
		} {
			_, err := w.plan(file)
			w.Contains(err, want)

			// A broker starts with such a file.
			f, err := setup.ReadFrom(strings.NewReader(file), "f")
			w.Must(err)
			plan, err := w.target().Plan(w.Context(), f, provision.Options{Lenient: true})
			w.Must(err)
			w.Contains(plan.Notes, want)
		}
		for file, want := range map[string]string{
			"topics: [{name: full, replicas: 5}]":                                               "no more brokers",
			"topics: [{name: dlq.own, configs: {retention.ms: 30d}}]":                           "update topic dlq.own",
			"queues: [{name: reader, ttl: 1h}]":                                                 "update queue reader",
			"acls: [{user: bob, allow: read, topics: t}, {user: bob, deny: read, topics: [t]}]": "create acl",
		} {
			w.Contains(w.apply(file), want)
		}
	})
}

func TestApply_WarnsOfJobsThatAnEditDropsOrReorders(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := startProvisioned(t, 1, "")
		w.apply("queues: [{name: q, fifo: true, ttl: 1h, values: [dies, a, b]}, {name: idle, fifo: true}, {name: unordered, values: [a]}]")
		worker := w.Worker("q", "q", kgo.ShareMaxRecords(1), kgo.ShareMaxRecordsStrict())
		w.Take(worker, "dies", kgo.AckReject)
		worker.Close()
		w.Pass(time.Second)
		for keys, want := range map[string]string{
			"q, ttl: 1m":                          "may make dead letters of 2 waiting jobs: those older than 1m",
			"q, ttl: 1m, no-dead-letters: true":   "may drop 2 waiting jobs",
			"q, no-dead-letters: true":            "drops a job after its last delivery",
			"q, dead-letter-topic: dlq.other":     "leaves 1 dead letter in topic dlq.q",
			"q, fifo: false":                      "may run 2 waiting jobs out of their keys' order",
			"q, bind: a":                          "may skip 2 waiting jobs for good",
			"q, bind-header: a":                   "may skip 2 waiting jobs for good",
			"q, partitions: 2":                    "may run a key's new jobs before 2 waiting jobs",
			"q, ttl: 2h, max-deliveries: 2":       "[]",
			"idle, ttl: 1m, fifo: false, bind: a": "[]",
			"idle, partitions: 2":                 "[]",
			"unordered, partitions: 2":            "[]",
		} {
			plan, err := w.plan("queues: [{name: " + keys + "}]")
			w.Must(err)
			w.Contains(fmt.Sprint(keys, ": ", plan.Notes), want)
		}
	})
}

// Without a retention of its own, the topic would keep finished jobs for ever.
func TestApply_EndsDeleteOnAckWithTheBrokersRetention(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := startProvisioned(t, 1, "")
		w.apply("queues: [{name: q, delete-on-ack: true}]\nbrokers: [{name: default, configs: {log.retention.ms: 1d}}]")
		w.equal(w.apply("queues: [{name: q, delete-on-ack: false}]"), "update topic q: sluice.delete.on.ack.enable=false")
	})
}
