package storms

// The quiet application: a producer, a group, a FIFO queue and health checks. Any failed request, lost or
// repeated record, or round that outlasts the clients' request timeout ends it with an error.

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/compat-tests/sluicetest"
)

const (
	quietTopic, quietQueue = "quiet", "quiet-jobs"
	// duplicateDistance exceeds the IDs that a queue keeps when it is out of memory.
	duplicateDistance = 3000
	requestTimeout    = 30 * time.Second
)

type quietApplication struct {
	hosts                    []sluicetest.Host
	producer, member, worker *kgo.Client
	health                   http.Client
	records, jobs            int // sent and received so far

	ctx  context.Context // ends with the first failure that a client would hide by a retry
	fail context.CancelCauseFunc
}

// OnBrokerE2E implements kgo.HookBrokerE2E. The client itself cancels fetches when its assignment changes.
func (a *quietApplication) OnBrokerE2E(broker kgo.BrokerMetadata, key int16, e kgo.BrokerE2E) {
	if err := e.Err(); err != nil && !errors.Is(err, context.Canceled) {
		a.fail(fmt.Errorf("request %d to %s: %w", key, broker.Host, err))
	}
}

// openQuietApplication takes the nodes' addresses, separated by commas.
func openQuietApplication(addresses string) (round func() error, err error) {
	a := &quietApplication{health: http.Client{Transport: &http.Transport{DisableKeepAlives: true}}}
	a.ctx, a.fail = context.WithCancelCause(context.Background())
	for ip := range strings.SplitSeq(addresses, ",") {
		a.hosts = append(a.hosts, sluicetest.Host{IP: ip})
	}
	lost := func(context.Context, *kgo.Client, map[string][]int32) {
		a.fail(errors.New("the group lost its member"))
	}
	for client, options := range map[**kgo.Client][]kgo.Opt{
		&a.producer: {kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression())},
		&a.member:   {kgo.ConsumerGroup("quiet"), kgo.ConsumeTopics(quietTopic), kgo.OnPartitionsLost(lost)},
		&a.worker:   {kgo.ShareGroup(quietQueue), kgo.ConsumeTopics(quietQueue), kgo.FetchMaxWait(100 * time.Millisecond)},
	} {
		*client, err = kgo.NewClient(append(options, kgo.SeedBrokers(a.hosts[0].Broker()), kgo.WithHooks(a))...)
		if err != nil {
			return nil, err
		}
	}
	ctx, cancel := context.WithTimeout(a.ctx, patience)
	defer cancel()
	var first []*kgo.Record
	for ; a.jobs < duplicateDistance; a.jobs++ {
		first = append(first, job(a.jobs))
	}
	return a.round, errors.Join(a.producer.ProduceSync(ctx, first...).FirstErr(), receive(ctx, a.worker, 0, a.jobs))
}

func job(n int) *kgo.Record {
	id := []byte(strconv.Itoa(n))
	return &kgo.Record{Topic: quietQueue, Key: id, Headers: []kgo.RecordHeader{{Key: "dedup-id", Value: id}}}
}

// receive expects exactly the keys of [from, to), in order.
func receive(ctx context.Context, client *kgo.Client, from, to int) error {
	for next := from; next < to; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		for _, r := range fetches.Records() {
			if string(r.Key) != strconv.Itoa(next) {
				return fmt.Errorf("%s delivered %s instead of %d", r.Topic, r.Key, next)
			}
			next++
		}
	}
	return nil
}

func (a *quietApplication) round() error {
	ctx, cancel := context.WithTimeout(a.ctx, requestTimeout)
	defer cancel()
	a.records++
	a.jobs++
	// The record is too large for the requests that never wait.
	record := &kgo.Record{Topic: quietTopic, Key: []byte(strconv.Itoa(a.records - 1)), Value: make([]byte, 16<<10)}
	return errors.Join(
		a.producer.ProduceSync(ctx, record, job(a.jobs-duplicateDistance), job(a.jobs-1)).FirstErr(),
		receive(ctx, a.member, a.records-1, a.records), a.member.CommitUncommittedOffsets(ctx),
		receive(ctx, a.worker, a.jobs-1, a.jobs), a.checkHealth(ctx, a.hosts[a.records%len(a.hosts)]), context.Cause(a.ctx),
	)
}

// checkHealth opens a new connection to both ports.
func (a *quietApplication) checkHealth(ctx context.Context, host sluicetest.Host) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+host.Admin()+"/ready", http.NoBody)
	if err != nil {
		return err
	}
	response, err := a.health.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", request.URL, response.Status)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(host.Broker()))
	if err != nil {
		return err
	}
	defer client.Close()
	return client.Ping(ctx)
}
