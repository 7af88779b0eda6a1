package controller

import (
	"slices"
	"testing"

	"sluice/storage/checkpoint"
	"sluice/storage/vfs"
)

// tornMarks returns what an interrupted update of the mark can leave, whichever end of the write
// reached the disk.
func tornMarks(from, to int64) (marks []string) {
	before, after := string(encodeCommitted(from)), string(encodeCommitted(to))
	for cut := range len(before) {
		marks = append(marks, after[:cut]+before[cut:], before[:cut]+after[cut:])
	}
	return marks
}

func TestOpen_TornCommittedMark(t *testing.T) {
	base, all := fourTopics(t, false)
	good := contents(t, base, metadataDir)[firstSegment]
	committed, err := readCommitted(base, metadataDir)
	if err != nil {
		t.Fatal(err)
	}
	// A starting node appends metadata before it removes the previous stop's marker.
	if err := checkpoint.WriteCleanShutdown(base, "data", 1); err != nil {
		t.Fatal(err)
	}
	for _, mark := range tornMarks(committed-1, committed) {
		fsys := base.CrashClone(vfs.CrashConfig{ProcessOnly: true})
		write(t, fsys, committedFile, mark)
		write(t, fsys, firstSegment, good+good[:70])
		if got := topicsAfterOpen(t, fsys); !slices.Equal(got, all) {
			t.Errorf("mark %x with a torn tail: topics %v, want %v", mark, got, all)
		}

		fsys = base.CrashClone(vfs.CrashConfig{ProcessOnly: true})
		write(t, fsys, committedFile, mark)
		write(t, fsys, firstSegment, good[:len(good)/2])
		refuseAndConsent(t, options(t, fsys), firstSegment)
	}
}

func TestReadCommitted(t *testing.T) {
	seven, nine := string(encodeCommitted(7)), string(encodeCommitted(9))
	for name, c := range map[string]struct {
		content string
		want    int64
	}{
		"intact":              {seven, 7},
		"first copy newer":    {nine[:12] + seven[12:], 9},
		"second copy newer":   {seven[:12] + nine[12:], 9},
		"first copy damaged":  {flipped(seven, 3), 7},
		"second copy damaged": {flipped(seven, 15), 7},
		"one copy":            {seven[:12], 7},
		"both copies damaged": {flipped(flipped(seven, 3), 15), noCommittedMark},
		"short":               {seven[:11], noCommittedMark},
		"empty":               {"", noCommittedMark},
		"zeros":               {string(make([]byte, 24)), noCommittedMark},
		"too long":            {seven + "x", noCommittedMark},
	} {
		fsys := vfs.NewMem()
		format(t, fsys)
		write(t, fsys, committedFile, c.content)
		if got, err := readCommitted(fsys, metadataDir); got != c.want || err != nil {
			t.Errorf("%s: %d, %v; want %d", name, got, err, c.want)
		}
	}
}
