package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/twmb/franz-go/pkg/sr"
)

const (
	registrySubjects = 3
	idsPerEpoch      = 1_000_000 // that the registry skips when it may have lost the record of an ID
)

// A registryRequest registers a numbered schema or, with schema 0, counts a subject's versions.
type registryRequest struct{ subject, schema int }

// registryResponse has the ID and the version of a registration, or only the count as the version.
type registryResponse struct{ id, version int }

// registryState lists schemas in the order of their IDs, and of their versions in each subject.
type registryState struct {
	ids      []int
	subjects [registrySubjects][]int
}

var registryModel = porcupine.Model{
	Init: func() any { return registryState{} },
	Step: func(state, input, output any) (bool, any) {
		s, request := state.(registryState), input.(registryRequest)
		versions := &s.subjects[request.subject]
		if request.schema == 0 {
			return output == registryResponse{version: len(*versions)}, s
		}
		want := registryResponse{numberIn(&s.ids, request.schema), numberIn(versions, request.schema)}
		return output == want, s
	},
	// Each response fixes a position, so the same requests always lead to the same lists.
	Equal: func(a, b any) bool { return len(a.(registryState).ids) == len(b.(registryState).ids) },
}

// numberIn returns a schema's position from 1, after adding it to a copy of the list if necessary.
func numberIn(list *[]int, schema int) int {
	if !slices.Contains(*list, schema) {
		*list = append(slices.Clip(*list), schema)
	}
	return slices.Index(*list, schema) + 1
}

// registryHistory runs clients that register schemas and count versions, and choose a node at random
// for each request. The history must be linearizable: as if one registry, which forgets nothing, had
// served each request at one moment. The manual's one exception is in backdateStaleCounts.
type registryHistory struct {
	t         *testing.T
	began     time.Time
	nodes     []*sr.Client
	schemas   int           // the most that the clients register
	pause     time.Duration // the longest before an attempt
	idEpochs  bool          // something else begins ID epochs during the run
	rush      *rush
	completed atomic.Int64

	mu         sync.Mutex
	operations []porcupine.Operation
	faults     []faultStart // in the order of time
}

type faultStart struct {
	name string
	at   int64 // on the operations' clock
}

// cutsOffANode matches the faults during which a leader can be replaced without knowing it.
var cutsOffANode = regexp.MustCompile(`^(isolate|cut|deafen|pause (a|one|the active))\b`)

func (h *registryHistory) noteFault(name string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.faults = append(h.faults, faultStart{name, int64(time.Since(h.began))})
}

// backdateStaleCounts lets a count that has missed an acknowledged version take effect as early as the
// start of the current fault, if that fault cuts off a node: a replaced leader serves the schemas as it
// last knew them. Registrations, and counts during other faults, stay as they are.
func (h *registryHistory) backdateStaleCounts() {
	for i, count := range h.operations {
		request := count.Input.(registryRequest)
		missed := func(other porcupine.Operation) bool {
			return other.Return < count.Call && other.Input.(registryRequest).subject == request.subject &&
				other.Output.(registryResponse).version > count.Output.(registryResponse).version
		}
		if request.schema != 0 || !slices.ContainsFunc(h.operations, missed) {
			continue
		}
		var fault faultStart
		for _, f := range h.faults {
			if f.at < count.Call {
				fault = f
			}
		}
		h.t.Logf("a count of versions was stale, %v after the start of the fault %q", time.Duration(count.Call-fault.at), fault.name)
		if cutsOffANode.MatchString(fault.name) {
			h.operations[i].Call = fault.at
		}
	}
}

func TestHistory_StaleCounts(t *testing.T) {
	for _, c := range []struct {
		fault string
		count int
		legal bool
	}{
		{"kill a leader", 2, true},
		{"kill a leader", 1, false},
		{"pause the bucket, kill a leader", 1, false},
		{"isolate a leader", 1, true},
		{"isolate a leader", 0, false}, // The leader had the first version before the fault.
	} {
		h := &registryHistory{t: t, faults: []faultStart{{c.fault, 3}}, operations: []porcupine.Operation{
			{Call: 1, Return: 2, Input: registryRequest{schema: 1}, Output: registryResponse{id: 1, version: 1}},
			{Call: 4, Return: 5, Input: registryRequest{schema: 2}, Output: registryResponse{id: 2, version: 2}},
			{Call: 6, Return: 7, Input: registryRequest{}, Output: registryResponse{version: c.count}},
		}}
		h.backdateStaleCounts()
		if legal := porcupine.CheckOperations(registryModel, h.operations); legal != c.legal {
			t.Errorf("a count of %d during %q: legal is %v", c.count, c.fault, legal)
		}
	}
}

// judge checks the history once the clients have ended.
func (h *registryHistory) judge() {
	if h.idEpochs {
		h.removeEpochs()
	}
	h.backdateStaleCounts()
	if result := porcupine.CheckOperationsTimeout(registryModel, h.operations, 5*time.Minute); result != porcupine.Ok {
		h.t.Fatalf("the history of %d registry requests: %s", len(h.operations), result)
	}
	h.t.Logf("%d registry requests are linearizable", len(h.operations))
}

// removeEpochs makes the IDs consecutive, as the model expects them. A schema must keep its whole ID.
func (h *registryHistory) removeEpochs() {
	ids := map[int]int{}
	for i, operation := range h.operations {
		schema, response := operation.Input.(registryRequest).schema, operation.Output.(registryResponse)
		if first, seen := ids[schema]; seen && first != response.id {
			h.t.Fatalf("schema %d has the IDs %d and %d", schema, first, response.id)
		}
		ids[schema] = response.id
		response.id %= idsPerEpoch
		h.operations[i].Output = response
	}
}

// work repeats each request until it succeeds. A registration is idempotent, so its attempts count as one.
func (h *registryHistory) work(working context.Context, id int, random *rand.Rand) {
	for working.Err() == nil {
		request := registryRequest{subject: random.IntN(registrySubjects)}
		if random.IntN(3) > 0 { // the clients draw from a few schemas, so that they often race for one
			request.schema = 1 + (int(h.completed.Load())/3+random.IntN(3))%h.schemas
		}
		called := time.Since(h.began)
		var response registryResponse
		for err := errors.ErrUnsupported; err != nil; {
			select {
			case <-h.t.Context().Done():
				return
			case <-time.After(time.Duration(random.Int64N(int64(h.rush.shorten(h.pause))))):
			}
			response, err = h.send(h.nodes[random.IntN(len(h.nodes))], request)
		}
		operation := porcupine.Operation{ClientId: id, Input: request, Output: response, Call: int64(called), Return: int64(time.Since(h.began))}
		h.mu.Lock()
		h.operations = append(h.operations, operation)
		h.mu.Unlock()
		h.completed.Add(1)
	}
}

func (h *registryHistory) send(node *sr.Client, r registryRequest) (registryResponse, error) {
	subject := fmt.Sprint("subject-", r.subject)
	if r.schema != 0 {
		created, err := node.CreateSchema(h.t.Context(), subject, sr.Schema{Schema: fmt.Sprintf(`{"type":"fixed","name":"F","size":%d}`, r.schema)})
		return registryResponse{created.ID, created.Version}, err
	}
	versions, err := node.SubjectVersions(h.t.Context(), subject)
	if refusal, ok := errors.AsType[*sr.ResponseError](err); ok && refusal.ErrorCode == sr.ErrSubjectNotFound.Code {
		err = nil
	}
	return registryResponse{version: len(versions)}, err
}
