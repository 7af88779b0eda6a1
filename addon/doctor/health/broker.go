package health

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"sluice/protocol/ext/report"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Broker is what the checks know about a live broker. A part that could not be read is empty.
type Broker struct {
	ID          int32
	Rack        string // the front end sets it, from Metadata
	Configs     map[string]string
	Directories []Directory
	ClockAhead  time.Duration // from the reader's; 0 unless the broker reports its time
}

// cordoned reports whether the broker is known to get no new replicas.
func (b Broker) cordoned() bool {
	return len(b.Directories) > 0 && !slices.ContainsFunc(b.Directories, func(d Directory) bool { return !d.Cordoned })
}

// Directory is a log directory of a broker.
type Directory struct {
	Path      string
	Err       error // why it is offline
	FreeBytes int64 // -1 if unknown
	Cordoned  bool
}

// Reading selects the parts of a Broker to read. A front end leaves out those that the broker does
// not offer or the user may not see.
type Reading struct {
	Configs     bool     // needs DESCRIBE_CONFIGS on the cluster
	MoreConfigs []string // besides those of the checks
	Contacts    bool     // with Configs; the broker then opens a connection to each controller
	Directories bool     // needs DESCRIBE on the cluster
}

// ErrOtherBroker means that a broker with another ID responded: each describes only its own configs.
var ErrOtherBroker = errors.New("a different broker responded")

// IsDenied reports whether the user lacks a right on the cluster.
func IsDenied(err error) bool { return errors.Is(err, kerr.ClusterAuthorizationFailed) }

// ReadBroker sends its requests to one broker, which should have the ID. The result is usable even
// with an error, which is that of reading the configs.
func ReadBroker(ctx context.Context, to kmsg.Requestor, id int32, r Reading) (b Broker, err error) {
	b.ID = id
	if r.Configs {
		b.Configs, err = readConfigs(ctx, to, id, r)
	}
	if n := b.Node(); n != nil { // the broker reads its clock last
		b.ClockAhead = time.Until(time.UnixMilli(n.NowMs))
	}
	if r.Directories {
		b.Directories = readDirectories(ctx, to)
	}
	return b, err
}

func readConfigs(ctx context.Context, to kmsg.Requestor, id int32, r Reading) (map[string]string, error) {
	resource := kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: strconv.Itoa(int(id))}
	for _, row := range checks() {
		resource.ConfigNames = append(resource.ConfigNames, row.configs...)
	}
	resource.ConfigNames = slices.DeleteFunc(resource.ConfigNames, func(name string) bool { return name == report.OfContacts.Name() && !r.Contacts })
	resource.ConfigNames = slices.Compact(slices.Sorted(slices.Values(append(resource.ConfigNames, r.MoreConfigs...))))
	response, err := (&kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{resource}}).RequestWith(ctx, to)
	switch {
	case err != nil:
		return nil, err
	case len(response.Resources) != 1:
		return nil, errors.New("the DescribeConfigs response does not have exactly one resource")
	case response.Resources[0].ErrorCode == kerr.InvalidRequest.Code:
		return nil, ErrOtherBroker
	}
	configs := map[string]string{}
	for _, config := range response.Resources[0].Configs {
		if config.Value != nil {
			configs[config.Name] = *config.Value
		}
	}
	return configs, kerr.ErrorForCode(response.Resources[0].ErrorCode)
}

// readDirectories returns nil if DescribeLogDirs fails.
func readDirectories(ctx context.Context, to kmsg.Requestor) (directories []Directory) {
	noPartitions := []kmsg.DescribeLogDirsRequestTopic{} // nil would list all of them
	response, err := (&kmsg.DescribeLogDirsRequest{Topics: noPartitions}).RequestWith(ctx, to)
	if err != nil {
		return nil
	}
	for _, d := range response.Dirs {
		directories = append(directories, Directory{d.Dir, kerr.ErrorForCode(d.ErrorCode), d.UsableBytes, d.IsCordoned})
	}
	return directories
}
