package record

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"reflect"
	"time"

	"sluice/addon/records/replay"
	"sluice/addon/registry/schemas"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/internal/strictjson"
	"sluice/internal/textfile"
)

const (
	saveInterval   = time.Second
	maxResumeBytes = 64 << 20
)

var errCannotSave = errors.New("cannot save the progress")

// copyScope is what must stay the same when a copy is resumed. The filter may change, which is the way
// past a record that the target refuses.
type copyScope struct {
	Source        string  `json:"source"`
	Target        string  `json:"target"`
	From          string  `json:"from"`
	To            string  `json:"to"`
	Partitions    []int32 `json:"partitions"`
	KeepPartition bool    `json:"keepPartition"`
}

// resumeFile is the file of --resume. Without a path it does nothing.
type resumeFile struct {
	Scope copyScope     `json:"copy"`
	State *replay.State `json:"state"` // nil until the copy is planned or loaded
	// MapsIDs says whether schema IDs were replaced. It is nil until a chosen record seems to have one.
	MapsIDs *bool `json:"mapsSchemaIds,omitempty"`
	// Witness identifies the target's registry. It is nil until an ID has been replaced.
	Witness *schemas.Witness `json:"targetSchema,omitempty"`

	path    string
	savedAt time.Time // zero until this run has saved
}

func (f *resumeFile) load() error {
	if f.path == "" {
		return nil
	}
	text, err := textfile.ReadFile(f.path, maxResumeBytes)
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(text) == 0 { // as mktemp leaves it
		return nil
	}
	if err != nil {
		return exit.Usagef("--resume: %w", err)
	}
	var saved resumeFile
	if err := strictjson.Unmarshal(text, &saved); err != nil || saved.State == nil {
		return exit.Usagef("--resume: %s is not the progress of a copy", f.path)
	}
	if !reflect.DeepEqual(saved.Scope, f.Scope) {
		return exit.Usagef("--resume: %s belongs to a copy with other topics, --from, --to, --partition or --keep-partition", f.path)
	}
	f.State = saved.State
	if saved.State.Copied > 0 {
		f.MapsIDs = saved.MapsIDs
		f.Witness = saved.Witness
	}
	return nil
}

// checkMapping refuses a run that would leave the target with the schema IDs of two registries.
func (f *resumeFile) checkMapping(maps bool) error {
	switch {
	case f.MapsIDs == nil || *f.MapsIDs == maps:
		return nil
	case maps:
		return exit.Usagef("--resume: this copy has kept the source's schema IDs so far: " +
			"go on without a registry of the target, or start again with an empty target")
	}
	return exit.Usagef("--resume: this copy has mapped schema IDs so far: give the same --target-schema-registry or --target-context")
}

// checkRegistry refuses a run whose target registry is not the one that has the IDs copied so far.
func (f *resumeFile) checkRegistry(ctx context.Context, c *copyRun) error {
	if f.Witness == nil || c.mapper == nil {
		return nil
	}
	same, err := c.mapper.HasInTarget(ctx, *f.Witness)
	if err != nil || same {
		return c.registry.Explain(err)
	}
	return exit.Usagef("--resume: this copy has written records with the schema ID %d, which the target's registry lacks or uses for "+
		"another schema: give the same registry as before", f.Witness.ID)
}

func (f *resumeFile) saveIfDue() error {
	if time.Since(f.savedAt) < saveInterval {
		return nil
	}
	return f.save()
}

// save replaces the file in one step, so that a crash leaves the old state or the new one.
func (f *resumeFile) save() error {
	if f.path == "" || f.State.TargetID == "" { // the copy has not begun
		return nil
	}
	f.savedAt = time.Now()
	temporary, err := os.Create(f.path + ".tmp")
	if err == nil {
		err = errors.Join(json.NewEncoder(temporary).Encode(f), temporary.Sync(), temporary.Close())
	}
	if err == nil {
		err = os.Rename(temporary.Name(), f.path)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", errCannotSave, err)
	}
	return nil
}
