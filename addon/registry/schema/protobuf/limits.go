package protobuf

import (
	"strings"

	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/types/descriptorpb"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/jsontree"
)

// The compiler is made for trusted files. These checks refuse, before each of its steps, what that
// step would need minutes or gigabytes for.

var (
	errLongName = schema.Exceeded("a full name is longer than %d bytes", schema.MaxNameBytes)
	errNesting  = schema.Exceeded("the schema is nested deeper than %d levels", schema.MaxNesting)
)

// checkNesting counts the open brackets outside strings and comments.
func checkNesting(text string) error {
	depth := 0
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '{' || c == '[' || c == '<':
			depth++
		case c == '}' || c == ']' || c == '>':
			depth = max(depth-1, 0)
		case c == '"' || c == '\'':
			i = closingQuote(text, i)
		case strings.HasPrefix(text[i:], "//"):
			comment, _, _ := strings.Cut(text[i:], "\n")
			i += len(comment)
		case strings.HasPrefix(text[i:], "/*"):
			comment, _, _ := strings.Cut(text[i+2:], "*/")
			i += len("/*") + len(comment) + len("*")
		}
		if depth > schema.MaxNesting {
			return jsontree.ErrorAt(text, i, "%w", errNesting)
		}
	}
	return nil
}

// closingQuote returns the offset at which the string that opens at start ends.
func closingQuote(text string, start int) int {
	i := start + 1
	for i < len(text) && text[i] != text[start] && text[i] != '\n' {
		if text[i] == '\\' {
			i++
		}
		i++
	}
	return i
}

// size counts what a schema and its imports declare.
type size struct{ declarations, extensionRanges, maps int }

// descriptors also counts the entry type of each map, with its two fields.
func (s *size) descriptors() int { return s.declarations + 3*s.maps }

// add counts a node and all below it.
func (s *size) add(tree *ast.FileNode, node ast.Node) error {
	if exceeded := s.addOne(node); exceeded != nil {
		return positioned(reporter.Error(tree.NodeInfo(node), exceeded))
	}
	if parent, ok := node.(ast.CompositeNode); ok {
		for _, child := range parent.Children() {
			if err := s.add(tree, child); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *size) addOne(node ast.Node) error {
	fields := 0
	switch node := node.(type) {
	case *ast.MessageNode:
		s.declarations++
		fields = len(node.Decls)
	case *ast.GroupNode:
		s.declarations++
		fields = len(node.Decls)
	case *ast.MapFieldNode:
		s.declarations++
		s.maps++
	case *ast.FieldNode, *ast.OneofNode, *ast.EnumNode, *ast.EnumValueNode, *ast.RPCNode,
		*ast.ServiceNode, *ast.OptionNode, *ast.MessageFieldNode, *ast.RangeNode:
		s.declarations++
	case *ast.ExtensionRangeNode:
		s.extensionRanges += len(node.Ranges)
		if node.Options != nil { // each range gets a copy of them
			s.declarations += (len(node.Ranges) - 1) * int(node.Options.End()-node.Options.Start())
		}
	case *ast.OptionNameNode:
		if len(node.Parts) > schema.MaxNesting {
			return errNesting
		}
	case ast.IdentValueNode:
		if len(node.AsIdentifier()) > schema.MaxNameBytes {
			return errLongName
		}
	}
	switch {
	case fields > schema.MaxMessageFields:
		return schema.Exceeded("a message has more than %d declarations", schema.MaxMessageFields)
	case s.extensionRanges > schema.MaxExtensionRanges:
		return schema.Exceeded("the schema has more than %d extension ranges", schema.MaxExtensionRanges)
	case s.declarations > schema.MaxDeclarations:
		return schema.Exceeded("the schema has more than %d declarations", schema.MaxDeclarations)
	}
	return nil
}

// checkFullNames bounds the names that prefix other names.
func checkFullNames(file *descriptorpb.FileDescriptorProto) error {
	scopeBytes := len(file.GetPackage())
	if max(longestName(file.GetService()), longestTypeName(file.GetMessageType(), file.GetEnumType()))+scopeBytes > schema.MaxNameBytes {
		return errLongName
	}
	return nil
}

// longestName counts the dot before a name too.
func longestName[T interface{ GetName() string }](declarations []T) int {
	longest := 0
	for _, d := range declarations {
		longest = max(longest, len(".")+len(d.GetName()))
	}
	return longest
}

func longestTypeName(messages []*descriptorpb.DescriptorProto, enums []*descriptorpb.EnumDescriptorProto) int {
	longest := longestName(enums)
	for _, message := range messages {
		longest = max(longest, len(".")+len(message.GetName())+longestTypeName(message.GetNestedType(), message.GetEnumType()))
	}
	return longest
}
