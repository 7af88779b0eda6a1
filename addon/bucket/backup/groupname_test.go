package backup

import (
	"encoding/json"
	"fmt"
	"testing"

	"sluice/addon/bucket/objstore"
	"sluice/protocol/uuid"
	"sluice/storage/vfs"
)

func TestState_KeepsAGroupNameThatIsNotUTF8(t *testing.T) {
	store := objstore.NewDirectory(vfs.NewMem(), "/tier", "")
	state := State{Groups: []Group{{Name: "café"}, {Name: "caf\xe9", Share: true}}, Lost: &Lost{Groups: []LostGroup{{Name: "caf\xe9", Exists: true}}}}
	must(t, PutState(t.Context(), store, uuid.UUID{}, state))
	read, err := ReadState(t.Context(), store, StateKey(uuid.UUID{}, 0))
	must(t, err)
	expect(t, fmt.Sprint(read.Groups, read.Lost.Groups), fmt.Sprint(state.Groups, state.Lost.Groups))

	// An earlier release finds the fields that it knows.
	stored, err := json.Marshal(state.Groups)
	must(t, err)
	var fields []map[string]any
	must(t, json.Unmarshal(stored, &fields))
	expect(t, fields, "[map[name:café offsets:<nil>] map[name:caf\ufffd nameBase64:Y2Fm6Q== offsets:<nil> share:true]]")
}
