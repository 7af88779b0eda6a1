package console

// Lists in pages. The browser filters and sorts a small list itself, and leaves a large one to the node.

import (
	"cmp"
	"slices"
	"strings"
)

const (
	maxPageRows = 500
	maxWhole    = 5_000
	// maxNested limits a list inside a row of a page, such as a group's topics.
	maxNested = 100
)

// paging selects a page of a list. The zero value selects the whole list.
type paging struct {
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

// paged is part of each response that can be a page.
type paged struct {
	Page *listPage `json:"page,omitempty" doc:"Absent if the list is whole."`
}

// checkPaging is called by callRoute, for each request that embeds paging.
func (q paging) checkPaging() error {
	switch {
	case q.Limit == 0 && q != (paging{}):
		return badRequest("offset, filter, sort, desc and whole need a limit")
	case q.Limit < 0 || q.Limit > maxPageRows:
		return badRequest("limit must be between 1 and %d", maxPageRows)
	case q.Whole < 0 || q.Whole > maxWhole:
		return badRequest("whole must be between 0 and %d", maxWhole)
	case q.Offset < 0:
		return badRequest("offset must not be negative")
	}
	return nil
}

// A listColumn has the label of a column in the browser, and either a text or a number.
type listColumn[T any] struct {
	label  string
	text   func(T) string // sorts and filters
	number func(T) int64  // sorts
}

// A listing describes the rows of a list.
type listing[T any] struct {
	columns []listColumn[T]
	// nested returns the length of the list inside a row, and shorten cuts it to maxNested. Both are nil
	// if there is none.
	nested  func(T) int
	shorten func(*T)
}

func (l listing[T]) wantsWhole(q paging, rows []T) bool {
	size := len(rows)
	if l.nested != nil {
		for _, row := range rows {
			size += l.nested(row)
		}
	}
	return q.Limit == 0 || q.Whole > 0 && size <= q.Whole
}

// cut returns the rows that q selects. Equal rows keep their order, so that pages do not overlap.
func (l listing[T]) cut(q paging, rows []T) ([]T, paged) {
	if l.wantsWhole(q, rows) {
		return rows, paged{}
	}
	page := &listPage{Total: len(rows)}
	by := l.columns[0]
	for _, c := range l.columns {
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
		if l.shorten != nil {
			l.shorten(&row)
		}
		selected = append(selected, row)
	}
	return selected, paged{page}
}

type sortKey struct {
	index  int
	text   string
	number int64
}

func (l listing[T]) sorted(rows []T, filter string, by listColumn[T]) (keys []sortKey) {
	for i, row := range rows {
		has := func(c listColumn[T]) bool {
			return c.text != nil && strings.Contains(strings.ToLower(c.text(row)), filter)
		}
		switch {
		case filter != "" && !slices.ContainsFunc(l.columns, has):
		case by.text != nil:
			keys = append(keys, sortKey{index: i, text: strings.ToLower(by.text(row))})
		default:
			keys = append(keys, sortKey{index: i, number: by.number(row)})
		}
	}
	slices.SortFunc(keys, func(a, b sortKey) int {
		return cmp.Or(cmp.Compare(a.number, b.number), compareNaturally(a.text, b.text), cmp.Compare(a.index, b.index))
	})
	return keys
}

// compareNaturally compares runs of digits by their value, as the browser does, so t2 precedes t10.
func compareNaturally(a, b string) int {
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

// firstNested returns the first maxNested entries, and how many it leaves out.
func firstNested[T any](list []T) (first []T, more int) {
	n := min(len(list), maxNested)
	return list[:n], len(list) - n
}
