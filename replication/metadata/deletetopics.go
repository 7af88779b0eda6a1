package metadata

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/ext/owntopic"
	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
)

// DeleteTopics deletes topics by name or id. The response is a *kmsg.DeleteTopicsResponse with one
// result per topic, in request order.
func DeleteTopics(req *kmsg.DeleteTopicsRequest) Op { return DeleteTopicsWithin(req, nil) }

// DeleteTopicsWithin is DeleteTopics subject to a quota.
func DeleteTopicsWithin(req *kmsg.DeleteTopicsRequest, quota MutationQuota) Op {
	return func(m *Machine, _ int64) (Result, error) {
		resp := req.ResponseKind().(*kmsg.DeleteTopicsResponse)
		wanted := deletions(req)
		names, idents := map[string]int{}, map[uuid.UUID]int{}
		for _, w := range wanted {
			if w.rejected == nil && w.name != nil {
				names[*w.name]++
			} else if w.rejected == nil {
				idents[w.id]++
			}
		}
		var records []logrecord.ClusterRecord
		answered := map[string]bool{} // by name or id, so that duplicates get one result
		for _, w := range wanted {
			out := kmsg.DeleteTopicsResponseTopic{Topic: w.name, TopicID: w.id}
			rejected := w.rejected
			switch {
			case rejected != nil:
			case w.name != nil:
				if answered["name "+*w.name] {
					continue
				}
				answered["name "+*w.name] = true
				rejected = m.checkDeletionByName(*w.name, names, idents, &out)
			default:
				t, known := m.next.topicByID(w.id)
				if answered["id "+string(w.id[:])] || known && idents[w.id] == 1 && names[t.Name] == 1 {
					continue // given by name and id; the name's result has the error
				}
				answered["id "+string(w.id[:])] = true
				rejected = m.checkDeletionByID(w.id, idents, &out)
			}
			if rejected == nil {
				rejected = m.checkProtection(*out.Topic, "be deleted")
			}
			if rejected == nil {
				t, _ := m.next.topic(*out.Topic)
				rejected = quota.charge(len(t.Partitions))
			}
			if rejected != nil {
				out.ErrorCode, out.ErrorMessage = rejected.Code, rejected.message()
			} else {
				records = append(records, &logrecord.RemoveTopicRecord{TopicID: out.TopicID})
			}
			resp.Topics = append(resp.Topics, out)
		}
		if len(records) > maxRecordsPerOp {
			return Result{}, errTooLarge
		}
		return Result{Records: records, Response: resp}, nil
	}
}

// checkProtection rejects a change that would cost an internal topic its records. Kafka allows it.
func (m *Machine) checkProtection(topic, change string) *Error {
	if err := owntopic.Check(topic, m.next.configsOf(ConfigResource{TopicResource, topic}), change); err != nil {
		return &Error{kerr.PolicyViolation.Code, err.Error()}
	}
	return nil
}

// A deletion is one topic of a DeleteTopics request.
type deletion struct {
	name     *string
	id       uuid.UUID
	rejected *Error
}

// deletions reads the topics from either request format.
func deletions(req *kmsg.DeleteTopicsRequest) []deletion {
	wanted := make([]deletion, 0, len(req.TopicNames)+len(req.Topics))
	for i := range req.TopicNames {
		wanted = append(wanted, deletion{name: &req.TopicNames[i]})
	}
	for i := range req.Topics {
		d := deletion{name: req.Topics[i].Topic, id: req.Topics[i].TopicID}
		switch {
		case d.name == nil && d.id.IsZero():
			d.rejected = reject(kerr.InvalidRequest, "Neither topic name nor id were specified.")
		case d.name != nil && !d.id.IsZero():
			d.rejected = reject(kerr.InvalidRequest, "You may not specify both topic name and topic id.")
		}
		wanted = append(wanted, d)
	}
	return wanted
}

func (m *Machine) checkDeletionByName(name string, names map[string]int, idents map[uuid.UUID]int, out *kmsg.DeleteTopicsResponseTopic) *Error {
	if names[name] > 1 {
		return reject(kerr.InvalidRequest, "Duplicate topic name.")
	}
	t, found := m.next.topic(name)
	if !found {
		return withDefaultMessage(kerr.UnknownTopicOrPartition)
	}
	out.TopicID = t.ID
	if idents[t.ID] != 0 {
		return reject(kerr.InvalidRequest, "The provided topic name maps to an ID that was already supplied.")
	}
	return nil
}

func (m *Machine) checkDeletionByID(id uuid.UUID, idents map[uuid.UUID]int, out *kmsg.DeleteTopicsResponseTopic) *Error {
	if idents[id] > 1 {
		return reject(kerr.InvalidRequest, "Duplicate topic id.")
	}
	t, found := m.next.topicByID(id)
	if !found {
		return withDefaultMessage(kerr.UnknownTopicID)
	}
	out.Topic = &t.Name
	return nil
}
