package delivery

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"sort"
)

// pageSpans is the size to which tidy splits and merges pages.
const pageSpans = 64

type span struct {
	Range
	status
}

// summary describes a run of spans, so that operations can pass over the pages they do not affect.
type summary struct {
	locked, finished, archiving int64 // records
	overtime                    int64 // among the locked records
	spans, unsaved              int64
	expiresMs                   int64 // when the first lock ends or goes into overtime, if there is one
	// ranges bounds the number of saved ranges, whatever becomes of the records that were delivered.
	ranges int64
}

func (t *summary) add(o summary) {
	if o.locked > 0 && (t.locked == 0 || o.expiresMs < t.expiresMs) {
		t.expiresMs = o.expiresMs
	}
	t.locked += o.locked
	t.overtime += o.overtime
	t.finished += o.finished
	t.archiving += o.archiving
	t.spans += o.spans
	t.unsaved += o.unsaved
	t.ranges += o.ranges
}

func (s *span) summary() summary {
	t := summary{spans: 1, unsaved: int64(min(s.unsaved, 1)), ranges: s.Len()}
	switch {
	case s.finished():
		t.finished = s.Len()
		t.ranges = 1
	case s.state == acquired:
		t.locked = s.Len()
		t.expiresMs = cmp.Or(s.overtimeAtMs, s.expiresMs)
		if s.overtime {
			t.overtime = s.Len()
		}
	case s.state == archiving:
		t.archiving = s.Len()
	case s.deliveries == 0:
		t.ranges = 1
	}
	return t
}

type page struct {
	list    []span // never empty; ascending and without gaps
	summary        // of list, unless dirty
	dirty   bool   // set by each edit of a span, and cleared by tidy
}

// spanList holds the status of every offset from the start offset to math.MaxInt64. A queue's
// look-ahead can have tens of thousands of spans, so they are kept in pages. After tidy, the first
// span is not finished, and the summaries are current.
type spanList struct {
	pages []*page // never empty; the last span ends at math.MaxInt64 and is never edited
	total summary // as of the last tidy
}

func newSpanList(start int64) spanList {
	return spanList{pages: []*page{{list: []span{{Range: Range{start, math.MaxInt64}}}}}}
}

// find locates the span that holds an offset, or the first span for one below the start offset.
func (l *spanList) find(offset int64) (pageIndex, spanIndex int) {
	pageIndex = sort.Search(len(l.pages)-1, func(i int) bool { return l.pages[i+1].list[0].First > offset })
	list := l.pages[pageIndex].list
	return pageIndex, sort.Search(len(list), func(i int) bool { return list[i].Last >= offset })
}

func (l *spanList) at(offset int64) *span {
	p, i := l.find(offset)
	return &l.pages[p].list[i]
}

// split makes a span begin at offset.
func (l *spanList) split(offset int64) {
	index, i := l.find(offset)
	p := l.pages[index]
	if p.list[i].First >= offset {
		return
	}
	p.list = slices.Insert(p.list, i+1, p.list[i])
	p.list[i].Last = offset - 1
	p.list[i+1].First = offset
	p.dirty = true
}

// overlapping yields the spans that share an offset with r.
func (l *spanList) overlapping(r Range) iter.Seq2[*page, *span] {
	return func(yield func(*page, *span) bool) {
		if r.First > r.Last {
			return
		}
		index, from := l.find(r.First)
		for _, p := range l.pages[index:] {
			for i := from; i < len(p.list); i++ {
				if p.list[i].First > r.Last || !yield(p, &p.list[i]) {
					return
				}
			}
			from = 0
		}
	}
}

// where yields the spans of the pages whose summary matches.
func (l *spanList) where(matches func(*summary) bool) iter.Seq2[*page, *span] {
	return func(yield func(*page, *span) bool) {
		if !matches(&l.total) {
			return
		}
		for _, p := range l.pages {
			for i := 0; i < len(p.list) && matches(&p.summary); i++ {
				if !yield(p, &p.list[i]) {
					return
				}
			}
		}
	}
}

// edit calls f on the records of r, which ends below math.MaxInt64. The caller must call tidy.
func (l *spanList) edit(r Range, f func(*span)) {
	if r.First > r.Last {
		return
	}
	l.split(r.First)
	l.split(r.Last + 1)
	for p, s := range l.overlapping(r) {
		f(s)
		p.dirty = true
	}
}

// tidy advances the start offset, joins equal neighbours and rebalances the edited pages.
func (l *spanList) tidy() {
	for l.pages[0].list[0].finished() {
		first := l.pages[0]
		first.list = first.list[1:]
		first.dirty = true
		if len(first.list) == 0 {
			l.pages = slices.Delete(l.pages, 0, 1)
		}
	}
	for i := 0; i < len(l.pages); i++ {
		if l.pages[i].dirty {
			i = l.rebalance(i)
		}
	}
	l.total = summary{}
	for _, p := range l.pages {
		l.total.add(p.summary)
	}
}

// rebalance rewrites page i with its small neighbours and returns the index of the last new page.
func (l *spanList) rebalance(i int) int {
	from, to := i, i+1 // the pages that list replaces
	list := join(l.pages[i].list)
	if from > 0 && len(l.pages[from-1].list)+len(list) <= pageSpans {
		from--
		list = join(append(l.pages[from].list, list...))
	}
	if to < len(l.pages) && len(list)+len(l.pages[to].list) <= pageSpans {
		list = join(append(list, l.pages[to].list...))
		to++
	}
	if len(list) <= 2*pageSpans {
		l.pages[from].fill(list)
		l.pages = slices.Delete(l.pages, from+1, to)
		return from
	}
	var pages []*page
	for part := range slices.Chunk(list, pageSpans) {
		pages = append(pages, new(page).fill(part))
	}
	l.pages = slices.Replace(l.pages, from, to, pages...)
	return from + len(pages) - 1
}

func (p *page) fill(list []span) *page {
	if p.list == nil || cap(list) > 4*pageSpans {
		list = slices.Clone(list) // do not keep a large array alive
	}
	*p = page{list: list}
	for i := range list {
		p.add(list[i].summary())
	}
	return p
}

func join(list []span) []span {
	kept := list[:1]
	for _, s := range list[1:] {
		if last := &kept[len(kept)-1]; last.status == s.status {
			last.Last = s.Last
		} else {
			kept = append(kept, s)
		}
	}
	return kept
}
