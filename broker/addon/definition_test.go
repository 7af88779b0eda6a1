package addon

import (
	"errors"
	"fmt"
	"testing"
)

func TestLoad(t *testing.T) {
	reads := Definition{Name: "setup", Needs: []string{"registry"}, Load: func(l Launch) (Definition, error) {
		if l.Init == "missing" {
			return Definition{}, errors.New("no such file")
		}
		return Definition{Name: "setup of " + l.Init}, nil
	}}
	list := []Definition{reads, {Name: "registry"}}

	loaded, err := Load(list, Launch{Init: "file"})
	if err != nil || loaded[0].Name != "setup of file" || loaded[1].Name != "registry" || list[0].Name != "setup" {
		t.Errorf("loaded %v from %v: %v", loaded, list, err)
	}
	if _, err := Load(list, Launch{Init: "missing"}); fmt.Sprint(err) != "no such file" {
		t.Errorf("with a missing file: %v", err)
	}
	if _, err := Load(list[:1], Launch{}); fmt.Sprint(err) != "the add-on setup needs the add-on registry" {
		t.Errorf("without the registry: %v", err)
	}
}
