package sqs

import (
	"cmp"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/sqs/attribute"
	"sluice/addon/sqs/sqswire"
	queueclient "sluice/client/queue"
	"sluice/protocol/ext/queuewire"
	"sluice/replication/metadata"
)

// queue is a queue as one version of the metadata describes it. It is immutable.
type queue struct {
	name string
	attribute.Settings
	headers sqswire.Headers
	delayMs int64             // Delay, but exact
	configs map[string]string // of its group
	// own is the topic with its name, to which messages are sent. It is nil if the queue only reads
	// topics that it shares with others.
	own *metadata.Topic
}

// target is the parameter that names a queue in most actions.
type target struct {
	QueueURL string `json:"QueueUrl"`
}

// orAt names the queue by the path of a request, unless the parameter does.
func (t *target) orAt(path string) { t.QueueURL = cmp.Or(t.QueueURL, strings.Trim(path, "/")) }

func (c *call) url(queue string) string {
	return c.origin + "/" + attribute.Account + "/" + url.PathEscape(queue)
}

// name returns the last segment of the URL. Only that counts, because frameworks build URLs themselves.
func (t target) name() (string, error) {
	if t.QueueURL == "" {
		return "", sqswire.Missing("QueueUrl")
	}
	path := strings.TrimSuffix(t.QueueURL, "/")
	name, err := url.PathUnescape(path[strings.LastIndexByte(path, '/')+1:])
	if err != nil {
		return "", sqswire.ErrNoQueue
	}
	return name, nil
}

// resolve is find for a URL.
func (c *call) resolve(t target) (*queue, error) {
	name, err := t.name()
	if err != nil {
		return nil, err
	}
	return c.find(name)
}

// find returns a queue that the caller may know of.
func (c *call) find(name string) (*queue, error) {
	if err := c.requireSight(name); err != nil {
		return nil, err
	}
	var q *queue
	exists, err := c.confirm("the queue exists", func() bool {
		q = c.lookUp(name)
		return q != nil
	})
	if !exists {
		return nil, cmp.Or[error](err, sqswire.ErrNoQueue)
	}
	return q, nil
}

func groupConfigs(image *metadata.Image, name string) map[string]string {
	return image.Configs(metadata.ConfigResource{Type: metadata.GroupResource, Name: name})
}

func topicConfigs(image *metadata.Image, name string) map[string]string {
	return image.Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: name})
}

// lookUp returns a queue, or nil if there is none.
func (s *Server) lookUp(name string) *queue {
	image := s.Image()
	if q := s.queues.get(image, name); q != nil {
		return q
	}
	broker, configs := s.Config(), groupConfigs(image, name)
	features := broker.Queue(configs)
	if features == nil {
		return nil
	}
	q := &queue{name: name, configs: configs, delayMs: features.DelayMs}
	q.own, _ = image.Topic(name)
	q.Settings = attribute.FromConfigs(broker, configs, func(target string) bool {
		// DeleteQueue keeps the topic of a dead-letter queue, and its sources go on writing to it.
		return broker.Queue(groupConfigs(image, target)) != nil || topicConfigs(image, target)[queuewire.Owner] == target
	})
	if q.Created != 0 && q.own == nil {
		return nil // see queuewire.CreatedBySQS
	}
	q.headers = sqswire.Headers{Delay: features.DelayHeader, Dedup: features.DedupHeader, TTL: features.TTLHeader}
	if q.FIFO {
		q.headers.Dedup = cmp.Or(q.headers.Dedup, queueclient.DedupHeader)
	}
	s.queues.put(image, q)
	return q
}

// topics returns the topics from which the caller receives. Only the group's coordinator knows those
// of a queue that did not get a topic of its own.
func (c *call) topics(q *queue) (topics []*metadata.Topic, err error) {
	image := c.Image()
	names := []string{q.name}
	if q.own == nil || q.Created == 0 && topicConfigs(image, q.name)[queuewire.Owner] != q.name {
		names, err = c.subscribedTopics(q.name)
	}
	for _, name := range names {
		if t, exists := image.Topic(name); exists {
			topics = append(topics, t)
		}
	}
	if len(topics) == 0 {
		return nil, cmp.Or(err, sqswire.ErrNoQueue)
	}
	return topics, nil
}

func (c *call) subscribedTopics(name string) (topics []string, err error) {
	key := subscriber{name, c.user.Name}
	if topics = c.queues.subscription(key, c.Clock.Elapsed()); len(topics) > 0 {
		return topics, nil
	}
	err = c.withKafka(func(kafka *kgo.Client) (err error) {
		topics, err = queueclient.NewClient(kafka).Topics(c.ctx, name)
		return err
	})
	c.queues.putSubscription(key, topics, c.Clock.Elapsed())
	return topics, err
}

// start starts a queue whose group or topic has been deleted, or whose creation was interrupted. It
// returns only a refusal of this caller, as a temporary error because another caller may succeed.
func (c *call) start(q *queue) error {
	err := c.withQueues(func(queues *queueclient.Client) error { return queues.TryStart(c.ctx, q.name) })
	if err == nil || !sqswire.ErrorFrom(err).SenderFault() {
		return nil
	}
	return sqswire.Unavailable.Errorf("The queue is not started, and this request cannot start it: %v", err)
}

// subscriptionLifetime is how long the topics of a queue are used without asking its coordinator again.
const subscriptionLifetime = 5 * time.Second

// A subscriber includes the user, because the coordinator lists only the topics that it may describe.
type subscriber struct{ queue, user string }

// queueCache saves parsing a queue's configs, and asking for its topics, on every request.
type queueCache struct {
	mu     sync.Mutex
	image  *metadata.Image // from which all of byName come
	byName map[string]*queue

	expiry        time.Duration // of all subscriptions, as a reading of Clock.Elapsed
	subscriptions map[subscriber][]string
}

func (qc *queueCache) get(image *metadata.Image, name string) *queue {
	qc.mu.Lock()
	defer qc.mu.Unlock()
	if qc.image != image {
		return nil
	}
	return qc.byName[name]
}

func (qc *queueCache) put(image *metadata.Image, q *queue) {
	qc.mu.Lock()
	defer qc.mu.Unlock()
	if qc.image != image {
		qc.image = image
		qc.byName = map[string]*queue{}
	}
	qc.byName[q.name] = q
}

func (qc *queueCache) subscription(key subscriber, now time.Duration) []string {
	qc.mu.Lock()
	defer qc.mu.Unlock()
	if now >= qc.expiry {
		return nil
	}
	return qc.subscriptions[key]
}

func (qc *queueCache) putSubscription(key subscriber, topics []string, now time.Duration) {
	qc.mu.Lock()
	defer qc.mu.Unlock()
	if now >= qc.expiry {
		qc.expiry = now + subscriptionLifetime
		qc.subscriptions = map[subscriber][]string{}
	}
	qc.subscriptions[key] = topics
}
