package journal

import (
	"path"
	"testing"

	"sluice/storage/checkpoint"
	"sluice/storage/vfs"
)

// Any entries in an intact frame stay inside the log directory, and write no more than they hold.
func FuzzReplay(f *testing.F) {
	for _, e := range []entry{
		{partition: "a-0", beginsLog: true}, {partition: "a-0", beginsLog: true, position: 1 << 40},
		{partition: "../outside", beginsLog: true}, {partition: "..", beginsLog: true}, {baseOffset: -1},
	} {
		e.topicID[0] = 1
		f.Add(append(appendEntry(nil, e, 3), "abc"...))
	}
	f.Fuzz(func(t *testing.T, entries []byte) {
		const dir, salt = "/data", 7
		frame := append(make([]byte, frameHeaderBytes), entries...)
		frameHeader{length: len(frame), salt: salt}.seal(frame)
		content := append(append(encodeHeader(salt), frame...), make([]byte, wholeBlocks(len(frame))-len(frame))...)
		mem := vfs.NewMem()
		for _, err := range []error{
			mem.MkdirAll(path.Join(dir, Folder), 0o755), mem.MkdirAll(path.Join(dir, Witness), 0o755),
			checkpoint.WriteFile(mem, fileName(dir, 0), content),
		} {
			if err != nil {
				t.Fatal(err)
			}
		}
		found, _ := Replay(mem, dir, true)
		if outside, _ := mem.ReadDir("/"); len(outside) != 1 || found.Bytes > int64(len(entries)) {
			t.Errorf("wrote %d bytes, and left %v", found.Bytes, outside)
		}
	})
}
