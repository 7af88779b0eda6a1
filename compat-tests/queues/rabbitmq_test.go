package queues

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/client/queue"
	"sluice/compat-tests/sluicetest"
)

// rabbitPrefix returns $RABBITMQ_PREFIX, which is /usr for Debian's package, or else installs
// conda-forge's.
func rabbitPrefix(t testing.TB) string {
	if prefix := os.Getenv("RABBITMQ_PREFIX"); prefix != "" {
		return prefix
	}
	cache, err := os.UserCacheDir()
	must(t)(err)
	prefix := filepath.Join(cache, "sluice", "rabbitmq-4.2.5")
	if _, err := os.Stat(prefix + "/bin/rabbitmq-server"); err != nil {
		sluicetest.Install(t, "RabbitMQ (or set RABBITMQ_PREFIX)", "", "micromamba", "create", "-qy", "-p", prefix, "--override-channels", "-c", "conda-forge", "rabbitmq-server=4.2.5")
	}
	return prefix
}

type rabbit struct {
	url string
	pid int
}

// startRabbit starts RabbitMQ and its own epmd, both on loopback only.
func startRabbit(t testing.TB) rabbit {
	prefix, dir, address := rabbitPrefix(t), t.TempDir(), sluicetest.FreeAddress(t)
	epmd := strconv.Itoa(sluicetest.FreePorts(t, 0))
	must(t)(os.WriteFile(dir+"/rabbitmq.conf", []byte("listeners.tcp.1 = "+address+"\ndistribution.listener.interface = 127.0.0.1\n"), 0o600))
	env := []string{
		"PATH=" + prefix + "/bin:" + os.Getenv("PATH"), "HOME=" + dir, "ERL_EPMD_ADDRESS=127.0.0.1", "ERL_EPMD_PORT=" + epmd,
		"RABBITMQ_NODENAME=test@localhost", fmt.Sprint("RABBITMQ_DIST_PORT=", sluicetest.FreePorts(t, 0)),
		"RABBITMQ_CONFIG_FILE=" + dir + "/rabbitmq.conf", "RABBITMQ_ENABLED_PLUGINS_FILE=" + dir + "/plugins",
		"RABBITMQ_MNESIA_BASE=" + dir, "RABBITMQ_LOG_BASE=" + dir, "RABBITMQ_PID_FILE=" + dir + "/pid",
		"ERL_FLAGS=-kernel inet_dist_use_interface {127,0,0,1}",
		"RABBITMQ_ALLOW_INPUT=1",                                                               // the script then becomes the VM, so that killing it ends the broker
		"RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS=-noinput +sbwt none +sbwtdcpu none +sbwtdio none", // no busy waiting
	}
	sluicetest.StartProgram(t, sluicetest.Program{Name: "epmd", Env: env, Command: []string{prefix + "/bin/epmd"}})
	sluicetest.Until(t, patience, "epmd", func() bool {
		conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", "127.0.0.1:"+epmd)
		return err == nil && conn.Close() == nil
	})
	scripts, _ := filepath.Glob(prefix + "/lib/rabbitmq/*bin/rabbitmq-server")
	if len(scripts) == 0 {
		t.Fatalf("no RabbitMQ under %s", prefix)
	}
	sluicetest.StartProgram(t, sluicetest.Program{Name: "RabbitMQ", Dir: dir, Env: env, Command: scripts[:1]})
	r := rabbit{url: "amqp://" + address}
	sluicetest.Eventually(t, patience, func(context.Context) error {
		conn, err := amqp.Dial(r.url)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	pid, err := os.ReadFile(dir + "/pid")
	must(t)(err)
	must(t)(fmt.Sscan(string(pid), &r.pid))
	return r
}

func (r rabbit) channel(t testing.TB) *amqp.Channel {
	conn, err := amqp.Dial(r.url)
	must(t)(err)
	t.Cleanup(func() { _ = conn.Close() })
	ch, err := conn.Channel()
	must(t)(err)
	must(t)(ch.Confirm(false))
	return ch
}

// binding is one row of the routing table: a queue, and the exchange that it is bound to.
type binding struct {
	exchange string
	queue.Spec
}

func routingTable() []binding {
	table := []binding{{"amq.fanout", queue.Spec{}}, {"amq.direct", queue.Spec{Bind: []string{"a"}}}, {"amq.direct", queue.Spec{Bind: []string{"a.b", "b..a"}}}}
	for patterns := range strings.FieldsSeq("# * *.* #.# *.# #.* a.# #.a a.*.b a.#.b #.a.# *.#.* #.a.#.b a..b a. .# #.*.a a.*,*.b a.#,#.b,b") {
		table = append(table, binding{"amq.topic", queue.Spec{Bind: strings.Split(patterns, ",")}})
	}
	for conditions := range strings.FieldsSeq("p=a p=a,q=b p p,q=a p=,q") {
		for _, anyHeader := range []bool{false, true} {
			table = append(table, binding{"amq.headers", queue.Spec{BindHeaders: strings.Split(conditions, ","), AnyHeader: anyHeader}})
		}
	}
	for i := range table {
		table[i].Name, table[i].Topic, table[i].NoDeadLetters = fmt.Sprint("q", i), "events", true
	}
	return table
}

func (b binding) declare(t *testing.T, ch *amqp.Channel) {
	must(t)(ch.QueueDeclare(b.Name, true, false, false, false, nil))
	arguments := amqp.Table{"x-match": map[bool]string{false: "all", true: "any"}[b.AnyHeader]}
	for _, condition := range b.BindHeaders {
		name, value, hasValue := strings.Cut(condition, "=")
		if arguments[name] = nil; hasValue {
			arguments[name] = value
		}
	}
	for key := range strings.SplitSeq(strings.Join(b.Bind, ","), ",") {
		must(t)(ch.QueueBind(b.Name, key, b.exchange, false, arguments))
	}
}

func TestRouting_MatchesRabbitMQ(t *testing.T) {
	ch, broker, table := startRabbit(t).channel(t), sluicetest.Start(t), routingTable()
	cl := connect(t, broker.Address)
	for _, b := range table {
		b.declare(t, ch)
		must(t)(queue.NewClient(cl).Create(t.Context(), b.Spec))
	}
	words, rng := []string{"a", "b", ""}, rand.New(rand.NewPCG(1, 1))
	keys := slices.Clone(words)
	for i := 0; strings.Count(keys[i], ".") < 3; i++ { // every key of up to four words
		keys = append(keys, keys[i]+".a", keys[i]+".b", keys[i]+".")
	}
	for _, key := range keys {
		r, headers := &kgo.Record{Topic: "events", Key: []byte(key)}, amqp.Table{}
		for _, name := range []string{"p", "q"} {
			if value := words[rng.IntN(3)]; rng.IntN(3) > 0 {
				headers[name], r.Headers = value, append(r.Headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
			}
		}
		must(t)(cl.ProduceSync(t.Context(), r).FirstErr())
		for _, exchange := range []string{"amq.fanout", "amq.direct", "amq.topic", "amq.headers"} {
			confirmation, err := ch.PublishWithDeferredConfirm(exchange, key, false, false, amqp.Publishing{Headers: headers})
			if err != nil || !confirmation.Wait() {
				t.Fatalf("publish: %v", err)
			}
		}
	}
	for _, b := range table {
		var want, got []string
		for {
			message, ok, err := ch.Get(b.Name, true)
			if must(t)(err); !ok {
				break
			}
			want = append(want, message.RoutingKey)
		}
		worker := connect(t, broker.Address, kgo.ShareGroup(b.Name), kgo.ConsumeTopics("events"), kgo.FetchMaxWait(20*time.Millisecond))
		for _, r := range take(t, worker, len(want), kgo.AckAccept) {
			got = append(got, string(r.Key))
		}
		if worker.Close(); len(want) == 0 || !slices.Equal(got, want) {
			t.Errorf("%s %q %q: Sluice delivers %q, RabbitMQ %q", b.exchange, b.Bind, b.BindHeaders, got, want)
		}
		awaitCounts(t, queue.NewClient(cl), b.Name, 0, 0)
	}
}
