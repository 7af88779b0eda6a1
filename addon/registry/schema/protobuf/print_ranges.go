package protobuf

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/bufbuild/protocompile/ast"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/descriptorpb"
)

// A span is a range of numbers, with both ends included.
type span struct{ first, last int32 }

// format prints the span; highest is the number that "max" stands for.
func (s span) format(highest int32) string {
	switch s.last {
	case s.first:
		return strconv.Itoa(int(s.first))
	case highest:
		return fmt.Sprintf("%d to max", s.first)
	default:
		return fmt.Sprintf("%d to %d", s.first, s.last)
	}
}

func (p *printer) reservedInMessage(message *descriptorpb.DescriptorProto) {
	var spans []span
	for _, r := range message.GetReservedRange() {
		spans = append(spans, span{r.GetStart(), r.GetEnd() - 1})
	}
	var declaration ast.Node
	if p.source != nil {
		declaration = p.source.MessageNode(message)
	}
	p.reserved(declaration, spans, int32(protowire.MaxValidNumber), message.GetReservedName())
}

func (p *printer) reservedInEnum(enum *descriptorpb.EnumDescriptorProto) {
	var spans []span
	for _, r := range enum.GetReservedRange() {
		spans = append(spans, span{r.GetStart(), r.GetEnd()})
	}
	var declaration ast.Node
	if p.source != nil {
		declaration = p.source.EnumNode(enum)
	}
	p.reserved(declaration, spans, math.MaxInt32, enum.GetReservedName())
}

// reserved prints the statements as the declaration groups them. A descriptor has no such groups,
// and normalization removes them, so there each range and name gets its own statement.
func (p *printer) reserved(declaration ast.Node, spans []span, highest int32, names []string) {
	if p.normalize {
		slices.SortFunc(spans, func(a, b span) int { return cmp.Compare(a.first, b.first) })
		names = slices.Sorted(slices.Values(names))
	}
	var ranges, literals []string
	for _, s := range spans {
		ranges = append(ranges, s.format(highest))
	}
	for _, name := range names {
		if !p.editions { // which has identifiers here
			name = quote(name)
		}
		literals = append(literals, name)
	}
	// take prints the first count items as one statement, and returns the others.
	take := func(items []string, count int) []string {
		count = min(count, len(items))
		if count > 0 {
			p.line("reserved " + strings.Join(items[:count], ", ") + ";")
		}
		return items[count:]
	}
	if parent, ok := declaration.(ast.CompositeNode); ok && !p.normalize {
		for _, child := range parent.Children() {
			if statement, ok := child.(*ast.ReservedNode); ok {
				ranges = take(ranges, len(statement.Ranges))
				literals = take(literals, len(statement.Names))
			}
		}
	}
	for rest := slices.Concat(ranges, literals); len(rest) > 0; {
		rest = take(rest, 1)
	}
}

func (p *printer) extensionRanges(message *descriptorpb.DescriptorProto) {
	ranges := slices.Clone(message.GetExtensionRange())
	if p.normalize {
		slices.SortFunc(ranges, func(a, b *descriptorpb.DescriptorProto_ExtensionRange) int {
			return cmp.Compare(a.GetStart(), b.GetStart())
		})
	}
	for _, r := range ranges {
		numbers := span{r.GetStart(), r.GetEnd() - 1}.format(int32(protowire.MaxValidNumber))
		p.line("extensions " + numbers + bracketed(p.options(r.GetOptions())) + ";")
	}
}
