// Package topicschema changes configs for the commands, set-up files and the console. A record does not
// name the attached schema that wrote it, so another one in its topic's config could change what it says.
// The package refuses that. It has no state.
package topicschema

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/registry/schemas"
	"sluice/client"
	"sluice/client/offsets"
	"sluice/internal/shell"
)

// ErrMisread is in the *client.Error for a schema that would change what stored records say.
var ErrMisread = fmt.Errorf("%w", kerr.InvalidConfig)

// AlterConfigs is client.AlterConfigs, unless a change fails with ErrMisread.
func AlterConfigs(ctx context.Context, cl *kgo.Client, kind kmsg.ConfigResourceType, name string, changes ...client.ConfigChange) error {
	for _, change := range changes {
		if _, attaches := attachedPart(kind, change); attaches {
			if err := ValidateConfigs(ctx, cl, kind, name, changes...); err != nil {
				return err
			}
			break
		}
	}
	return client.AlterConfigs(ctx, cl, kind, name, changes...)
}

// ValidateConfigs returns the error that AlterConfigs would, and changes nothing.
func ValidateConfigs(ctx context.Context, cl *kgo.Client, kind kmsg.ConfigResourceType, name string, changes ...client.ConfigChange) error {
	// The user's right comes first, because parsing is costly.
	err := client.ValidateConfigs(ctx, cl, kind, name, changes...)
	for _, change := range changes {
		if part, attaches := attachedPart(kind, change); attaches && err == nil {
			err = check(ctx, cl, name, part, *change.Value)
		}
	}
	return err
}

// IsAttachment reports whether a topic config holds a schema.
func IsAttachment(config string) bool {
	return config == schemas.Key.Config() || config == schemas.Value.Config()
}

func attachedPart(kind kmsg.ConfigResourceType, change client.ConfigChange) (_ schemas.Part, attaches bool) {
	sets := change.Op == kmsg.IncrementalAlterConfigOpSet && client.Text(change.Value) != ""
	return schemas.Part(change.Name == schemas.Key.Config()), kind == kmsg.ConfigResourceTypeTopic && sets && IsAttachment(change.Name)
}

func check(ctx context.Context, cl *kgo.Client, topic string, part schemas.Part, attachment string) error {
	attempt := "configure " + topic
	current, err := client.TopicConfigs(ctx, cl, attempt, topic, part.Config())
	if err != nil || current[part.Config()] == attachment {
		return err
	}
	old, _ := schemas.Attached(current, part) // one that is unusable reads no record
	if old == nil {
		return nil
	}
	change := "it is unusable"
	if next, err := schemas.Attached(map[string]string{part.Config(): attachment}, part); err == nil {
		change = next.Misreads(old)
	}
	if change == "" {
		return nil
	}
	ranges, err := offsets.Select(ctx, cl, offsets.Selection{topic: nil}, offsets.HighWatermark)
	if err != nil {
		return client.Failed(attempt, err, "its schema can change only if it has no records, and those could not be counted")
	}
	for _, r := range ranges[topic] {
		if r.End > r.Start {
			return client.Failed(attempt, ErrMisread, fmt.Sprintf("the new %s schema would change what the topic's records say: %s. "+
				"To evolve a schema, use a schema registry or a new topic. If the present schema is the wrong one, "+
				"first detach it with `sluice config delete topic %s %s`", part, change, shell.Operand(topic), part.Config()))
		}
	}
	return nil
}
