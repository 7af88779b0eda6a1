package api

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/config"
	"sluice/internal/auth/acl"
	"sluice/protocol/ext/mirror"
	"sluice/replication/metadata"
)

// As in Kafka, AlterConfigs and IncrementalAlterConfigs take two steps:
//
//  1. The receiving broker validates the request's structure, and dynamic broker configs against
//     its static ones.
//  2. The remaining resources go to the controller in one operation.

// alteredResource is one resource of a request to alter configs.
type alteredResource struct {
	metadata.ConfigResource
	edits []configEdit
}

// configEdit is an operation on one config.
type configEdit struct {
	name  string
	op    kmsg.IncrementalAlterConfigOp
	value *string
}

// alteration is a request to alter configs.
type alteration struct {
	resources    []alteredResource
	incremental  bool // single configs; otherwise all configs of each resource are replaced
	validateOnly bool
	// remainder returns the request without the resources that have a verdict, and its operation.
	remainder func([]*verdict) (kmsg.Request, metadata.Op)
}

// mentions counts how often the request names each resource.
func (a *alteration) mentions() map[metadata.ConfigResource]int {
	named := make(map[metadata.ConfigResource]int, len(a.resources))
	for i := range a.resources {
		named[a.resources[i].ConfigResource]++
	}
	return named
}

func undecided[R any](resources []R, verdicts []*verdict) (left []R) {
	for i, v := range verdicts {
		if v == nil {
			left = append(left, resources[i])
		}
	}
	return left
}

func (h *Handlers) alterOnBroker(c *pipeline.Context, a *alteration) pipeline.Reply {
	return a.finish(c, h.preprocess(c, a), func(left kmsg.Request, _ metadata.Op) (kmsg.Response, error) { return h.Pass(c, left) })
}

// preprocess returns a verdict for each resource that is rejected or, for a logger, applied locally.
// Resources with a nil verdict go to the controller.
func (h *Handlers) preprocess(c *pipeline.Context, a *alteration) []*verdict {
	named := a.mentions()
	verdicts := make([]*verdict, len(a.resources))
	for i := range a.resources {
		r := &a.resources[i]
		if named[r.ConfigResource] > 1 {
			verdicts[i] = &verdict{invalidRequest("Each resource must appear at most once.")}
			continue
		}
		rejected := r.checkShape(a.incremental)
		if rejected == nil {
			switch r.Type {
			case metadata.TopicResource, metadata.ClientMetricsResource, metadata.GroupResource:
				continue
			case metadata.BrokerResource:
				if rejected = h.checkBrokerConfigs(c, r, a.incremental); rejected == nil {
					continue
				}
			case metadata.BrokerLoggerResource:
				if a.incremental {
					rejected = h.alterLoggers(c, acl.AlterConfigs, r, a.validateOnly)
					break
				}
				fallthrough
			default:
				rejected = invalidRequest("Unknown resource type %d", int8(r.Type))
			}
		}
		verdicts[i] = &verdict{rejected}
	}
	return verdicts
}

// verdict is the local result for one resource; rejected is nil on success.
type verdict struct{ rejected *metadata.Error }

func (v *verdict) answer() (code int16, message *string) {
	if v.rejected == nil {
		return 0, nil
	}
	if v.rejected.Message == "" {
		return v.rejected.Code, nil
	}
	return v.rejected.Code, &v.rejected.Message
}

func (r *alteredResource) checkShape(incremental bool) *metadata.Error {
	seen := make(map[string]bool, len(r.edits))
	var null []string
	for _, e := range r.edits {
		if seen[e.name] {
			return invalidRequest("Error due to duplicate config keys")
		}
		seen[e.name] = true
		if e.value == nil && !(incremental && e.op == kmsg.IncrementalAlterConfigOpDelete) {
			null = append(null, e.name)
		}
	}
	if null != nil {
		return invalidRequest("Null value not supported for : %s", strings.Join(null, ", "))
	}
	return nil
}

// checkBrokerConfigs validates the per-broker or cluster-wide dynamic configs that the change would
// produce.
func (h *Handlers) checkBrokerConfigs(c *pipeline.Context, r *alteredResource, incremental bool) *metadata.Error {
	// The controller authorizes too, but validation opens the files that the request names.
	if err := c.RequireCluster(acl.AlterConfigs); err != nil {
		return &metadata.Error{Code: c.Code(err)}
	}
	if denied := r.authorizeMirrors(c); denied != nil {
		return denied
	}
	// The controller checks this too, unless it is Apache Kafka, which would store the login like any unknown config.
	if slices.ContainsFunc(r.edits, func(e configEdit) bool { return mirror.SourcePart.Is(e.name) && e.value != nil }) {
		if rejected := h.Controller.Image().CheckMirrorSupport(); rejected != nil {
			return rejected
		}
	}
	perBroker := r.Name != ""
	if perBroker {
		id, err := strconv.ParseInt(r.Name, 10, 32)
		if err != nil {
			return invalidRequest("Node id must be an integer, but it is: %s", r.Name)
		}
		if metadata.BrokerID(id) != h.NodeID {
			return invalidRequest("Unexpected broker id, expected %d, but received %s", h.NodeID, r.Name)
		}
	}
	configs := make(map[string]string)
	if incremental {
		maps.Copy(configs, h.Config().UsableDynamic(h.Controller.Image().Configs(r.ConfigResource), perBroker))
	}
	for _, e := range r.edits {
		if !incremental {
			configs[e.name] = *e.value
			continue
		}
		if rejected := e.apply(configs); rejected != nil {
			return rejected
		}
	}
	stored := h.Controller.Image().Configs(r.ConfigResource)
	for key, value := range configs {
		if err := h.Config().CheckStaticOnly(key); err != nil && value != stored[key] {
			return invalidRequest("%s", err)
		}
	}
	next, err := h.Config().CheckDynamic(configs, perBroker)
	if err == nil && h.CheckSSL != nil {
		err = h.CheckSSL(next)
	}
	if err != nil {
		return invalidRequest("%s", err)
	}
	return nil
}

// authorizeMirrors demands ALTER on the cluster for a change of a mirror. The brokers dial the address that
// it names, and copy what they find there as a super user.
func (r *alteredResource) authorizeMirrors(c *pipeline.Context) *metadata.Error {
	if r.Type != metadata.BrokerResource || !slices.ContainsFunc(r.edits, func(e configEdit) bool { return mirror.IsKey(e.name) }) {
		return nil
	}
	return c.RequireConfig(acl.Alter, r.ConfigResource)
}

// apply makes the edit in a set of broker configs.
func (e *configEdit) apply(configs map[string]string) *metadata.Error {
	switch e.op {
	case kmsg.IncrementalAlterConfigOpSet:
		configs[e.name] = *e.value
		return nil
	case kmsg.IncrementalAlterConfigOpDelete:
		delete(configs, e.name)
		return nil
	case kmsg.IncrementalAlterConfigOpAppend, kmsg.IncrementalAlterConfigOpSubtract:
	default:
		return invalidRequest("Unknown operations type %d", int8(e.op))
	}
	known, isList, now := config.ListConfig(e.name)
	if !known {
		return &metadata.Error{Code: kerr.InvalidConfig.Code, Message: "Unknown config name: " + e.name}
	}
	if !isList {
		verb := map[kmsg.IncrementalAlterConfigOp]string{kmsg.IncrementalAlterConfigOpAppend: "append", kmsg.IncrementalAlterConfigOpSubtract: "subtract"}[e.op]
		return &metadata.Error{Code: kerr.InvalidConfig.Code, Message: "Config value " + verb + " is not allowed for config key: " + e.name}
	}
	if set, ok := configs[e.name]; ok {
		now = set
	}
	members := slices.DeleteFunc(strings.Split(now, ","), func(s string) bool { return s == "" })
	for member := range strings.SplitSeq(*e.value, ",") {
		at := slices.Index(members, member)
		switch {
		case e.op == kmsg.IncrementalAlterConfigOpAppend && at < 0:
			members = append(members, member)
		case e.op == kmsg.IncrementalAlterConfigOpSubtract && at >= 0:
			members = slices.Delete(members, at, at+1)
		}
	}
	configs[e.name] = strings.Join(members, ",")
	return nil
}

// rootLogger is the logger whose level cannot be deleted.
const rootLogger = "root"

// alterLoggers sets the requested log levels atomically.
func (h *Handlers) alterLoggers(c *pipeline.Context, needs acl.Operation, r *alteredResource, validateOnly bool) *metadata.Error {
	if err := c.RequireCluster(needs); err != nil {
		return &metadata.Error{Code: c.Code(err)}
	}
	id, err := strconv.ParseInt(r.Name, 10, 32)
	if err != nil {
		return invalidRequest("Node id must be an integer, but it is: %s", r.Name)
	}
	if metadata.BrokerID(id) != h.NodeID {
		return invalidRequest("Unexpected node id. Expected %d, but received %d", h.NodeID, id)
	}
	var levels map[string]string
	if h.LogLevels != nil {
		levels = h.LogLevels.Levels()
	}
	for _, e := range r.edits {
		if rejected := e.checkLogLevel(levels); rejected != nil {
			return rejected
		}
	}
	for _, e := range r.edits {
		if validateOnly {
			break
		}
		level := ""
		if e.op == kmsg.IncrementalAlterConfigOpSet {
			level = *e.value
		}
		h.LogLevels.Set(e.name, level)
		c.AuditChange(acl.Cluster, acl.ClusterName, "set logger %s of node %d to %s", e.name, id, cmp.Or(level, "its default"))
	}
	return nil
}

func (e *configEdit) checkLogLevel(levels map[string]string) *metadata.Error {
	badConfig := func(message string) *metadata.Error {
		return &metadata.Error{Code: kerr.InvalidConfig.Code, Message: message}
	}
	_, exists := levels[e.name]
	switch e.op {
	case kmsg.IncrementalAlterConfigOpSet:
		if !exists {
			return badConfig("Logger " + e.name + " does not exist!")
		}
		if !slices.Contains([]string{"DEBUG", "ERROR", "FATAL", "INFO", "TRACE", "WARN"}, *e.value) {
			return badConfig("Cannot set the log level of " + e.name + " to " + *e.value + " as it is not a supported log level. Valid log levels are DEBUG, ERROR, FATAL, INFO, TRACE, WARN")
		}
	case kmsg.IncrementalAlterConfigOpDelete:
		if !exists {
			return badConfig("Logger " + e.name + " does not exist!")
		}
		if e.name == rootLogger {
			return invalidRequest("Removing the log level of the root logger is not allowed")
		}
	case kmsg.IncrementalAlterConfigOpAppend:
		return invalidRequest("APPEND operation is not allowed for the BROKER_LOGGER resource")
	case kmsg.IncrementalAlterConfigOpSubtract:
		return invalidRequest("SUBTRACT operation is not allowed for the BROKER_LOGGER resource")
	default:
		return invalidRequest("Unknown operation type %d is not allowed for the BROKER_LOGGER resource", int8(e.op))
	}
	return nil
}
