package schema

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/format"
	"sluice/addon/registry/schemas"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/internal/textfile"
)

const fileHelp = `FILE is - for the standard input. Its type follows from its name: .avsc is Avro, .proto is Protobuf,
and .json is JSON Schema unless it holds an Avro record, enum or fixed.

An import has a NAME: the full name of an Avro type, the path of a Protobuf import, or the target of a
$ref. A --reference says which subject has it. Otherwise the command looks for its file beside FILE, and
uses the subject NAME, in which "schema register" registers that file. The well-known Protobuf imports
need neither.`

const missingImportAdvice = "register that file, and name it with --reference PATH=SUBJECT"

// fileFlags say how to read a schema file.
type fileFlags struct {
	typeName   string
	references []string
	importDirs []string
}

func (f *fileFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVarP(&f.typeName, "type", "t", "", "the file's `TYPE`: avro, protobuf or json")
	cmd.Flags().StringArrayVarP(&f.references, "reference", "r", nil, "an imported schema, as `NAME=SUBJECT[@VERSION]`; may be given several times")
	cmd.Flags().StringArrayVar(&f.importDirs, "proto-path", nil, "also look for Protobuf imports and Avro types in `DIR`; may be given several times")
	_ = cmd.RegisterFlagCompletionFunc("type", cobra.FixedCompletions([]string{"avro", "protobuf", "json"}, cobra.ShellCompDirectiveNoFileComp)) // the flag exists
}

// read returns the schema in a file. Only the registry judges its text, since that may accept more
// than this program can parse.
func (f *fileFlags) read(ctx context.Context, cmd *cobra.Command, c *schemas.Client, path string) (schemas.Definition, error) {
	var d schemas.Definition
	var text []byte
	var err error
	if path == "-" {
		text, err = textfile.ReadAll(cmd.InOrStdin(), schema.MaxSourceBytes)
	} else {
		text, err = textfile.ReadFile(path, schema.MaxSourceBytes)
	}
	switch {
	case err != nil:
		return d, fmt.Errorf("cannot read the schema: %w", err)
	case !utf8.Valid(text): // the request's JSON would replace those bytes
		return d, fmt.Errorf("%s is not valid UTF-8: save it as UTF-8", path)
	case strings.TrimSpace(string(text)) == "":
		return d, errors.New("the schema is empty")
	}
	// A lone CR does not end a comment, which would then hide the rest of the file.
	d.Text = strings.ReplaceAll(string(text), "\r", "\n")
	d.Type, err = f.typeOf(path, text)
	if err != nil {
		return d, err
	}
	d.References, err = f.resolveReferences(ctx, c)
	return d, err
}

func (f *fileFlags) typeOf(path string, text []byte) (schema.Type, error) {
	if f.typeName != "" {
		named := schema.Type(strings.ToUpper(f.typeName))
		if !slices.Contains(format.Types(), named) {
			return "", exit.Usagef("--type %s: want avro, protobuf or json", f.typeName)
		}
		return named, nil
	}
	if named := schemas.TypeOfFile(path, text); named != "" {
		return named, nil
	}
	return "", exit.Usagef("cannot tell the schema's type from the name %q: give --type avro, protobuf or json", path)
}

// resolveReferences replaces "latest" with a number, which not every registry does itself.
func (f *fileFlags) resolveReferences(ctx context.Context, c *schemas.Client) ([]schemas.Reference, error) {
	var references []schemas.Reference
	for _, text := range f.references {
		name, target, _ := strings.Cut(text, "=")
		subject, version := cutVersion(target)
		if name == "" || subject == "" {
			return nil, exit.Usagef("--reference %s: want NAME=SUBJECT or NAME=SUBJECT@VERSION", text)
		}
		imported, err := c.Version(ctx, subject, version)
		if err != nil {
			return nil, fmt.Errorf("--reference %s: %w", name, err)
		}
		references = append(references, schemas.Reference{Name: name, Subject: subject, Version: imported.Version})
	}
	return references, nil
}
