package main

import (
	"cmp"
	"os/exec"
	"regexp"
	"strings"
)

// chooseVersion returns the version in args, or else the one that the Makefile gives this checkout.
func chooseVersion(args []string) (string, error) {
	if len(args) > 0 {
		return args[0], nil
	}
	if tag := describe("--tags", "--exact-match", "--exclude=packaging/*", "--dirty"); tag != "" {
		return tag, nil
	}
	release, err := nextRelease()
	commit := describe("--always", "--abbrev=8", "--exclude=*", "--dirty=.dirty")
	return strings.TrimSuffix(release+"-dev+"+commit, "+"), err
}

func nextRelease() (string, error) {
	release, err := lastMatch("docs/reference/releases.md", `(?m)^\| (\d+\.\d+) \|`)
	return release + ".0", err
}

// describe returns "" if git has no answer, as in a source archive.
func describe(flags ...string) string {
	out, _ := exec.Command("git", append([]string{"describe"}, flags...)...).Output()
	return strings.TrimSpace(string(out))
}

var (
	untagged        = regexp.MustCompile(`^(\d+\.\d+\.\d+)-dev(\+[0-9a-z.]+)?$`)
	tagged          = regexp.MustCompile(`^v?(\d+\.\d+\.\d+)(?:-([0-9A-Za-z]+(?:[.-][0-9A-Za-z]+)*))?$`)
	described       = regexp.MustCompile(`(-\d+-g[0-9a-f]+|-dirty)$`) // what `git describe` adds to a tag
	phase           = regexp.MustCompile(`^(alpha|beta|rc)\.?0*(\d*)$`)
	notAlphanumeric = regexp.MustCompile(`[^a-z0-9]`)

	pythonPhases = map[string]string{"alpha": "a", "beta": "b", "rc": "rc"}
)

// spell returns a version in the spelling of each ecosystem. In each, a pre-release or a build without a
// tag sorts before its release.
func spell(version string) (npm, debian, python string) {
	if m := untagged.FindStringSubmatch(version); m != nil {
		release, commit := m[1], m[2]
		return version, release + "~dev" + commit, release + ".dev0" + commit
	}
	m := tagged.FindStringSubmatch(version)
	if m == nil || described.MatchString(version) {
		unknown := "0.0.0+g" + notAlphanumeric.ReplaceAllString(version, "")
		return unknown, unknown, unknown
	}
	release, suffix := m[1], m[2]
	if suffix == "" {
		return release, release, release
	}
	dotted := strings.ReplaceAll(suffix, "-", ".") // Debian would read a hyphen as the start of its own revision.
	if p := phase.FindStringSubmatch(dotted); p != nil {
		python = release + pythonPhases[p[1]] + cmp.Or(p[2], "0")
	} else { // Python has no other kind of pre-release.
		python = release + ".dev0+" + strings.ToLower(dotted)
	}
	return release + "-" + suffix, release + "~" + dotted, python
}
