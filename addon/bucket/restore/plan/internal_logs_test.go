package plan

import (
	"fmt"
	"testing"

	"sluice/addon/bucket/backup"
	"sluice/replication/metadata"
)

func TestKeepOffsetsOfDeleted(t *testing.T) {
	topics := func(id string) []backup.Topic { return []backup.Topic{{Name: "t", ID: idOf(id)}} }
	groupAt := func(offset int64) []backup.Group {
		return []backup.Group{{Name: "g", Offsets: []backup.Offset{{Topic: "t", Offset: offset}}}}
	}
	for name, test := range map[string]struct {
		before, after string // the topic's ID before and after the groups are read
		live, want    []backup.Group
	}{
		"the topic is deleted":                {"stored", "", nil, groupAt(5)},
		"the topic is deleted after the read": {"stored", "", groupAt(7), groupAt(7)},
		"the topic is created again":          {"stored", "new", nil, groupAt(5)},
		"a later topic is deleted":            {"new", "", nil, nil},
		"only the group is deleted":           {"stored", "stored", nil, nil},
	} {
		l := InternalLogs{
			State: &backup.State{Topics: topics("stored"), Groups: groupAt(5)},
			Topic: func(string) (*metadata.Topic, bool) {
				if test.after == "" {
					return nil, false
				}
				return &metadata.Topic{ID: idOf(test.after)}, true
			},
		}
		next := backup.State{Topics: topics(test.before), Groups: test.live}
		l.KeepOffsetsOfDeleted(&next)
		if fmt.Sprint(next.Groups) != fmt.Sprint(test.want) || next.Lost != nil {
			t.Errorf("%s: got %v and the loss %v, want %v", name, next.Groups, next.Lost, test.want)
		}
	}
}

func TestKeepRefused_JoinsTheLostGroups(t *testing.T) {
	group := func(name, topic string, offset int64) backup.Group {
		return backup.Group{Name: name, Offsets: []backup.Offset{{Topic: topic, Offset: offset}}}
	}
	state := backup.State{Topics: []backup.Topic{{Name: "t"}}, Groups: []backup.Group{group("ahead", "t", 9)}}
	KeepRefused(&state, []backup.Group{group("ahead", "t", 5), group("elsewhere", "deleted", 5)})
	if state.Lost != nil || len(state.Groups) != 1 {
		t.Fatalf("the state has %v, and has lost %v", state.Groups, state.Lost)
	}
	KeepRefused(&state, []backup.Group{group("x", "t", 5)})
	KeepRefused(&state, []backup.Group{group("x", "t", 6), group("y", "t", 5)})
	if got := fmt.Sprint(state.LostGroups()); got != "[{x false} {y false}]" {
		t.Errorf("the lost groups are %s", got)
	}
}
