package queue

import (
	"github.com/spf13/cobra"

	"sluice/client/queue"
)

// addLetterFlag defines --letter, and returns the dead letters that it will have named.
func addLetterFlag(cmd *cobra.Command, verb string) *[]queue.Letter {
	letters := new([]queue.Letter)
	cmd.Flags().Func("letter", verb+" only the dead letter at `PARTITION:OFFSET`, as peek --dead shows it; repeatable", func(text string) error {
		letter, err := queue.ParseLetter(text)
		*letters = append(*letters, letter)
		return err
	})
	return letters
}
