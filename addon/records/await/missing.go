package await

// A wait for a missing group or topic names those that exist. That tells a wrong name, such as one to
// which a framework adds a suffix, from an application that has never connected.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/client/offsets"
	"sluice/internal/spelling"
	"sluice/protocol/ext/owntopic"
)

// missingGroup is the error of a wait that finds no group.
type missingGroup struct {
	id    string // empty if any group with members would do
	topic string // the topic that such a group must read, if any
}

func (m missingGroup) Error() string {
	switch {
	case m.id != "":
		return fmt.Sprintf("group %s does not exist", m.id)
	case m.topic != "":
		return "no group has a member that reads topic " + m.topic
	}
	return "no group has members"
}

// existing names the groups or the topics if seen is about a missing one. If it cannot list them all, it
// returns nil, because it would deny that the others exist.
func existing(ctx context.Context, cl *kgo.Client, seen error) error {
	admin := kadm.NewClient(cl)
	if missing, is := errors.AsType[missingGroup](seen); is {
		if listed, err := admin.ListGroups(ctx); err == nil {
			return errExisting("groups", listed.Groups(), missing.id)
		}
	}
	if missing, is := errors.AsType[*offsets.MissingError](seen); is {
		if listed, err := admin.ListTopics(ctx); err == nil {
			return errExisting("topics", slices.DeleteFunc(listed.Names(), owntopic.Is), missing.Topic)
		}
	}
	return nil
}

func errExisting(kind string, names []string, wanted string) error {
	if len(names) == 0 {
		return fmt.Errorf("the cluster lists no %s", kind)
	}
	return fmt.Errorf("existing %s: %s", kind, nearest(names, wanted))
}

// nearest lists the first few names, beginning with those that contain or resemble the wanted one.
func nearest(names []string, wanted string) string {
	const unrelated = 3 // edits
	distances := map[string]int{}
	for _, name := range names {
		if !strings.Contains(name, wanted) {
			distances[name] = spelling.Distance(name, wanted, unrelated)
		}
	}
	sorted := slices.SortedFunc(slices.Values(names), func(a, b string) int {
		return cmp.Or(cmp.Compare(distances[a], distances[b]), strings.Compare(a, b))
	})
	if len(sorted) > maxListed {
		return fmt.Sprintf("%s and %d more", strings.Join(sorted[:maxListed], ", "), len(sorted)-maxListed)
	}
	return strings.Join(sorted, ", ")
}
