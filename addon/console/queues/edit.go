package queues

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/addon/console/call"
	"sluice/addon/setup"
	"sluice/addon/setup/provision"
	"sluice/client/queue"
	"sluice/protocol/ext/queuewire"
)

// queueEdit has only the settings that the user has changed, so it undoes nobody else's edit.
type queueEdit struct {
	queueName
	queueSettings
	DefaultDeliveries bool `json:"default_deliveries,omitempty" doc:"Return max_deliveries to the brokers' default."`
}

// plan returns what `sluice apply` would do for a file with the edit as its only entry.
func (q queueEdit) plan(c *call.Call) (*provision.Plan, error) {
	d, err := c.Queues().Describe(c, q.Queue)
	if err != nil {
		return nil, err
	}
	entry, err := q.entry(q.Queue, queue.SpecOf(d).Topic)
	if err != nil {
		return nil, err
	}
	configs := queue.UnaskedConfigs(d.Configs)
	if q.DefaultDeliveries {
		configs[queuewire.Deliveries.Kafka], configs[queuewire.Deliveries.Own] = "", ""
	}
	for key, value := range entry.Configs { // Kafka's default would, for one, run the jobs of aborted transactions
		configs[key] = cmp.Or(value, queue.DefaultConfig(q.Queue, key))
	}
	entry.Configs = configs
	cluster := provision.Cluster{Kafka: c.Client, Timeout: call.RequestTimeout}
	plan, err := cluster.Plan(c, &setup.File{Queues: []setup.Queue{entry}}, provision.Options{})
	switch {
	case err != nil && c.Err() == nil && !errors.As(err, new(*kerr.Error)): // a plan changes nothing, so this is no outage
		return nil, call.BadRequest("%w", err)
	case err != nil:
		return nil, err
	case slices.ContainsFunc(plan.Steps, func(s provision.Step) bool { return s.Action == "create" && s.Kind == "queue" }):
		// That step would give every other setting its default.
		return nil, fmt.Errorf("%w; %s", queue.ErrNotStarted, d.StartAdvice())
	}
	return plan, nil
}

// editEffect is the response to an edit, or to its preview.
type editEffect struct {
	NewTopics []string `json:"new_topics" doc:"For the dead letters."`
	Warnings  []string `json:"warnings" doc:"The jobs and records that the edit drops or reorders."`
}

func effectOf(plan *provision.Plan) editEffect {
	e := editEffect{Warnings: slices.Concat(plan.Notes, plan.Retention.Warnings())}
	for _, s := range plan.Steps {
		if s.Action == "create" {
			e.NewTopics = append(e.NewTopics, s.Name)
		}
	}
	return e
}

func previewEdit(c *call.Call, q queueEdit) (editEffect, error) {
	plan, err := q.plan(c)
	if err != nil {
		return editEffect{}, err
	}
	return effectOf(plan), nil
}

func editQueue(c *call.Call, q queueEdit) (editEffect, error) {
	plan, err := q.plan(c)
	if err != nil {
		return editEffect{}, err
	}
	return effectOf(plan), plan.Apply(c, func(provision.Step) {})
}
