package main

// Drivers and add-ons have most of their tests in other packages, which start whole brokers. Those
// are the outer tests of a package. They are slow, so they get only the mutants that survive the
// package's own tests, and the packages that share them share one build and one first run.

import (
	"context"
	"regexp"
	"slices"
	"time"
)

// outerTests maps a package's directory to the directories of its outer tests, in the order in which
// they run. The first matching row counts. The cores have no row: their own tests must kill each mutant.
var outerTests = []struct {
	packages *regexp.Regexp
	dirs     []string // $1 stands for the first submatch
}{
	{regexp.MustCompile(`^addon/fixture$`), []string{"addon/all/tests", "addon/records/tests"}},
	{regexp.MustCompile(`^(addon/[^/]+|client/queue|client)(/.*)?$`), []string{"$1/tests", "cmd/sluice"}},
	{regexp.MustCompile(`^broker/assembly(/.*)?$`), []string{"broker/internal/tests", "addon/all/tests", "broker"}},
	{regexp.MustCompile(`^broker/(addon|afterloss|api|backend|node|peer|security|server|service|share|testhook|txnflow|web)(/.*)?$`), []string{"broker/internal/tests", "addon/all/tests"}},
	{regexp.MustCompile(`^cmd/sluice/.*$`), []string{"cmd/sluice"}},
}

// outerBudget is the CPU time of the outer tests that one mutant gets in a package. Without it, each
// survivor on a common path would repeat all of them.
const outerBudget = 20 * time.Second

// A group is a package without outer tests, or the packages that have the same ones.
type group struct {
	targets []target
	outer   []string
}

func groupTargets(targets []target, withOuter bool) []group {
	var groups []group
	for _, t := range targets {
		var outer []string
		if withOuter {
			outer = outerTestsOf(t.dir)
		}
		i := slices.IndexFunc(groups, func(g group) bool { return outer != nil && slices.Equal(g.outer, outer) })
		if i < 0 {
			i = len(groups)
			groups = append(groups, group{outer: outer})
		}
		groups[i].targets = append(groups[i].targets, t)
	}
	return groups
}

func outerTestsOf(dir string) (dirs []string) {
	for _, row := range outerTests {
		if !row.packages.MatchString(dir) {
			continue
		}
		for _, template := range row.dirs {
			dirs = append(dirs, row.packages.ReplaceAllString(dir, template))
		}
		return dirs
	}
	return nil
}

// testSurvivors gives the survivors without a reason to the tests in dir. Their kills are not recorded
// for -resume, or a later run without -outer would count them.
func testSurvivors(ctx context.Context, dir string, verdicts []*verdict, o options) error {
	plan := trial{dir: dir, budget: outerBudget}
	for _, v := range verdicts {
		survivors := slices.DeleteFunc(slices.Clone(v.selected), func(m *mutant) bool {
			return v.killers[m] != "" || v.reasons[m.key]
		})
		if len(survivors) > 0 {
			plan.sources = append(plan.sources, v.source)
			plan.pending = append(plan.pending, survivors...)
		}
	}
	killers, err := plan.run(ctx, o)
	for _, v := range verdicts {
		for _, m := range v.selected {
			if killers[m] != "" {
				v.killers[m] = killers[m]
			}
		}
	}
	return err
}
