package acl

import (
	"slices"
	"strings"
)

// A trie is a persistent radix tree. An update copies the path to its key and shares the rest, so
// readers of older versions need no lock. The nil trie is empty, and a zero value is an absent key.
// It has no methods, because every package that uses a metadata image would compile those again.
type trie[V comparable] struct {
	label    string // this node's part of the key
	value    V
	initials string // the first byte of each child's label, ascending
	children []*trie[V]
}

// childFor returns the only child that can lead to key, or nil.
func childFor[V comparable](t *trie[V], key string) *trie[V] {
	if key != "" {
		if i := strings.IndexByte(t.initials, key[0]); i >= 0 {
			return t.children[i]
		}
	}
	return nil
}

func valueAt[V comparable](t *trie[V], key string) (value V) {
	for ; t != nil && strings.HasPrefix(key, t.label); t = childFor(t, key) {
		if key = key[len(t.label):]; key == "" {
			return t.value
		}
	}
	return value
}

// eachPrefix calls f with the value of every prefix of key, shortest first.
func eachPrefix[V comparable](t *trie[V], key string, f func(V)) {
	var absent V
	for ; t != nil && strings.HasPrefix(key, t.label); t = childFor(t, key) {
		if key = key[len(t.label):]; t.value != absent {
			f(t.value)
		}
	}
}

// anyValue reports whether f holds for some value.
func anyValue[V comparable](t *trie[V], f func(V) bool) bool {
	var absent V
	return t != nil && (t.value != absent && f(t.value) ||
		slices.ContainsFunc(t.children, func(c *trie[V]) bool { return anyValue(c, f) }))
}

// withValue returns a trie in which key has the given value.
func withValue[V comparable](t *trie[V], key string, value V) *trie[V] {
	if t == nil {
		return newTrie(key, value, nil)
	}
	common := 0
	for common < min(len(key), len(t.label)) && key[common] == t.label[common] {
		common++
	}
	label, rest := key[:common], key[common:]
	var own V
	var children []*trie[V]
	if common == len(t.label) {
		own, children = t.value, slices.Clone(t.children)
	} else {
		children = []*trie[V]{relabel(t, t.label[common:])}
	}
	if rest == "" {
		return newTrie(label, value, children)
	}
	i, found := slices.BinarySearchFunc(children, rest[0], func(c *trie[V], b byte) int { return int(c.label[0]) - int(b) })
	if !found {
		children = slices.Insert(children, i, nil)
	}
	children[i] = withValue(children[i], rest, value)
	if children[i] == nil {
		children = slices.Delete(children, i, i+1)
	}
	return newTrie(label, own, children)
}

// newTrie returns a node in canonical form: without a value it has at least two children.
func newTrie[V comparable](label string, value V, children []*trie[V]) *trie[V] {
	var absent V
	switch {
	case len(children) == 0 && value == absent:
		return nil
	case len(children) == 0:
		return &trie[V]{label: label, value: value}
	case len(children) == 1 && value == absent:
		return relabel(children[0], label+children[0].label)
	}
	initials := make([]byte, len(children))
	for i, c := range children {
		initials[i] = c.label[0]
	}
	return &trie[V]{label, value, string(initials), children}
}

func relabel[V comparable](t *trie[V], label string) *trie[V] {
	return &trie[V]{label, t.value, t.initials, t.children}
}
