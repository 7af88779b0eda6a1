package schemas

// Copies of schemas that keep their IDs and version numbers, so that copied records stay readable.

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/sr"
	"golang.org/x/sync/errgroup"
)

// restoreTimeout limits the return of a subject to its former state, which outlasts a cancellation.
const restoreTimeout = 10 * time.Second

// ErrIDTaken means that a registry uses a version's ID or number for another schema.
var ErrIDTaken = errors.New("cannot keep its ID")

// Lacking returns those of the versions that the registry does not have, or has in another state of
// deletion. The error is ErrIDTaken if Import could not add one.
func (c *Client) Lacking(ctx context.Context, wanted []Stored) ([]Stored, error) {
	d, err := c.Compare(ctx, wanted)
	if err := cmp.Or(d.Conflict, err); err != nil {
		return nil, err
	}
	return d.Lacking, nil
}

// Difference is what a registry lacks of another's versions.
type Difference struct {
	// Lacking are those that Import can add, or that the registry has in another state of deletion.
	Lacking []Stored
	// Refused cannot keep their ID or number, or refer to one that cannot. Conflict is nil if there are none,
	// and otherwise the ErrIDTaken of the first.
	Refused  []Stored
	Conflict error
	// OtherRules have an ID that the registry holds with the same schema, but not with their rules.
	OtherRules []Stored
}

// Compare takes versions that are in the order of Contents.
func (c *Client) Compare(ctx context.Context, wanted []Stored) (d Difference, _ error) {
	held, err := c.Contents(ctx)
	if err != nil {
		return d, err
	}
	type scopedID struct {
		context string
		id      int32
	}
	bySlot, byID, refused := map[slot]Stored{}, map[scopedID]Stored{}, map[slot]bool{}
	for _, v := range held.Versions {
		bySlot[v.slot()] = v
		byID[scopedID{ContextOf(v.Subject), v.ID}] = v
	}
	for _, v := range wanted {
		old, filled := bySlot[v.slot()]
		holder, used := byID[scopedID{ContextOf(v.Subject), v.ID}]
		stored := v
		if used && len(holder.RuleSet) == 0 { // a registry that drops rules stored it, and an ID cannot change
			stored.RuleSet = nil
		}
		var err error
		switch {
		case filled && old.ID != v.ID:
			err = fmt.Errorf("%s %w %d: the registry has that version with ID %d", v, ErrIDTaken, v.ID, old.ID)
		// Here the reference would name another schema, or none.
		case slices.ContainsFunc(v.References, func(r Reference) bool { return refused[slot{Imported(v.Subject, r.Subject), r.Version}] }):
			err = d.Conflict
		case used:
			err = c.checkSame(ctx, holder, stored)
		}
		if errors.Is(err, ErrIDTaken) {
			refused[v.slot()] = true
			d.Refused = append(d.Refused, v)
			d.Conflict = cmp.Or(d.Conflict, err)
			continue
		}
		if err != nil {
			return d, err
		}
		if used && !reflect.DeepEqual(rulesOf(holder), rulesOf(v)) {
			d.OtherRules = append(d.OtherRules, v)
		}
		if !filled || old.Deleted != v.Deleted {
			d.Lacking = append(d.Lacking, stored)
		}
	}
	return d, nil
}

// rulesOf returns a version's rules by phase. Registries print them in their own ways, so it leaves out what is
// empty or false.
func rulesOf(v Stored) map[string][]map[string]any {
	var phases map[string]json.RawMessage
	_ = json.Unmarshal(v.RuleSet, &phases) // a version may have none
	all := map[string][]map[string]any{}
	for phase, text := range phases {
		var rules []map[string]any
		_ = json.Unmarshal(text, &rules) // only the lists are rules
		for _, rule := range rules {
			maps.DeleteFunc(rule, func(_ string, value any) bool {
				return slices.Contains([]string{"<nil>", "", "false", "[]", "map[]"}, fmt.Sprint(value))
			})
			all[phase] = append(all[phase], rule)
		}
	}
	return all
}

// checkSame asks the registry only if the texts differ, since it may have printed the schema its own way.
func (c *Client) checkSame(ctx context.Context, holder, v Stored) error {
	if holder.Type == v.Type && holder.Text == v.Text && slices.Equal(holder.References, v.References) && bytes.Equal(holder.Metadata, v.Metadata) {
		return nil
	}
	var found Stored
	err := c.api.Do(sr.WithParams(ctx, sr.ShowDeleted), http.MethodPost, "/subjects/"+url.PathEscape(holder.Subject), v.body(false), &found)
	err = failed(err, "look up the schema under %s", holder.Subject)
	switch refused, _ := errors.AsType[*Error](err); {
	case err == nil && found.ID == v.ID:
		return nil
	case err == nil, IsNotFound(err), refused.Status == http.StatusUnprocessableEntity: // the last: it lacks a reference
		return fmt.Errorf("%s %w %d: the registry has another schema with that ID, as %s", v, ErrIDTaken, v.ID, holder)
	}
	return err
}

// body returns the request that looks the version up or, with its numbers, imports it.
func (s Stored) body(numbered bool) map[string]any {
	body := map[string]any{"schemaType": s.Type, "schema": s.Text}
	if numbered {
		body["id"] = s.ID
		body["version"] = s.Version
	}
	if len(s.References) > 0 {
		body["references"] = s.References
	}
	if len(s.Metadata) > 0 {
		body["metadata"] = s.Metadata
	}
	if len(s.RuleSet) > 0 {
		body["ruleSet"] = s.RuleSet
	}
	return body
}

// Import stores versions that are in the order of Contents. A subject is in IMPORT mode only while it
// gets a version, unless its whole context is; entering that mode needs the right to configure the
// registry. A read-only subject is refused.
func (c *Client) Import(ctx context.Context, versions []Stored) error {
	rounds := inRounds(versions)
	for _, round := range rounds {
		if err := together(round, func(v Stored) error { return c.importOne(ctx, v) }); err != nil {
			return err
		}
	}
	// Deletions come last and in reverse, because a version must be live until its referrers are deleted.
	for _, round := range slices.Backward(rounds) {
		err := together(slices.DeleteFunc(round, func(v Stored) bool { return !v.Deleted }), func(v Stored) error {
			if _, err := c.DeleteVersion(ctx, v.Subject, v.Version, false); codeOf(err) != codeVersionSoftDeleted {
				return err
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// inRounds puts each version in a round after those of its subject's earlier versions and of its references.
// The changes of a round can then share the registry's syncs.
func inRounds(versions []Stored) (rounds [][]Stored) {
	after := map[string]int{} // the round that follows a subject's last
	for _, v := range versions {
		round := after[v.Subject]
		for _, r := range v.References {
			round = max(round, after[Imported(v.Subject, r.Subject)])
		}
		if round == len(rounds) {
			rounds = append(rounds, nil)
		}
		rounds[round] = append(rounds[round], v)
		after[v.Subject] = round + 1
	}
	return rounds
}

// together begins no change once one has failed.
func together(versions []Stored, change func(Stored) error) error {
	changes, failed := errgroup.WithContext(context.Background())
	changes.SetLimit(MaxRequests)
	for _, v := range versions {
		if failed.Err() == nil {
			changes.Go(func() error { return change(v) })
		}
	}
	return changes.Wait()
}

func (c *Client) importOne(ctx context.Context, v Stored) (err error) {
	own, err := c.Mode(ctx, v.Subject)
	if err != nil {
		return err
	}
	effective, err := c.Mode(sr.WithParams(ctx, sr.DefaultToGlobal), v.Subject)
	switch {
	case err != nil:
		return err
	case effective != "" && effective != ReadWriteMode && effective != ImportMode:
		return fmt.Errorf("cannot import %s: the subject is in mode %s", v, effective)
	case effective != ImportMode || own == ImportMode:
		if own == ImportMode { // an import that was cut off has left it
			own = ""
		}
		defer func() {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), restoreTimeout)
			defer cancel()
			if restoreErr := c.SetMode(ctx, v.Subject, own); err == nil {
				err = restoreErr
			}
		}()
		if err := c.SetMode(ctx, v.Subject, ImportMode); err != nil {
			return err
		}
	}
	var stored Stored
	err = c.api.Do(ctx, http.MethodPost, "/subjects/"+url.PathEscape(v.Subject)+"/versions", v.body(true), &stored)
	if err == nil && stored.ID != v.ID {
		return fmt.Errorf("%s %w %d: the registry gave it ID %d", v, ErrIDTaken, v.ID, stored.ID)
	}
	return failed(err, "import %s with ID %d", v, v.ID)
}
