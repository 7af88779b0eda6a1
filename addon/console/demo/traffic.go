package demo

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/registry/schemas"
	"sluice/client/queue"
)

// A stream is the sample traffic of one topic of an imaginary shop.
type stream struct {
	topic
	producer  string
	perSecond float64                      // on average
	value     func(customer string) string // as JSON
	schemas   []schemas.Definition         // the versions of the values' schema, if they have one
}

var streams = []stream{
	{
		topic:    topic{"orders", 3, []group{{name: "billing", members: 2}, {name: "shipping", members: 1, work: 100 * time.Millisecond}}},
		producer: "checkout", perSecond: 8,
		value: func(customer string) string {
			return fmt.Sprintf(`{"item":%q,"quantity":%d,"price":%d.90,"customer":%q,"order_id":%d}`,
				oneOf("kettle", "lamp", "notebook", "umbrella"), 1+rand.N(4), 5+rand.N(90), customer, rand.Int64())
		},
	},
	{
		topic:    topic{"page-views", 2, []group{{name: "analytics", members: 1, work: 65 * time.Millisecond}}},
		producer: "storefront", perSecond: 12,
		value: func(string) string {
			return fmt.Sprintf(`{"path":%q,"load_ms":%d}`, oneOf("/", "/search", "/cart", "/checkout"), 20+rand.N(400))
		},
	},
	{
		topic:    topic{"emails", 1, []group{{name: "mailer", members: 2, share: true, work: 700 * time.Millisecond}}},
		producer: "notifier", perSecond: 2,
		value: func(customer string) string {
			domain := "example.com"
			if rand.N(15) == 0 {
				domain = undeliverable
			}
			return fmt.Sprintf(`{"to":"%s@%s","template":%q}`, customer, domain, oneOf("receipt", "shipped", "welcome"))
		},
	},
	{
		topic:    topic{"shipments", 1, []group{{name: "tracking", members: 1}}},
		producer: "warehouse", perSecond: 2, schemas: shipmentSchemas,
		value: func(customer string) string {
			return fmt.Sprintf(`{"customer":%q,"status":%q,"weight_grams":%d,"carrier":%q}`,
				customer, oneOf("PACKED", "SHIPPED", "DELIVERED"), 100+rand.N(4000), oneOf("post", "courier"))
		},
	},
	{
		name: "stock", partitions: 1,
		producer: "inventory", perSecond: 0.1, schemas: stockSchemas,
		value: func(string) string {
			return fmt.Sprintf(`{"item":%q,"quantity":%d,"warehouses":[%q]}`, oneOf("kettle", "lamp", "notebook", "umbrella"), 1+rand.N(500), oneOf("north", "south"))
		},
	},
}

// undeliverable marks the emails that end up as dead letters.
const undeliverable = "example.invalid"

// wavePeriod is the cycle of the producers' rates. At its peak the slow groups fall behind.
const wavePeriod = 20 * time.Second

func oneOf(choices ...string) string { return choices[rand.N(len(choices))] }

func (d *Demo) startTrafficLocked(ctx context.Context, registry *schemas.Client) error {
	for _, s := range streams {
		if _, err := d.createLocked(ctx, s.topic); err != nil {
			return err
		}
		if len(s.groups) > 0 && s.groups[0].share {
			g := s.groups[0]
			spec := queue.Spec{Name: g.name, Topic: s.name, MaxDeliveries: 2, Backoff: 3 * time.Second}
			if _, err := queue.NewClient(d.admin).Create(ctx, spec); err != nil {
				return fmt.Errorf("creating queue %s: %w", g.name, err)
			}
		}
		if _, err := d.consumeLocked(ctx, s.topic, deliver); err != nil {
			return err
		}
		producer, err := d.newClientLocked(s.producer, kgo.MaxBufferedRecords(100))
		if err != nil {
			return err
		}
		encode, err := newEncoder(ctx, registry, s)
		if err != nil {
			return err
		}
		d.running.Go(func() { d.produce(producer, s, encode) })
	}
	return nil
}

func deliver(_ string, r *kgo.Record) kgo.AckStatus {
	if bytes.Contains(r.Value, []byte(undeliverable)) {
		return kgo.AckRelease
	}
	return kgo.AckAccept
}

func (d *Demo) produce(producer *kgo.Client, s stream, encode encoder) {
	for elapsed, gap := time.Duration(0), time.Duration(0); d.pause(gap); elapsed += gap {
		customer := fmt.Sprintf("customer-%d", 100+rand.N(60))
		value, err := encode([]byte(s.value(customer)))
		if err != nil { // newEncoder has tried a sample
			return
		}
		producer.Produce(d.ctx, &kgo.Record{
			Topic: s.name, Key: []byte(customer), Value: value,
			Headers: []kgo.RecordHeader{{Key: "region", Value: []byte(oneOf("eu", "us", "apac"))}},
		}, nil)
		wave := 1 + 0.7*math.Sin(2*math.Pi*elapsed.Seconds()/wavePeriod.Seconds())
		gap = time.Duration(float64(time.Second) / (s.perSecond * wave))
	}
}
