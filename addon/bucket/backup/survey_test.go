package backup

import (
	"testing"

	"sluice/addon/bucket/objstore"
	"sluice/storage/vfs"
)

func TestPreview_ListsEachObjectOfItsTopicsOnce(t *testing.T) {
	store := objstore.NewDirectory(vfs.NewMem(), "/tier", "")
	for _, key := range []string{"a-ID/0/x", "a-b-ID/0/x", "ab-ID/0/x", "other-ID/0/x"} {
		must(t, objstore.PutBytes(t.Context(), store, key, nil))
	}
	s := Survey{Selection: Selection{Topics: []string{"a-b", "ab", "a", "a"}}, Preview: true}
	var keys []string
	for o, err := range s.list(t.Context(), store) {
		must(t, err)
		keys = append(keys, o.Key)
	}
	expect(t, keys, "[a-ID/0/x a-b-ID/0/x ab-ID/0/x]")
}
