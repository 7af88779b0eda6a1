// Command stage makes the files that every package of Sluice contains. The build back ends of Python,
// npm and Maven call it, so that they need only Go, on any system. It runs in the repository's root.
package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

const usage = `usage: go run ./packaging/stage COMMAND

  build DIR OS-ARCH [VERSION]  write the binary and its third-party notices to DIR
  notices BINARY               print those notices
  sums DIR                     write the checksums that the Java fixture expects beside DIR's binary
  versions [VERSION]           print the version as npm, Debian and Python spell it`

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "stage:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	is := func(command string, least, most int) bool {
		return len(args) > least && len(args) <= most+1 && args[0] == command
	}
	switch {
	case is("build", 2, 3):
		version, err := chooseVersion(args[3:])
		if err != nil {
			return err
		}
		return build(args[1], args[2], version)
	case is("notices", 1, 1):
		text, err := notices(args[1], nil)
		if err != nil {
			return err
		}
		_, err = os.Stdout.Write(text)
		return err
	case is("sums", 1, 1):
		return writeSums(args[1])
	case is("versions", 0, 1):
		version, err := chooseVersion(args[1:])
		if err != nil {
			return err
		}
		_, err = fmt.Println(spell(version))
		return err
	}
	return errors.New(usage)
}

// runGo returns the output of the go command. env adds to this process's environment.
func runGo(env []string, args ...string) (string, error) {
	cmd := exec.Command("go", args...)
	cmd.Env = append(os.Environ(), env...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("go %s: %w", args[0], err)
	}
	return strings.TrimSpace(string(out)), nil
}
