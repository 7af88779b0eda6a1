package call

// Lists in pages. The browser filters and sorts a small list itself, and leaves a large one to the node.

import (
	"cmp"
	"slices"
	"strings"
)

const (
	maxPageRows = 500
	MaxWhole    = 5_000
	// MaxNested limits a list inside a row of a page, such as a group's topics.
	MaxNested = 100
)

// Paging selects a page of a list. The zero value selects the whole list.
type Paging struct {
	Limit  int    `query:"limit" json:"-" doc:"The rows of a page, at most 500. Without it, the response has the whole list."`
	Offset int    `query:"offset" json:"-" doc:"The rows to skip. Beyond the end, it selects the last page."`
	Filter string `query:"filter" json:"-" doc:"Text that a row must have, in any case."`
	Sort   string `query:"sort" json:"-" doc:"One of the page's sorts; by default the first."`
	Desc   bool   `query:"desc" json:"-"`
	Whole  int    `query:"whole" json:"-" doc:"A list with at most so many rows and nested entries is returned whole and unfiltered. At most 5,000."`
}

// listPage says which part of a list a response has.
type listPage struct {
	Total    int      `json:"total"`
	Matching int      `json:"matching"`
	Offset   int      `json:"offset"`
	Sorts    []string `json:"sorts" doc:"The columns by which the list can be sorted."`
}

// Paged is part of each response that can be a page.
type Paged struct {
	Page *listPage `json:"page,omitempty" doc:"Absent if the list is whole."`
}

// checkPaging is called by Route, for each request that embeds paging.
func (q Paging) checkPaging() error {
	switch {
	case q.Limit == 0 && q != (Paging{}):
		return BadRequest("offset, filter, sort, desc and whole need a limit")
	case q.Limit < 0 || q.Limit > maxPageRows:
		return BadRequest("limit must be between 1 and %d", maxPageRows)
	case q.Whole < 0 || q.Whole > MaxWhole:
		return BadRequest("whole must be between 0 and %d", MaxWhole)
	case q.Offset < 0:
		return BadRequest("offset must not be negative")
	}
	return nil
}

// A ListColumn has the label of a column in the browser, and either a text or a number.
type ListColumn[T any] struct {
	label  string
	text   func(T) string // sorts and filters
	number func(T) int64  // sorts
}

// A Listing describes the rows of a list.
type Listing[T any] struct {
	Columns []ListColumn[T]
	// Nested returns the length of the list inside a row, and shorten cuts it to MaxNested. Both are nil
	// if there is none.
	Nested  func(T) int
	Shorten func(*T)
}

func (l Listing[T]) wantsWhole(q Paging, rows []T) bool {
	size := len(rows)
	if l.Nested != nil {
		for _, row := range rows {
			size += l.Nested(row)
		}
	}
	return q.Limit == 0 || q.Whole > 0 && size <= q.Whole
}

// Cut returns the rows that q selects. Equal rows keep their order, so that pages do not overlap.
func (l Listing[T]) Cut(q Paging, rows []T) ([]T, Paged) {
	if l.wantsWhole(q, rows) {
		return rows, Paged{}
	}
	page := &listPage{Total: len(rows)}
	by := l.Columns[0]
	for _, c := range l.Columns {
		page.Sorts = append(page.Sorts, c.label)
		if c.label == q.Sort {
			by = c
		}
	}
	matching := l.sorted(rows, strings.ToLower(q.Filter), by)
	if q.Desc {
		slices.Reverse(matching)
	}
	page.Matching, page.Offset = len(matching), q.Offset
	if q.Offset >= len(matching) {
		page.Offset = max(0, len(matching)-1) / q.Limit * q.Limit
	}
	var selected []T
	for _, m := range matching[page.Offset:min(len(matching), page.Offset+q.Limit)] {
		row := rows[m.index]
		if l.Shorten != nil {
			l.Shorten(&row)
		}
		selected = append(selected, row)
	}
	return selected, Paged{page}
}

type sortKey struct {
	index  int
	text   string
	number int64
}

func (l Listing[T]) sorted(rows []T, filter string, by ListColumn[T]) (keys []sortKey) {
	for i, row := range rows {
		has := func(c ListColumn[T]) bool {
			return c.text != nil && strings.Contains(strings.ToLower(c.text(row)), filter)
		}
		switch {
		case filter != "" && !slices.ContainsFunc(l.Columns, has):
		case by.text != nil:
			keys = append(keys, sortKey{index: i, text: strings.ToLower(by.text(row))})
		default:
			keys = append(keys, sortKey{index: i, number: by.number(row)})
		}
	}
	slices.SortFunc(keys, func(a, b sortKey) int {
		return cmp.Or(cmp.Compare(a.number, b.number), CompareNaturally(a.text, b.text), cmp.Compare(a.index, b.index))
	})
	return keys
}

// CompareNaturally compares runs of digits by their value, as the browser does, so t2 precedes t10.
func CompareNaturally(a, b string) int {
	for a != "" && b != "" {
		x, y := leadingDigits(a), leadingDigits(b)
		if x == "" || y == "" {
			x, y = a[:1], b[:1]
			if x != y {
				return cmp.Compare(x, y)
			}
		}
		m, n := strings.TrimLeft(x, "0"), strings.TrimLeft(y, "0")
		if order := cmp.Or(cmp.Compare(len(m), len(n)), cmp.Compare(m, n)); order != 0 {
			return order
		}
		a, b = a[len(x):], b[len(y):]
	}
	return cmp.Compare(len(a), len(b))
}

func leadingDigits(s string) string {
	n := 0
	for n < len(s) && '0' <= s[n] && s[n] <= '9' {
		n++
	}
	return s[:n]
}

// FirstNested returns the first MaxNested entries, and how many it leaves out.
func FirstNested[T any](list []T) (first []T, more int) {
	n := min(len(list), MaxNested)
	return list[:n], len(list) - n
}

func TextColumn[T any](label string, text func(T) string) ListColumn[T] {
	return ListColumn[T]{label: label, text: text}
}

func NumberColumn[T any, N int | int32 | int64](label string, number func(T) N) ListColumn[T] {
	return ListColumn[T]{label: label, number: func(row T) int64 { return int64(number(row)) }}
}

func JoinTexts[T any](list []T, text func(T) string) string {
	texts := make([]string, len(list))
	for i, entry := range list {
		texts[i] = text(entry)
	}
	return strings.Join(texts, ", ")
}

func Union(a, b []int32) []int32 {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}
