package brief

import (
	"slices"
	"testing"
)

func TestText_CutsBetweenCharacters(t *testing.T) {
	for maxBytes, want := range map[int]string{4: "Zoë", 3: "Zo...", 0: "..."} {
		if got := Text([]byte("Zoë"), maxBytes); got != want {
			t.Errorf("%d bytes: got %q, want %q", maxBytes, got, want)
		}
	}
}

func TestDistinct_KeepsTheOrderAndItsArgument(t *testing.T) {
	list := []int{2, 1, 2, 3, 1}
	if got := Distinct(list); !slices.Equal(got, []int{2, 1, 3}) || list[4] != 1 {
		t.Errorf("got %v, and left %v", got, list)
	}
}
