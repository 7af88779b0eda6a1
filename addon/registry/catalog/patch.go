package catalog

import "strings"

// A patch is a text, held as a change to another. Texts are most of a catalog's memory, and most of a
// text repeats an earlier version of its subject.
type patch struct {
	base       string // a whole text, which the patches of several versions share
	head, tail int32  // how many bytes the text takes from the start and from the end of base
	middle     string // the bytes between those
}

func unpatched(text string) patch { return patch{base: text, head: int32(len(text))} }

// patchOf returns a text as a change to a base, if they share more than half of each. A base can outlive
// its own version, so this also limits what a patch keeps in memory to twice its text.
func patchOf(base, text string) patch {
	shorter := min(len(base), len(text))
	head, tail := 0, 0
	for head < shorter && base[head] == text[head] {
		head++
	}
	for head+tail < shorter && base[len(base)-1-tail] == text[len(text)-1-tail] {
		tail++
	}
	if head+tail <= max(len(base), len(text))/2 {
		return unpatched(text)
	}
	return patch{base, int32(head), int32(tail), strings.Clone(text[head : len(text)-tail])}
}

// String allocates nothing for a text that is its base.
func (p patch) String() string {
	return p.base[:p.head] + p.middle + p.base[len(p.base)-int(p.tail):]
}

func (p patch) parts() []string {
	return []string{p.base[:p.head], p.middle, p.base[len(p.base)-int(p.tail):]}
}

// is reports whether the patch holds a text. It assembles only one of the same length.
func (p patch) is(text string) bool {
	return len(text) == int(p.head+p.tail)+len(p.middle) && p.String() == text
}
