package lint

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

// matches reports whether a path is one of the patterns, or below one that ends in "/...".
func matches(patterns []string, path string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		tree, isTree := strings.CutSuffix(pattern, "/...")
		return path == tree || isTree && strings.HasPrefix(path, tree+"/")
	})
}

func layerOf(name string) (layer int) {
	layer = -1
	for i, pattern := range layers {
		if matches([]string{pattern}, name) && (layer < 0 || len(pattern) > len(layers[layer])) {
			layer = i
		}
	}
	return layer
}

// inBroker reports whether a package is part of Kafka's broker, below the entrance and the add-ons.
func inBroker(name string) bool {
	return strings.HasPrefix(name, "broker/") && layerOf(name) > layerOf(entrance)
}

// addonOf returns the add-on to which a package belongs, or "".
func addonOf(name string) string {
	rest, isAddon := strings.CutPrefix(strings.TrimPrefix(name, module+"/"), "addon/")
	if !isAddon {
		return ""
	}
	addon, _, _ := strings.Cut(rest, "/")
	return addon
}

func mayImportAddon(from, addon string) bool {
	for pattern, addons := range addonImports {
		if matches([]string{pattern}, from) && slices.Contains(addons, addon) {
			return true
		}
	}
	return addonOf(from) == addon || layerOf(from) <= layerOf(entrance)
}

// refusal returns why a package may not import a path, or "".
func refusal(from, path string) string {
	to, ours := strings.CutPrefix(path, module+"/")
	for _, b := range bans {
		if matches(b.from, from) && matches(b.to, to) {
			return b.why
		}
	}
	if ours && layerOf(to) < layerOf(from) {
		return layers[layerOf(to)] + " is above " + layers[layerOf(from)]
	}
	if inBroker(from) && matches([]string{"client/..."}, to) {
		return "what the broker and clients agree on belongs in protocol"
	}
	if addon := addonOf(to); addon != "" && !mayImportAddon(from, addon) {
		return "addonImports does not give it the add-on " + addon
	}
	if host, _, _ := strings.Cut(path, "/"); ours || !strings.Contains(host, ".") || matches(commonModules, path) {
		return ""
	}
	for pattern, owners := range moduleOwners {
		if matches([]string{pattern}, path) && matches(owners, from) {
			return ""
		}
	}
	return "it does not own that module"
}

func TestImports(t *testing.T) {
	for _, p := range listPackages(t) {
		if layerOf(p.name()) < 0 {
			t.Errorf("%s is in no layer of internal/lint/rules.go", p.name())
			continue
		}
		for _, path := range p.Imports {
			if why := refusal(p.name(), path); why != "" {
				t.Errorf("%s must not import %s: %s (internal/lint/rules.go)", p.name(), path, why)
			}
		}
	}
}

func TestImports_Refused(t *testing.T) {
	for from, path := range map[string]string{
		"client/groups":       module + "/broker/config",
		"internal/clock":      module + "/protocol/record",
		"replication/replica": module + "/addon/bucket/layout",
		"addon/bucket/tier":   module + "/broker/node",
		"cmd/sluice":          module + "/broker/brokertest",
		"broker/coordinator":  module + "/addon/sqs",
		"broker/assembly":     module + "/addon/console",
		"addon/console":       module + "/broker/assembly/host",
		"addon/registry":      module + "/addon/sqs",
		"broker/api":          module + "/client",
		"broker/share":        module + "/broker",
		"storage/partlog":     "net/http",
		"broker/config":       "github.com/minio/minio-go/v7",
		"broker":              "example.com/unknown",
	} {
		if refusal(from, path) == "" {
			t.Errorf("%s may import %s", from, path)
		}
	}
}

// TestRules rejects a pattern without a package, which would let a new package of that name skip review.
func TestRules(t *testing.T) {
	packages := listPackages(t)
	patterns := slices.Concat(layers, pure, systemTime, slices.Concat(slices.Collect(maps.Values(moduleOwners))...))
	for _, pattern := range patterns {
		if !slices.ContainsFunc(packages, func(p goPackage) bool { return matches([]string{pattern}, p.name()) }) {
			t.Errorf("internal/lint/rules.go names %s, which does not exist", pattern)
		}
	}
}

// An entry that is no longer used would let its import come back unnoticed.
func TestAddonImports_AreUsed(t *testing.T) {
	packages := listPackages(t)
	for pattern, addons := range addonImports {
		for _, addon := range addons {
			uses := func(p goPackage) bool {
				return matches([]string{pattern}, p.name()) && slices.ContainsFunc(p.Imports, func(path string) bool { return addonOf(path) == addon })
			}
			if !slices.ContainsFunc(packages, uses) {
				t.Errorf("%s does not import the add-on %s: remove that from internal/lint/rules.go", pattern, addon)
			}
		}
	}
}

// Kafka's part of Sluice must build and pass its tests without any add-on. Otherwise `make test` would
// compile that add-on, and an edit in it would rerun those tests.
func TestBroker_LinksNoAddon(t *testing.T) {
	exempt := strings.Fields(strings.Join(captures(`(?m)^WITH_ADDONS := (.*)`, repositoryFile(t, "Makefile")), " "))
	for _, core := range []string{"broker/assembly/broker", "broker/brokertest", "broker/internal/tests"} {
		if matches(exempt, core) {
			t.Errorf("WITH_ADDONS in the Makefile takes %s out of `make test`", core)
		}
	}
	byPath := map[string]goPackage{}
	for _, p := range listPackages(t) {
		byPath[p.ImportPath] = p
	}
	// wayToAddon returns a chain of imports that ends at an add-on, or nil.
	var wayToAddon func(imports []string, seen map[string]bool) []string
	wayToAddon = func(imports []string, seen map[string]bool) []string {
		for _, path := range imports {
			if seen[path] {
				continue
			}
			seen[path] = true
			if addonOf(path) != "" {
				return []string{path}
			}
			if rest := wayToAddon(byPath[path].Imports, seen); rest != nil {
				return append([]string{path}, rest...)
			}
		}
		return nil
	}
	for _, p := range byPath {
		if matches(exempt, p.name()) {
			continue
		}
		if way := wayToAddon(slices.Concat(p.Imports, p.TestImports, p.XTestImports), map[string]bool{}); way != nil {
			t.Errorf("%s or its test links an add-on, through %s: import sluice/broker/assembly/broker in place of sluice/broker, "+
				"or move the test to the add-on's tests or to addon/all/tests", p.name(), strings.Join(way, " and "))
		}
	}
}
