// Package btree is a persistent ordered map: a copy-on-write B-tree that shares unchanged nodes with
// earlier versions. Iteration is in key order, which keeps records and responses deterministic.
//
// Each node belongs to the edit that created it. An edit modifies its own nodes in place and copies
// the others, so a bulk load does not copy a path per entry.
//
// The types have no methods, because every package that uses a metadata image would compile those again.
package btree

import (
	"cmp"
	"iter"
	"slices"
)

// A Map is one version of a tree. The zero Map is empty. Two that are equal have the same entries,
// once their edits have ended.
type Map[K cmp.Ordered, V any] struct {
	root *node[K, V]
	size int
}

// An Edit identifies one series of changes between two published versions.
type Edit struct{ _ byte }

// nodeMax is the maximum number of entries per node. It keeps a copied path near one kilobyte.
const nodeMax = 32

type node[K cmp.Ordered, V any] struct {
	owner    *Edit
	keys     []K
	values   []V
	children []*node[K, V] // nil in a leaf, else len(keys)+1
}

// Len returns the number of entries.
func Len[K cmp.Ordered, V any](t Map[K, V]) int { return t.size }

// search returns the index or insertion point of key. It omits the standard library's NaN handling
// for speed.
func search[K cmp.Ordered, V any](n *node[K, V], key K) (at int, found bool) {
	low, high := 0, len(n.keys)
	for low < high {
		if middle := int(uint(low+high) >> 1); n.keys[middle] < key {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return low, low < len(n.keys) && n.keys[low] == key
}

// Get returns the value of key, and whether there is one.
func Get[K cmp.Ordered, V any](t Map[K, V], key K) (V, bool) {
	for n := t.root; n != nil; {
		i, found := search(n, key)
		if found {
			return n.values[i], true
		}
		if n.children == nil {
			break
		}
		n = n.children[i]
	}
	var zero V
	return zero, false
}

// All yields the entries in ascending key order.
func All[K cmp.Ordered, V any](t Map[K, V]) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) { walk(t.root, yield) }
}

// Values yields the values in ascending key order.
func Values[K cmp.Ordered, V any](t Map[K, V]) iter.Seq[V] {
	return func(yield func(V) bool) {
		walk(t.root, func(_ K, value V) bool { return yield(value) })
	}
}

// From yields the entries with keys not below start, in ascending order.
func From[K cmp.Ordered, V any](t Map[K, V], start K) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) { walkFrom(t.root, start, yield) }
}

func walk[K cmp.Ordered, V any](n *node[K, V], yield func(K, V) bool) bool {
	if n == nil {
		return true
	}
	for i := range n.keys {
		if n.children != nil && !walk(n.children[i], yield) {
			return false
		}
		if !yield(n.keys[i], n.values[i]) {
			return false
		}
	}
	return n.children == nil || walk(n.children[len(n.keys)], yield)
}

func walkFrom[K cmp.Ordered, V any](n *node[K, V], start K, yield func(K, V) bool) bool {
	if n == nil {
		return true
	}
	i, found := search(n, start)
	if !found && n.children != nil && !walkFrom(n.children[i], start, yield) {
		return false
	}
	for ; i < len(n.keys); i++ {
		if !yield(n.keys[i], n.values[i]) {
			return false
		}
		if n.children != nil && !walk(n.children[i+1], yield) {
			return false
		}
	}
	return true
}

// Put sets key to value in the version of the tree that e is building.
func Put[K cmp.Ordered, V any](t *Map[K, V], e *Edit, key K, value V) {
	if t.root == nil {
		t.root = &node[K, V]{owner: e}
	}
	root, added := put(t.root, e, key, value)
	if added {
		t.size++
	}
	if len(root.keys) > nodeMax {
		grown := &node[K, V]{owner: e, children: []*node[K, V]{root}}
		split(grown, e, 0)
		root = grown
	}
	t.root = root
}

// Remove deletes key and reports whether it was there.
func Remove[K cmp.Ordered, V any](t *Map[K, V], e *Edit, key K) bool {
	if t.root == nil {
		return false
	}
	if _, found := Get(*t, key); !found {
		return false
	}
	root := remove(t.root, e, key)
	t.size--
	if len(root.keys) == 0 {
		if root.children == nil {
			root = nil
		} else {
			root = root.children[0]
		}
	}
	t.root = root
	return true
}

// own returns n if it belongs to e, and otherwise a copy that does.
func own[K cmp.Ordered, V any](n *node[K, V], e *Edit) *node[K, V] {
	if n.owner == e {
		return n
	}
	return &node[K, V]{owner: e, keys: slices.Clone(n.keys), values: slices.Clone(n.values), children: slices.Clone(n.children)}
}

func put[K cmp.Ordered, V any](n *node[K, V], e *Edit, key K, value V) (result *node[K, V], added bool) {
	n = own(n, e)
	i, found := search(n, key)
	if found {
		n.values[i] = value
		return n, false
	}
	if n.children == nil {
		n.keys = slices.Insert(n.keys, i, key)
		n.values = slices.Insert(n.values, i, value)
		return n, true
	}
	n.children[i], added = put(n.children[i], e, key, value)
	if len(n.children[i].keys) > nodeMax {
		split(n, e, i)
	}
	return n, added
}

// split divides child i in two around its middle entry, which moves up into n. n and the child
// belong to e.
func split[K cmp.Ordered, V any](n *node[K, V], e *Edit, i int) {
	left := n.children[i]
	middle := len(left.keys) / 2
	right := &node[K, V]{owner: e, keys: slices.Clone(left.keys[middle+1:]), values: slices.Clone(left.values[middle+1:])}
	key, value := left.keys[middle], left.values[middle]
	if left.children != nil {
		right.children = slices.Clone(left.children[middle+1:])
		clear(left.children[middle+1:])
		left.children = left.children[:middle+1]
	}
	clear(left.keys[middle:])
	clear(left.values[middle:])
	left.keys, left.values = left.keys[:middle], left.values[:middle]
	n.keys = slices.Insert(n.keys, i, key)
	n.values = slices.Insert(n.values, i, value)
	n.children = slices.Insert(n.children, i+1, right)
}

func remove[K cmp.Ordered, V any](n *node[K, V], e *Edit, key K) *node[K, V] {
	n = own(n, e)
	i, found := search(n, key)
	switch {
	case found && n.children == nil:
		n.keys = slices.Delete(n.keys, i, i+1)
		n.values = slices.Delete(n.values, i, i+1)
		return n
	case found:
		// Replace the entry with its predecessor, the last entry of the left subtree.
		last := n.children[i]
		for last.children != nil {
			last = last.children[len(last.keys)]
		}
		end := len(last.keys) - 1
		n.keys[i], n.values[i] = last.keys[end], last.values[end]
		n.children[i] = remove(n.children[i], e, n.keys[i])
	default:
		n.children[i] = remove(n.children[i], e, key)
	}
	refill(n, e, i)
	return n
}

// refill brings child i back to at least a quarter of nodeMax entries by borrowing from or merging
// with a neighbour.
func refill[K cmp.Ordered, V any](n *node[K, V], e *Edit, i int) {
	const least = nodeMax / 4
	if len(n.children[i].keys) >= least {
		return
	}
	if i == len(n.children)-1 {
		i--
	}
	left, right := own(n.children[i], e), own(n.children[i+1], e)
	// Merge the siblings and their separator, then split the result if it overflows.
	left.keys = append(append(left.keys, n.keys[i]), right.keys...)
	left.values = append(append(left.values, n.values[i]), right.values...)
	left.children = append(left.children, right.children...)
	n.children[i] = left
	n.keys = slices.Delete(n.keys, i, i+1)
	n.values = slices.Delete(n.values, i, i+1)
	n.children = slices.Delete(n.children, i+1, i+2)
	if len(left.keys) > nodeMax {
		split(n, e, i)
	}
}
