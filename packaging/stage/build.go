package main

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

func build(dir, platform, version string) error {
	env, err := buildEnvironment()
	if err != nil {
		return err
	}
	system, architecture, _ := strings.Cut(platform, "-")
	env = append(env, "GOOS="+system, "GOARCH="+architecture)
	binary := filepath.Join(dir, "sluice")
	if system == "windows" {
		binary += ".exe"
	}
	if _, err := runGo(env, "build", "-ldflags", "-s -w -X main.version="+version, "-o", binary, "./cmd/sluice"); err != nil {
		return err
	}
	text, err := notices(binary, env)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "THIRD-PARTY-NOTICES.txt"), text, 0o644)
}

// buildEnvironment returns the toolchain and the flags of `make build`. With any others, Go would compile
// every package again.
func buildEnvironment() ([]string, error) {
	toolchain, toolchainErr := lastMatch("go.mod", `(?m)^toolchain (\S+)`)
	flags, flagsErr := makeVariable("GOFLAGS")
	return []string{
		"GOTOOLCHAIN=" + toolchain,
		"GOFLAGS=" + flags,
		"CGO_ENABLED=0",
		"GOGC=" + cmp.Or(os.Getenv("GOGC"), "400"),
	}, errors.Join(toolchainErr, flagsErr)
}

var makeReference = regexp.MustCompile(`\$\([^)]*\)`)

// makeVariable returns the value of a line "NAME := ..." in the Makefile, without needing make. The line
// may refer to other such variables, and to its own value in the environment.
func makeVariable(name string) (string, error) {
	value, err := lastMatch("Makefile", `(?m)^(?:export )?`+regexp.QuoteMeta(name)+` := (.*)`)
	value = makeReference.ReplaceAllStringFunc(value, func(reference string) string {
		other := strings.Trim(reference, "$()")
		if other == name {
			return os.Getenv(name)
		}
		text, otherErr := makeVariable(other)
		err = errors.Join(err, otherErr)
		return text
	})
	return value, err
}

// lastMatch returns the first group of a pattern's last match in a file.
func lastMatch(file, pattern string) (string, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return "", err
	}
	matches := regexp.MustCompile(pattern).FindAllSubmatch(text, -1)
	if matches == nil {
		return "", fmt.Errorf("nothing in %s matches %s", file, pattern)
	}
	return string(matches[len(matches)-1][1]), nil
}

// writeSums writes the file that the Java class sluice.Binary reads.
func writeSums(dir string) error {
	binary := filepath.Join(dir, "sluice")
	data, err := os.ReadFile(binary)
	if errors.Is(err, fs.ErrNotExist) {
		binary += ".exe"
		data, err = os.ReadFile(binary)
	}
	if err != nil {
		return err
	}
	return os.WriteFile(binary+".sums", fmt.Appendf(nil, "%x %d\n", sha256.Sum256(data), crc32.ChecksumIEEE(data)), 0o644)
}
