package schema

import "testing"

func TestRecent_IsBoundedAndKeepsWhatIsInUse(t *testing.T) {
	r := Recent[int, string]{MaxBytes: 8 << 20}
	r.Put(0, "in use", 0)
	for key := range 100 {
		r.Put(1+key, "", 1<<20/MemoryPerTextByte)
		if _, found := r.Get(0); !found || len(r.recent)+len(r.old) > 10 {
			t.Fatalf("found: %v, with %d entries", found, len(r.recent)+len(r.old))
		}
	}
}
