package tests

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/mirror/mirroring"
	"sluice/addon/mirror/mirrors"
	"sluice/addon/mirror/status"
	"sluice/addon/registry/schemas"
	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/client/access"
	"sluice/internal/auth/acl"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/mirror/definition"
)

// TestMirrorMigrationModel moves three live applications to another cluster, back, and over again. Stages,
// rehearsals, drills, quotas, ACL changes, restarts and forced stops come in any order. The invariants:
//
//   - Each application has a result for every acknowledged record, unless the audit has named its offset as lost.
//   - It has only one, unless a stop was forced or a broker has restarted.
//   - It finds the schema that each record was written with.
//   - An application that has moved keeps its ACLs, and its fence stays on the source.
//   - Its offsets advance while another application's topic waits for the operator.
func TestMirrorMigrationModel(t *testing.T) {
	t.Parallel()
	for seed := *mirrorFirstSeed; seed < *mirrorFirstSeed+*mirrorSeeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			runMirror(t, 1, func(l mirrorLink) {
				m := &migration{mirrorLink: l, rng: rand.New(rand.NewPCG(uint64(seed), 1))}
				m.registries = map[*brokertest.Cluster]string{l.source: "http://old:8081", l.Cluster: "http://new:8081"}
				for _, name := range []string{"a", "b", "c"} {
					app := &application{name: name, acked: map[string]int64{}}
					l.source.CreateTopic(app.input(), 1)
					l.source.CreateTopic(app.output(), 1)
					l.Must(access.CreateACLs(l.Context(), l.source.Kafka, app.rights()))
					m.apps = append(m.apps, app)
					m.start(app, l.source, true)
					defer func() { app.stop() }()
				}
				for turn := range 3 {
					m.name = fmt.Sprint("turn", turn)
					m.play()
					m.mirrorLink = m.back()
				}
			}, withAuthorizers, func(source, destination *broker.Config) {
				source.SchemaRegistry, destination.SchemaRegistry = "old:8081", "new:8081"
			})
		})
	}
}

type migration struct {
	mirrorLink
	rng        *rand.Rand
	registries map[*brokertest.Cluster]string
	apps       []*application
	mayRepeat  bool // a stop has been forced, or a broker has restarted
}

// application has a producer, and a consumer that writes a result for each record and then commits.
type application struct {
	name string
	home *brokertest.Cluster
	stop func() // returns when both have ended

	// The producer owns these while it runs.
	acked    map[string]int64 // the offset of each value, without those that an audit has named as lost
	written  int
	schema   string
	schemaID int32
}

func (a *application) input() string    { return a.name + ".in" }
func (a *application) output() string   { return a.name + ".out" }
func (a *application) topics() []string { return []string{a.input(), a.output()} }

func (a *application) rights() []acl.Binding {
	return []acl.Binding{mirrorACL(a.name, acl.Topic, a.input(), acl.Allow), mirrorACL(a.name, acl.Group, a.name, acl.Allow)}
}

func (m *migration) start(a *application, home *brokertest.Cluster, producing bool) {
	registry, err := schemas.New(schemas.Options{URL: m.registries[home], HTTP: home.HTTP()})
	m.Must(err)
	ctx, cancel := context.WithCancel(home.Context())
	var running sync.WaitGroup
	a.home = home
	a.stop = func() {
		cancel()
		running.Wait()
	}
	if producing {
		rng := rand.New(rand.NewPCG(m.rng.Uint64(), 0))
		registers := home == m.source // the other registry is read-only
		running.Go(func() { a.produce(ctx, registry, rng, registers) })
	}
	running.Go(func() { a.consume(ctx, registry) })
}

func (a *application) produce(ctx context.Context, registry *schemas.Client, rng *rand.Rand, registers bool) {
	producer := a.home.Client()
	defer producer.Close()
	for ; ctx.Err() == nil; a.home.Pass(time.Duration(rng.IntN(4000)) * time.Millisecond) {
		a.written++
		if name := fmt.Sprint(a.name, a.written); a.schema == "" || registers && rng.IntN(20) == 0 {
			text := fmt.Sprintf(`{"type":"fixed","name":%q,"size":1}`, name)
			if v, err := registry.Register(a.home.Context(), name, schemas.Definition{Text: text}, false); err == nil {
				a.schema, a.schemaID = name, v.ID
			}
		}
		value := fmt.Sprint(a.schema, "/", a.written)
		r := &kgo.Record{Topic: a.input(), Value: append(binary.BigEndian.AppendUint32([]byte{0}, uint32(a.schemaID)), value...)}
		if a.schema != "" && producer.ProduceSync(a.home.Context(), r).FirstErr() == nil {
			a.acked[value] = r.Offset
		}
	}
}

func (a *application) consume(ctx context.Context, registry *schemas.Client) {
	c := a.home
	consumer := c.Client(kgo.ConsumerGroup(a.name), kgo.ConsumeTopics(a.input()), kgo.DisableAutoCommit())
	defer consumer.Close()
	checked := map[string]bool{}
	for ctx.Err() == nil {
		records := consumer.PollFetches(ctx).Records()
		for _, r := range records {
			value := string(r.Value[5:])
			name, _, _ := strings.Cut(value, "/")
			for attempt := 0; !checked[name]; attempt++ {
				v, err := registry.Version(c.Context(), name, 1)
				checked[name] = err == nil && uint32(v.ID) == binary.BigEndian.Uint32(r.Value[1:])
				if !checked[name] && attempt == 20 { // that outlasts a restart
					c.Errorf("%s cannot decode %s: ID %d, %v", a.name, value, v.ID, err)
					return
				}
				c.Pass(time.Duration(attempt) * 100 * time.Millisecond)
			}
			if err := consumer.ProduceSync(c.Context(), &kgo.Record{Topic: a.output(), Value: []byte(value)}).FirstErr(); err != nil {
				c.Errorf("%s cannot write its result: %v", a.name, err)
				return
			}
		}
		_ = consumer.CommitRecords(c.Context(), records...) // a failure only repeats them
	}
}

func (m *migration) waiting() []*application {
	return slices.DeleteFunc(slices.Clone(m.apps), func(a *application) bool { return a.home == m.Cluster })
}

// play moves all applications from the source to the other cluster.
func (m *migration) play() {
	m.createWith(definition.Source{Registry: &definition.Registry{URL: m.registries[m.source]}}, mirror.Spec{Topics: []string{".*"}, ACLs: true})
	m.settle(m.mayRepeat)
	m.Pass(10 * time.Second)
	for len(m.waiting()) > 0 {
		waiting := m.waiting()
		a := waiting[m.rng.IntN(len(waiting))]
		step := m.rng.IntN(9)
		m.Logf("%s: step %d with %s", m.name, step, a.name)
		switch step {
		case 0, 1:
			m.move([]*application{a}, a.topics())
		case 2:
			m.move(waiting, nil)
		case 3, 4:
			m.rehearse(a)
		case 5:
			m.drill(a, len(waiting) == len(m.apps) && m.rng.IntN(2) == 0)
		case 6, 7:
			m.throttle(m.rng.IntN(2) == 0)
		case 8:
			m.mayRepeat = true
			m.Restart(1)
		}
		m.Pass(time.Duration(m.rng.IntN(40)) * time.Second)
	}
	m.throttle(false)
	m.switchOver(mirrors.Stop{})
	for _, a := range m.apps {
		m.check(a)
		revokeAll(m.source, a.name) // the fence must not meet it when it goes back
	}
	for _, a := range m.apps {
		m.start(a, m.Cluster, true)
	}
}

// settle waits until the mirror copies, and accepts what it must discard for that.
func (m *migration) settle(mayDiscard bool) {
	m.await("the copies", func(now mirrors.Mirror) bool {
		if now.State == status.Discards && mayDiscard {
			m.accept(now)
		}
		return now.State == status.Running && len(now.Topics) == 2*len(m.apps)
	})
}

func (m *migration) move(apps []*application, topics []string) {
	force := m.rng.IntN(3) == 0
	if force && m.rng.IntN(2) == 0 { // something is sure to be lost
		m.pause()
		m.Pass(10 * time.Second)
	}
	for _, a := range apps {
		a.stop()
	}
	if !force { // the operator fences them on the source first
		for _, a := range apps {
			m.Must(access.CreateACLs(m.Context(), m.source.Kafka, []acl.Binding{mirrorACL(a.name, acl.Topic, a.input(), acl.Deny)}))
		}
		m.Pass(time.Duration(m.rng.IntN(60)) * time.Second)
	}
	m.mayRepeat = m.mayRepeat || force
	m.Logf("moving %v, by force: %v", topics, force)
	stopped := m.switchOver(mirrors.Stop{Topics: topics, Force: force, LiftFences: !force})
	if topics != nil {
		m.resume()
	}
	audit := m.verify(true)
	for _, a := range apps {
		end := stopped.Partitions[slices.IndexFunc(stopped.Partitions, func(p status.Partition) bool { return p.Topic == a.input() })].End
		named := force && strings.Contains(fmt.Sprint(audit.Findings), fmt.Sprintf("%s-0 has switched over at offset %d,", a.input(), end))
		for value, offset := range a.acked {
			if named && offset >= end {
				delete(a.acked, value)
				a.schema, a.schemaID = m.keptSchema(a)
			}
		}
		if force && strings.Contains(fmt.Sprint(stopped.Audit), "topic "+a.output()+" is behind") { // as the stop advises
			commitOffset(m.Cluster, a.name, a.input(), 0)
		}
		m.start(a, m.Cluster, true)
		revokeAll(m.source, a.name)
		m.Must(access.CreateACLs(m.Context(), m.source.Kafka, []acl.Binding{mirrorACL(a.name, acl.Group, a.name, acl.Deny)}))
	}
	for _, f := range audit.Findings {
		if strings.Contains(f.Detail, "at offset") && strings.Contains(f.Detail, "record") {
			m.Fatalf("the content differs: %s", f)
		}
	}
}

// keptSchema returns an application's first schema, for a producer whose last one may have been lost.
func (m *migration) keptSchema(a *application) (string, int32) {
	registry, err := schemas.New(schemas.Options{URL: m.registries[m.Cluster], HTTP: m.HTTP()})
	m.Must(err)
	v, err := registry.Version(m.Context(), a.name+"1", 1)
	m.Must(err)
	return v.Subject, v.ID
}

// rehearse reads the copy under the application's group.
func (m *migration) rehearse(a *application) {
	rehearsal := m.Client(kgo.ConsumerGroup(a.name), kgo.ConsumeTopics(a.input()))
	defer rehearsal.Close()
	ctx, cancel := context.WithTimeout(m.Context(), 20*time.Second)
	defer cancel()
	for ctx.Err() == nil {
		rehearsal.PollFetches(ctx)
	}
	m.Must(rehearsal.CommitUncommittedOffsets(m.Context()))
}

// drill fails over while the application goes on at the source, writes to the copy, and undoes that.
func (m *migration) drill(a *application, whole bool) {
	topics := a.topics()
	if whole {
		topics = nil
	}
	m.switchOver(mirrors.Stop{Topics: topics, Force: true})
	m.Send(a.output(), "drill")
	if m.rng.IntN(2) == 0 {
		m.Send(a.input(), "drill") // the application could not decode it
	}
	commitOffset(m.Cluster, a.name, a.input(), logRanges(m.Cluster, a.input())[a.input()][0].End)
	m.rejoin(topics...)
	m.Pass(20 * time.Second)
	for _, other := range m.waiting() {
		if other != a {
			reached := committedOffset(m.source, other.name, other.input())
			m.Eventually("the offset of "+other.name, func() bool { return committedOffset(m.Cluster, other.name, other.input()) >= reached })
		}
	}
	m.settle(true)
}

func (m *migration) throttle(on bool) {
	altered, err := m.source.Admin.AlterClientQuotas(m.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: new(mirroring.ClientID)}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: 2000, Remove: !on}},
	}})
	m.Must(err)
	m.Must(altered[0].Err)
}

// check lets an application finish its input, and leaves it stopped.
func (m *migration) check(a *application) {
	a.stop()
	m.start(a, m.Cluster, false)
	m.Pass(time.Minute)
	a.stop()
	results := map[string]int{}
	for word := range strings.FieldsSeq(committedValues(m.Cluster, a.output())) {
		_, value, _ := strings.Cut(word, ":")
		results[value]++
	}
	for value, offset := range a.acked {
		if count := results[value]; count == 0 || count > 1 && !m.mayRepeat {
			m.Fatalf("%s: %s has %d results for %s at offset %d", m.name, a.name, count, value, offset)
		}
	}
	rights := aclsOf(m.Cluster, a.name)
	slices.SortFunc(rights, acl.Binding.Compare)
	if len(a.acked) == 0 || !slices.Equal(rights, a.rights()) {
		m.Fatalf("%s: %s has %d acknowledged records, and the ACLs %v", m.name, a.name, len(a.acked), rights)
	}
}
