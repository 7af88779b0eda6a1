// Package lint enforces the repository's structural rules: import layers, pure cores, names and doc
// links. The rules are read-only tables, checked by this package's tests; no product code imports
// it.
//
// In the tables, "a/..." stands for package a and those below it. The rules apply to source files:
// a test may import anything.
package lint

// A layer is a named set of packages.
type layer struct {
	name     string
	packages []string
}

// layers go from top to bottom. A package belongs to the first layer that lists it, and imports only
// from that layer and those below.
var layers = []layer{
	{"test support", []string{"internal/brokertest", "broker/internal/golden"}},
	{"programs", []string{"cmd/...", "examples/..."}},
	{"broker", []string{"broker/..."}},
	// Client-side code works with any cluster, or with a bucket alone.
	{"client side", []string{"internal/client/...", "internal/setup", "internal/recordjson", "internal/recordcsv", "internal/bucket/..."}},
	{"replication", []string{"replication/..."}},
	{"storage", []string{"storage/..."}},
	{"protocol", []string{"protocol/...", "internal/batchscan", "internal/mirror/..."}},
	{"basics", []string{"internal/..."}},
}

// A ban forbids imports that the layers would allow.
type ban struct {
	from, to []string
	why      string
}

var bans = []ban{
	{
		from: []string{"broker/internal/service/..."}, to: []string{"broker/internal/node/...", "broker/api"},
		why: "a service gets what it needs from its options",
	},
	{
		from: []string{"broker/api"}, to: []string{"broker/internal/node/...", "replication/replica", "replication/controller"},
		why: "handlers use the interfaces of broker/internal/backend",
	},
	{
		from: []string{"storage/...", "protocol/..."}, to: []string{"net/..."},
		why: "only drivers use the network",
	},
}

// commonModules are the third-party modules that any package may import.
var commonModules = []string{"github.com/twmb/franz-go/...", "go.uber.org/zap/...", "golang.org/x/sync/..."}

// moduleOwners gives the packages that may import each other module, so that replacing one is a
// local change and few test binaries link it.
var moduleOwners = map[string][]string{
	"github.com/KimMachineGun/automemlimit/...":   {"internal/memory"},
	"github.com/brianvoe/gofakeit/v7/data":        {"internal/sample"},
	"github.com/bufbuild/protocompile/...":        {"internal/schema/protobuf"},
	"github.com/go-jose/go-jose/...":              {"broker/internal/security/authn/bearer", "internal/oauth/oauthtest"},
	"github.com/go-json-experiment/json/...":      {"broker/internal/console/readable", "internal/recordfilter", "internal/recordjson"},
	"github.com/itchyny/gojq/...":                 {"internal/recordfilter"},
	"github.com/jcmturner/...":                    {"internal/kerberos/..."},
	"github.com/klauspost/compress/...":           {"protocol/compress"},
	"github.com/minio/minio-go/...":               {"internal/bucket/objstore"},
	"github.com/pavlo-v-chernykh/keystore-go/...": {"broker/ssl"},
	"github.com/pierrec/lz4/...":                  {"protocol/compress"},
	"github.com/prometheus/...":                   {"broker/metrics"},
	"github.com/spf13/...":                        {"cmd/..."},
	"github.com/youmark/pkcs8/...":                {"broker/ssl"},
	"go.yaml.in/yaml/...":                         {"cmd/sluice/internal/redpanda", "internal/setup"},
	"golang.org/x/crypto/...":                     {"internal/kerberos"},
	"golang.org/x/oauth2/...":                     {"internal/oauth"},
	"golang.org/x/sys/...":                        {"broker/server", "cmd/sluice", "storage/vfs"},
	"golang.org/x/time/...":                       {"cmd/sluice/internal/cli/record", "internal/client/replay"},
	"google.golang.org/protobuf/...":              {"broker/internal/telemetry", "internal/schema/protobuf"},
	"gopkg.in/ini.v1/...":                         {"internal/bucket/objstore"},
	"software.sslmate.com/src/go-pkcs12/...":      {"broker/ssl"},
}

// pure lists the deterministic packages: no I/O, goroutines, clocks, locks or randomness.
var pure = []string{
	"broker/coordinator/group", "broker/coordinator/internal/...", "broker/coordinator/machine", "broker/coordinator/txn",
	"broker/internal/node/liveness", "broker/internal/registry/catalog",
	"broker/internal/service/balancer/auto", "broker/internal/service/mirroring/cursor", "broker/internal/service/tier/policy",
	"broker/internal/service/tier/ownership",
	"broker/internal/service/mirroring/plan",
	"broker/internal/service/mirroring/fetchplan", "broker/internal/service/mirroring/schemagate",
	"broker/internal/service/restore/plan",
	"broker/internal/service/restore/logplan",
	"broker/internal/share/delivery", "broker/internal/share/route", "broker/internal/sharestate",
	"internal/acl", "internal/balance", "internal/batchscan", "internal/bucket/catalog", "internal/client/recovery/plan", "internal/bucket/grace", "internal/hocon", "internal/idepoch", "internal/kafkaerr", "internal/mirror", "internal/owntopic",
	"protocol/frame", "protocol/logrecord", "protocol/record", "protocol/uuid",
	"replication/internal/compare", "replication/internal/recovery", "replication/internal/removal",
	"replication/metadata", "replication/partition", "replication/pull", "replication/quorum",
}

// systemTime lists the packages that may read the system's time, directly or through clock.System.
// All others take the time or a clock as an argument, so tests can move it.
var systemTime = []string{
	// Programs and clients.
	"cmd/...", "examples/...", "internal/client/...", "internal/brokertest",
	// Other systems keep real time.
	"internal/bucket/objstore", "internal/kerberos/...", "internal/oauth/...", "storage/vfs", "broker/ssl",
	// Failure detection, sockets and requests between nodes.
	"broker/coordinator", "broker/delayed", "broker/memnet", "broker/server",
	"broker/internal/node/...", "broker/internal/peer/localclient", "broker/internal/topiclog",
	"broker/internal/service", "broker/internal/service/balancer", "broker/internal/service/restore",
	"replication/controller", "replication/fetcher", "replication/replica",
	// What people watch, and limits that the test controls must not lift.
	"broker/internal/activity", "broker/internal/console/...", "broker/internal/testctl/...",
	"broker/internal/registry", "broker/internal/web/login", "broker/internal/web/route",
	"internal/clock", "protocol/compress",
}
