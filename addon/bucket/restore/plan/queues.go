package plan

// A restore overwrites no config, so a queue that a client has created again keeps its new settings.
// Those then apply to the restored jobs, and a shorter TTL can drop them all.

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"sluice/addon/bucket/backup"
	"sluice/internal/shell"
	"sluice/protocol/ext/queuewire"
	"sluice/protocol/logrecord"
	"sluice/replication/metadata"
)

// A changedQueue has settings in the cluster that it does not have in the state.
type changedQueue struct {
	name        string
	keys        []string // of those settings, sorted
	deadLetters string   // its present dead-letter topic, or ""
}

// changedQueues returns them by the topics that they read in the state.
func (p *Plan) changedQueues() map[string][]changedQueue {
	stored, live := groupConfigs(p.Store.State), groupConfigs(p.Live)
	byTopic := map[string][]changedQueue{}
	for _, g := range p.Store.State.Groups {
		q := changedQueue{name: g.Name, deadLetters: live[g.Name][queuewire.DeadLetterTopic]}
		isQueue := false
		for key, value := range live[g.Name] {
			isQueue = isQueue || strings.HasPrefix(key, queuewire.GroupPrefix)
			if !sameSetting(key, value, stored[g.Name][key]) {
				q.keys = append(q.keys, key)
			}
		}
		if len(q.keys) == 0 || !isQueue {
			continue
		}
		slices.Sort(q.keys)
		topics := map[string]bool{}
		for _, o := range g.Offsets {
			topics[o.Topic] = true
		}
		for topic := range topics {
			byTopic[topic] = append(byTopic[topic], q)
		}
	}
	return byTopic
}

// sqsTimes matches the attributes in which any two SQS queues differ.
var sqsTimes = regexp.MustCompile(`"(created|modified)":\d+`)

func sameSetting(key, a, b string) bool {
	if key == queuewire.SQSAttributes {
		return sqsTimes.ReplaceAllString(a, "") == sqsTimes.ReplaceAllString(b, "")
	}
	return a == b
}

func groupConfigs(state *backup.State) map[string]map[string]string {
	groups := map[string]map[string]string{}
	for _, encoded := range state.Records {
		record, _ := logrecord.ParseCluster(encoded) // fails for a record of a later Sluice
		c, isConfig := record.(*logrecord.ConfigRecord)
		if !isConfig || metadata.ResourceType(c.ResourceType) != metadata.GroupResource || c.Value == nil {
			continue
		}
		if groups[c.ResourceName] == nil {
			groups[c.ResourceName] = map[string]string{}
		}
		groups[c.ResourceName][c.Name] = *c.Value
	}
	return groups
}

func (q changedQueue) deletionAdvice() string {
	command := "`sluice queue delete " + shell.Operand(q.name) + "`"
	if q.deadLetters == "" {
		return "delete the queue with " + command
	}
	return fmt.Sprintf("save the dead letters with %s, delete the queue with %s", backup.SaveCommand(q.deadLetters), command)
}

// noteChanged does not ask for consent, because the operator may have changed the settings on purpose.
func (p *Plan) noteChanged(q changedQueue, topic string) {
	retry := p.retryAdvice(topic)
	if p.Request.Whole() { // once that is complete, another would not undo the topic's deletion
		retry = p.recoverAdvice(topic)
	}
	notes := []string{ // `sluice recover` would cut one long note
		fmt.Sprintf("queue %s keeps settings that differ from the stored ones, and a shorter TTL can drop the restored jobs: %s", q.name, strings.Join(q.keys, ", ")),
		fmt.Sprintf("for the stored settings, stop the clients, save any new jobs with %s, %s, and %s", backup.SaveCommand(topic), q.deletionAdvice(), retry),
	}
	p.Report.Notes = append(p.Report.Notes, notes...)
	p.queueNotes = append(p.queueNotes, notes...)
}
