package avro

// Defines returns the full names of the types that a text defines, whether or not it uses others. outer
// are those that no other type encloses. A text that is invalid defines none.
func Defines(text string) (all, outer []string) {
	p := parser{named: map[name]*node{}, stored: true}
	root, err := p.parseTypes(text)
	if err != nil {
		return nil, nil
	}
	for _, n := range p.named {
		if n.kind != kindUndefined {
			all = append(all, n.fullName)
		}
	}
	for _, n := range append([]*node{root}, root.branches...) {
		if n.kind.isNamed() && n.kind != kindUndefined {
			outer = append(outer, n.fullName)
		}
	}
	return all, outer
}
