// Package brief shortens texts and lists from outside, which can have any size.
package brief

import (
	"slices"
	"strings"
)

// Start returns a copy of at most maxBytes of a text, in valid UTF-8. It keeps no buffer of the text alive.
func Start[T ~string | ~[]byte](text T, maxBytes int) string {
	return strings.Clone(strings.ToValidUTF8(string(text[:min(len(text), maxBytes)]), ""))
}

// Text returns a text as it is, or its Start and "..." if it has more than maxBytes.
func Text[T ~string | ~[]byte](text T, maxBytes int) string {
	if len(text) <= maxBytes {
		return string(text)
	}
	return Start(text, maxBytes) + "..."
}

// Distinct returns the first occurrence of each element, in their order.
func Distinct[T comparable](list []T) []T {
	seen := make(map[T]bool, len(list))
	return slices.DeleteFunc(slices.Clone(list), func(element T) bool {
		repeated := seen[element]
		seen[element] = true
		return repeated
	})
}
