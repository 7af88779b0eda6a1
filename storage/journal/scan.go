package journal

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"sluice/storage/vfs"
)

// A scanner reads the valid frames of one file, in order.
type scanner struct {
	file     vfs.File
	size     int64
	salt     uint64
	position int64 // of the next block
	frames   int   // found so far
	damaged  bool  // a frame that was durable is missing

	header frameHeader
	frame  []byte // the latest one found; empty at the end
}

// openScanner returns a scanner at the first frame, or nil if the file does not exist.
func openScanner(fsys vfs.FS, name string) (*scanner, error) {
	f, err := fsys.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	s := &scanner{file: f, position: headerBytes}
	if err := s.begin(); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return s, nil
}

func (s *scanner) begin() (err error) {
	s.size, err = s.file.Size()
	if err != nil || s.size <= headerBytes { // a file grows only once its header is durable
		return err
	}
	header := make([]byte, headerBytes)
	if err := vfs.ReadFull(s.file, header, 0); err != nil {
		return err
	}
	var ok bool
	s.salt, ok = parseHeader(header)
	if !ok {
		s.damaged = true
		return nil
	}
	return s.next()
}

// next finds the next frame. It goes on after a block that begins none, because the frames behind
// a damaged one still have the records of other logs.
func (s *scanner) next() error {
	for ; s.position+blockBytes <= s.size; s.position += blockBytes {
		if err := s.read(frameHeaderBytes); err != nil {
			return err
		}
		h := parseFrameHeader(s.frame)
		if h.salt != s.salt || h.length <= frameHeaderBytes || int64(h.length) > min(maxFrameBytes, s.size-s.position) {
			continue
		}
		if err := s.read(h.length); err != nil {
			return err
		}
		if intact(s.frame) {
			s.header = h
			s.damaged = s.damaged || s.frames < h.confirmed
			s.frames++
			s.position += int64(wholeBlocks(h.length))
			return nil
		}
	}
	s.frame = s.frame[:0]
	return nil
}

func (s *scanner) read(n int) error {
	s.frame = slices.Grow(s.frame[:0], n)[:n]
	return vfs.ReadFull(s.file, s.frame, s.position)
}

// visit calls f for each entry from the current frame on.
func (s *scanner) visit(f func(entry) error) error {
	for len(s.frame) > 0 {
		for rest := s.frame[frameHeaderBytes:]; len(rest) > 0; {
			e, after, ok := parseEntry(rest)
			// The name becomes a path, which must not leave the log directory.
			if !ok || !filepath.IsLocal(e.partition) || strings.ContainsAny(e.partition, `/\`) {
				s.damaged = true
				break
			}
			if err := f(e); err != nil {
				return err
			}
			rest = after
		}
		if err := s.next(); err != nil {
			return err
		}
	}
	return nil
}

// scan calls f for each entry of a directory's journal, oldest first. f must not keep the bytes.
func scan(fsys vfs.FS, dir string, f func(entry) error) (damaged bool, err error) {
	var scanners []*scanner
	defer func() {
		for _, s := range scanners {
			err = errors.Join(err, s.file.Close())
		}
	}()
	for i := range 2 {
		s, err := openScanner(fsys, fileName(dir, i))
		if err != nil {
			return false, err
		}
		if s != nil {
			scanners = append(scanners, s)
		}
	}
	if len(scanners) == 2 && scanners[1].header.round < scanners[0].header.round {
		slices.Reverse(scanners)
	}
	for _, s := range scanners {
		if err := s.visit(f); err != nil {
			return false, err
		}
		damaged = damaged || s.damaged
	}
	return damaged, nil
}
