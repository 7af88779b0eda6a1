package metadata

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logrecord"
)

// IncrementalAlterConfigs changes individual configs. The response is a
// *kmsg.IncrementalAlterConfigsResponse with one result per resource, in request order.
func IncrementalAlterConfigs(req *kmsg.IncrementalAlterConfigsRequest) Op {
	return func(m *Machine, _ int64) (Result, error) {
		var wanted []wantedConfigs
		for _, in := range req.Resources {
			r := ConfigResource{ResourceType(in.ResourceType), in.ResourceName}
			wanted = append(wanted, wantedConfigs{r, func() ([]configEdit, *Error) { return m.incrementalEdits(r, in.Configs) }})
		}
		resp := req.ResponseKind().(*kmsg.IncrementalAlterConfigsResponse)
		records, err := m.alterAll(wanted, req.ValidateOnly, func(r alterResult) { resp.Resources = append(resp.Resources, r) })
		return Result{Records: records, Response: resp}, err
	}
}

// AlterConfigs replaces all configs of each resource. The response is a *kmsg.AlterConfigsResponse
// with one result per resource, in request order.
func AlterConfigs(req *kmsg.AlterConfigsRequest) Op {
	return func(m *Machine, _ int64) (Result, error) {
		var wanted []wantedConfigs
		for _, in := range req.Resources {
			r := ConfigResource{ResourceType(in.ResourceType), in.ResourceName}
			wanted = append(wanted, wantedConfigs{r, func() ([]configEdit, *Error) { return m.replacement(r, in.Configs), nil }})
		}
		resp := req.ResponseKind().(*kmsg.AlterConfigsResponse)
		records, err := m.alterAll(wanted, req.ValidateOnly, func(r alterResult) {
			resp.Resources = append(resp.Resources, kmsg.AlterConfigsResponseResource(r))
		})
		return Result{Records: records, Response: resp}, err
	}
}

// replacement returns the edits that set the requested configs and delete the others.
func (m *Machine) replacement(r ConfigResource, configs []kmsg.AlterConfigsRequestResourceConfig) []configEdit {
	before := m.next.configsOf(r)
	wanted := map[string]*string{}
	var edits []configEdit
	for _, c := range configs {
		wanted[c.Name] = c.Value
	}
	for _, c := range configs {
		value, pending := wanted[c.Name]
		if !pending {
			continue // duplicate
		}
		now, set := before[c.Name]
		if unchanged := set == (value != nil) && (value == nil || *value == now); !unchanged || r.Type == BrokerResource {
			edits = append(edits, configEdit{c.Name, value})
		}
		delete(wanted, c.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if !keptForMirrors(name) && !slices.ContainsFunc(configs, func(c kmsg.AlterConfigsRequestResourceConfig) bool { return c.Name == name }) {
			edits = append(edits, configEdit{name, nil})
		}
	}
	return edits
}

// wantedConfigs is one resource of a request that changes configs.
type wantedConfigs struct {
	ConfigResource
	edits func() ([]configEdit, *Error)
}

// alterResult has the fields of a resource in the responses of both APIs.
type alterResult = kmsg.IncrementalAlterConfigsResponseResource

// alterAll reports a result for each resource, and returns the records of those that it accepts. A
// duplicated resource is rejected with a single result.
func (m *Machine) alterAll(wanted []wantedConfigs, validateOnly bool, report func(alterResult)) (records []logrecord.ClusterRecord, _ error) {
	named, answered := map[ConfigResource]int{}, map[ConfigResource]bool{}
	for _, w := range wanted {
		named[w.ConfigResource]++
	}
	for _, w := range wanted {
		var rejected *Error
		switch r := w.ConfigResource; {
		case !knownResource(r.Type):
			rejected = reject(kerr.UnsupportedVersion, "Unknown resource type %d.", int8(r.Type))
		case answered[r]:
			continue
		case named[r] > 1:
			answered[r] = true
			rejected = reject(kerr.InvalidRequest, "Duplicate resource.")
		default:
			var own []logrecord.ClusterRecord
			own, rejected = m.alterOne(w)
			records = append(records, own...)
		}
		result := alterResult{ResourceType: kmsg.ConfigResourceType(w.Type), ResourceName: w.Name}
		if rejected != nil {
			result.ErrorCode, result.ErrorMessage = rejected.Code, rejected.message()
		}
		report(result)
	}
	records = append(records, m.clearELRsFor(records)...)
	switch {
	case len(records) > maxRecordsPerOp:
		return nil, errTooLarge
	case validateOnly:
		return nil, nil
	}
	return records, nil
}

func (m *Machine) alterOne(w wantedConfigs) ([]logrecord.ClusterRecord, *Error) {
	edits, rejected := w.edits()
	if rejected != nil {
		return nil, rejected
	}
	return m.alterConfigs(w.ConfigResource, edits, false)
}
