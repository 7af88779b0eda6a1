package btree

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// A tree behaves like a map, and later edits never change a published version.
func TestTree_VersionsAreImmutable(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		type version struct {
			tree  Map[int, int]
			model map[int]int
		}
		var versions []version
		var now Map[int, int]
		model := map[int]int{}
		e := new(Edit)
		span := rapid.SampledFrom([]int{8, 100, 3000}).Draw(t, "span")
		for range rapid.IntRange(1, 400).Draw(t, "steps") {
			key := rapid.IntRange(0, span).Draw(t, "key")
			switch rapid.IntRange(0, 9).Draw(t, "kind") {
			case 0, 1, 2:
				_, had := model[key]
				if removed := Remove(&now, e, key); removed != had {
					t.Fatalf("remove(%d) = %t, present %t", key, removed, had)
				}
				delete(model, key)
			case 3:
				copied := map[int]int{}
				maps.Copy(copied, model)
				versions = append(versions, version{now, copied})
				e = new(Edit)
			default:
				value := rapid.Int().Draw(t, "value")
				Put(&now, e, key, value)
				model[key] = value
			}
		}
		for _, v := range append(versions, version{now, model}) {
			if err := equalsModel(v.tree, v.model, span); err != nil {
				t.Fatal(err)
			}
		}
	})
}

func equalsModel(tree Map[int, int], model map[int]int, span int) error {
	if Len(tree) != len(model) {
		return fmt.Errorf("len %d, want %d", Len(tree), len(model))
	}
	var keys, want []int
	for k, v := range All(tree) {
		keys = append(keys, k)
		if model[k] != v {
			return fmt.Errorf("tree[%d] = %d, want %d", k, v, model[k])
		}
	}
	for k, v := range model {
		want = append(want, k)
		if got, found := Get(tree, k); !found || got != v {
			return fmt.Errorf("get(%d) = %d %t, want %d", k, got, found, v)
		}
	}
	slices.Sort(want)
	if !slices.Equal(keys, want) {
		return fmt.Errorf("keys %v, want %v", keys, want)
	}
	for _, start := range []int{-1, span / 2, span + 1} {
		var got []int
		for k := range From(tree, start) {
			got = append(got, k)
		}
		i, _ := slices.BinarySearch(want, start)
		if !slices.Equal(got, want[i:]) {
			return fmt.Errorf("from(%d) = %v, want %v", start, got, want[i:])
		}
	}
	return nil
}

// An iteration can stop early.
func TestTree_IterationStops(t *testing.T) {
	var tr Map[int, int]
	e := new(Edit)
	for i := range 500 {
		Put(&tr, e, i, i)
	}
	n := 0
	for range All(tr) {
		n++
		if n == 100 {
			break
		}
	}
	for range From(tr, 250) {
		n++
		if n == 120 {
			break
		}
	}
	if n != 120 {
		t.Fatalf("%d steps", n)
	}
}

// One change in a tree of ten thousand copies a path, not the tree.
func TestTree_ChangeIsCheap(t *testing.T) {
	var tr Map[int, int]
	e := new(Edit)
	for _, k := range rand.New(rand.NewPCG(1, 2)).Perm(10_000) {
		Put(&tr, e, k, k)
	}
	allocated := testing.AllocsPerRun(100, func() {
		next := tr
		Put(&next, new(Edit), 20_000, 1)
	})
	if allocated > 25 {
		t.Fatalf("%v allocations for one change", allocated)
	}
}
