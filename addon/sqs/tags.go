package sqs

import (
	"encoding/json"
	"maps"
	"unicode/utf8"

	"sluice/addon/sqs/sqswire"
	"sluice/internal/auth/acl"
	"sluice/protocol/ext/queuewire"
)

// The limits of SQS. Lengths are in characters.
const (
	maxTags           = 50
	maxTagKeyLength   = 128
	maxTagValueLength = 256
)

type tagInput struct {
	target
	Tags map[string]string
}

type untagInput struct {
	target
	TagKeys []string
}

type tagsOutput struct {
	Tags map[string]string `json:",omitempty"`
}

// encodeConfig returns plain data as the value of a config.
func encodeConfig(value any) string {
	encoded, _ := json.Marshal(value) // plain data always encodes
	return string(encoded)
}

// decodeConfig returns the zero value for a config that is unset, or that was spoilt by hand.
func decodeConfig[T any](text string) (value T) {
	if json.Unmarshal([]byte(text), &value) != nil {
		return *new(T)
	}
	return value
}

func (q *queue) tags() map[string]string {
	tags := map[string]string{}
	maps.Copy(tags, decodeConfig[map[string]string](q.configs[queuewire.SQSTags]))
	return tags
}

var errTagKey = sqswire.InvalidParameterValue.Errorf("Tag keys must be between 1 and %d characters in length.", maxTagKeyLength)

func checkTags(queue string, tags map[string]string) error {
	if len(tags) > maxTags {
		return sqswire.InvalidParameterValue.Errorf("Too many tags added for queue %s.", queue)
	}
	for key, value := range tags {
		if key == "" || utf8.RuneCountInString(key) > maxTagKeyLength {
			return errTagKey
		}
		if utf8.RuneCountInString(value) > maxTagValueLength {
			return sqswire.InvalidParameterValue.Errorf("Tag values must be between 0 and %d characters in length.", maxTagValueLength)
		}
	}
	return nil
}

func (c *call) tagQueue(in *tagInput) (none, error) {
	return none{}, c.change(in.target, func(q *queue) (map[string]string, error) {
		if len(in.Tags) == 0 {
			return nil, sqswire.Missing("Tags")
		}
		tags := q.tags()
		maps.Copy(tags, in.Tags)
		return map[string]string{queuewire.SQSTags: encodeConfig(tags)}, checkTags(q.name, tags)
	})
}

func (c *call) untagQueue(in *untagInput) (none, error) {
	return none{}, c.change(in.target, func(q *queue) (map[string]string, error) {
		if len(in.TagKeys) == 0 {
			return nil, errTagKey
		}
		tags := q.tags()
		for _, key := range in.TagKeys {
			delete(tags, key)
		}
		return map[string]string{queuewire.SQSTags: encodeConfig(tags)}, nil
	})
}

func (c *call) listQueueTags(in *target) (tagsOutput, error) {
	q, err := c.resolve(*in)
	if err != nil {
		return tagsOutput{}, err
	}
	return tagsOutput{q.tags()}, c.require(acl.DescribeConfigs, q.name)
}
