// Package shell quotes the words of a command that a message suggests, so that a user can paste it into
// a POSIX shell. It has no state.
package shell

import "strings"

const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_@%+=:,./-"

// Quote returns a text as one word that a shell takes literally.
func Quote(text string) string {
	if text != "" && strings.Trim(text, plain) == "" {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// Operand is Quote for a name after the command's last flag, which must not be taken for another flag.
func Operand(name string) string {
	if strings.HasPrefix(name, "-") {
		return "-- " + Quote(name)
	}
	return Quote(name)
}
