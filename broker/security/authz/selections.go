package authz

import (
	"sync"
	"sync/atomic"

	"sluice/internal/auth/acl"
)

// maxSelections bounds the cache, which would otherwise keep every replaced pattern and every user's groups.
const maxSelections = 16 << 10

// selections is an acl.Selections that starts again when it is full, so that a hit needs no lock.
type selections struct {
	byKey sync.Map
	added atomic.Int32 // since byKey was last emptied
}

func (s *selections) Get(key acl.SelectionKey) (acl.Selection, bool) {
	value, _ := s.byKey.Load(key)
	selection, found := value.(acl.Selection)
	return selection, found
}

func (s *selections) Put(key acl.SelectionKey, selection acl.Selection) {
	added := s.added.Add(1)
	if added > maxSelections {
		s.byKey.Clear()
		s.added.Store(1)
	}
	s.byKey.Store(key, selection)
}
