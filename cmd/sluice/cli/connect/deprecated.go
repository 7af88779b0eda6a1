// Package connect keeps the released names of the command line's Kafka client.
//
// Deprecated: the command line is internal to the sluice binary. These names keep working.
package connect

import (
	"io"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/cmd/sluice/internal/cli/connect"
)

const (
	MetadataVersion = connect.MetadataVersion
	DefaultAddress  = connect.DefaultAddress
	DefaultSource   = connect.DefaultSource
	Annotation      = connect.Annotation
)

// PositionHelp is the released text: a constant's value is part of the API. ParsePosition accepts
// everything that it describes.
const PositionHelp = `beginning; end; an OFFSET such as 1200; -N for the last N records of each partition; or a TIME: 2026-01-31T15:04:05Z,
"2026-01-31 15:04" or 2026-01-31 in local time, 15m for 15 minutes ago, @1767225600000 for milliseconds since 1970.`

var (
	Beginning = connect.Beginning
	End       = connect.End
)

type (
	Client   = connect.Client
	Contexts = connect.Contexts
	Flags    = connect.Flags
	Target   = connect.Target
	Security = connect.Security
	Position = connect.Position
	Range    = connect.Range
)

func NewContextCommand() *cobra.Command {
	return connect.NewContextCommand()
}

func ContextKeys() []string {
	return connect.ContextKeys()
}

func ContextsPath() string {
	return connect.ContextsPath()
}

func ReadContexts() (Contexts, error) {
	return connect.ReadContexts()
}

func WantsCertificate(err error) bool {
	return connect.WantsCertificate(err)
}

func Refused(err error) bool {
	return connect.Refused(err)
}

func DialSentence(address string, err error) string {
	return connect.DialSentence(address, err)
}

func Coded(err error) error {
	return connect.Coded(err)
}

func ReleaseLevels(release string) map[string]int16 {
	return connect.ReleaseLevels(release)
}

func ParseLevels(args []string) (map[string]int16, error) {
	return connect.ParseLevels(args)
}

func ReleaseAt(metadataVersion int16) string {
	return connect.ReleaseAt(metadataVersion)
}

func MetadataVersionName(level int16) string {
	return connect.MetadataVersionName(level)
}

func ReadPasswordFile(path string) (string, error) {
	return connect.ReadPasswordFile(path)
}

func ReadPassword(r io.Reader, name string) (string, error) {
	return connect.ReadPassword(r, name)
}

func ParsePosition(text string, now time.Time) (Position, error) {
	return connect.ParsePosition(text, now)
}

func Release(offered []kmsg.ApiVersionsResponseApiKey) string {
	return connect.Release(offered)
}
