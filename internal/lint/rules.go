// Package lint enforces the repository's structural rules: import layers, pure cores, names and doc
// links. The rules are read-only tables, checked by this package's tests; no product code imports
// it.
//
// In the tables, "a/..." stands for package a and those below it. The rules apply to source files:
// a test may import anything, except that those of the broker link no add-on.
package lint

// A layer is a named set of packages.
type layer struct {
	name     string
	packages []string
}

// layers go from top to bottom. A package belongs to the first layer that lists it, and imports only
// from that layer and those below.
var layers = []layer{
	{"test support", []string{"internal/brokertest/...", "internal/broker/golden"}},
	{"programs", []string{"cmd/...", "examples/...", "packaging/stage"}},
	{"assembly", []string{"broker", "broker/internal/...", "internal/assembly/..."}},
	{"broker", []string{
		"broker/...", "internal/broker/...",
		// The parts of the add-ons that run in a node.
		"internal/addon/balancer/...", "internal/addon/bucket", "internal/addon/bucket/restore/...", "internal/addon/bucket/tier/...",
		"internal/addon/console/...", "internal/addon/doctor/findings", "internal/addon/recovery/nodedisk", "internal/addon/sqs/...",
		"internal/addon/mirror/mirroring", "internal/addon/mirror/cursor", "internal/addon/mirror/fetchplan",
		"internal/addon/mirror/login", "internal/addon/mirror/plan", "internal/addon/mirror/schemagate",
		"internal/addon/registry", "internal/addon/registry/catalog", "internal/addon/registry/requestjson",
		"internal/addon/registry/store", "internal/addon/registry/validate", "internal/addon/setup/initial",
	}},
	// Client-side code works with any cluster, or with a bucket alone.
	{"client side", []string{"internal/client/...", "internal/addon/..."}},
	{"replication", []string{"replication/..."}},
	{"storage", []string{"storage/..."}},
	{"protocol", []string{"protocol/...", "internal/contract/..."}},
	{"security", []string{"internal/auth/..."}},
	{"basics", []string{"internal/base/...", "internal/lint"}},
}

// addonImports gives the add-ons, which are the folders of internal/addon, that a package may import. The
// layers down to "assembly" may import any, and an add-on its own packages. The broker has no entry.
var addonImports = map[string][]string{
	"internal/addon/bucket/...":   {"registry"},
	"internal/addon/console/...":  {"bucket", "doctor", "mirror", "queue", "records", "recovery", "registry"},
	"internal/addon/doctor/...":   {"mirror"},
	"internal/addon/mirror/...":   {"bucket", "registry"},
	"internal/addon/records/...":  {"queue", "registry"},
	"internal/addon/recovery/...": {"bucket", "doctor"},
	"internal/addon/setup/...":    {"mirror", "queue", "records", "registry"},
	"internal/addon/sqs/...":      {"queue", "setup"},
}

// testsOnWholeProduct are the packages below the assembly whose tests start brokers with all add-ons.
var testsOnWholeProduct = []string{"internal/client/tests"}

// A ban forbids imports that the layers would allow.
type ban struct {
	from, to []string
	why      string
}

var bans = []ban{
	{
		from: []string{"internal/broker/service", "internal/broker/share/...", "internal/addon/balancer/...", "internal/addon/bucket/...",
			"internal/addon/doctor/...", "internal/addon/mirror/..."},
		to:  []string{"internal/broker/node/...", "broker/api/..."},
		why: "a service gets what it needs from its options",
	},
	{
		from: []string{"internal/addon/...", "internal/broker/addon"}, to: []string{"internal/broker/node", "broker/api/..."},
		why: "an add-on gets what it needs from its addon.Host",
	},
	{
		from: []string{"broker/api/..."}, to: []string{"internal/broker/node/...", "replication/replica", "replication/controller"},
		why: "handlers use the interfaces of internal/broker/backend",
	},
	{
		from: []string{"broker/api/..."}, to: []string{"internal/client"},
		why: "what handlers and clients agree on belongs in internal/contract",
	},
	{
		from: []string{"broker/config", "broker/coordinator/...", "broker/server"}, to: []string{"internal/broker/node/...", "broker/api/..."},
		why: "the node and the handlers are built from these packages",
	},
	{
		from: []string{"storage/...", "protocol/..."}, to: []string{"net/..."},
		why: "only drivers use the network",
	},
}

// commonModules are the third-party modules that any package may import.
var commonModules = []string{"github.com/go-json-experiment/json/...", "github.com/twmb/franz-go/...", "go.uber.org/zap/...", "golang.org/x/sync/..."}

// moduleOwners gives the packages that may import each other module, so that replacing one is a
// local change and few test binaries link it.
var moduleOwners = map[string][]string{
	"github.com/KimMachineGun/automemlimit/...":   {"internal/base/memory"},
	"github.com/brianvoe/gofakeit/v7/data":        {"internal/addon/records/sample"},
	"github.com/bufbuild/protocompile/...":        {"internal/addon/registry/schema/protobuf"},
	"github.com/go-jose/go-jose/...":              {"internal/broker/security/authn/bearer", "internal/auth/oauth/oauthtest"},
	"github.com/itchyny/gojq/...":                 {"internal/addon/records/recordfilter"},
	"github.com/jcmturner/...":                    {"internal/auth/kerberos/..."},
	"github.com/jellydator/ttlcache/...":          {"internal/base/lru"},
	"github.com/klauspost/compress/...":           {"protocol/compress"},
	"github.com/minio/minio-go/...":               {"internal/addon/bucket/objstore"},
	"github.com/pavlo-v-chernykh/keystore-go/...": {"broker/ssl"},
	"github.com/pierrec/lz4/...":                  {"protocol/compress"},
	"github.com/prometheus/...":                   {"broker/metrics"},
	"github.com/spf13/...":                        {"cmd/..."},
	"github.com/youmark/pkcs8/...":                {"broker/ssl"},
	"go.yaml.in/yaml/...":                         {"cmd/sluice/internal/redpanda", "internal/addon/setup"},
	"golang.org/x/crypto/...":                     {"internal/auth/kerberos"},
	"golang.org/x/oauth2/...":                     {"internal/auth/oauth"},
	"golang.org/x/sys/...":                        {"broker/server", "cmd/sluice", "storage/vfs"},
	"golang.org/x/term":                           {"cmd/sluice/internal/cli/output"},
	"golang.org/x/text/...":                       {"cmd/sluice/internal/cli/output"},
	"golang.org/x/time/...":                       {"cmd/sluice/internal/cli/record", "internal/addon/records/replay"},
	"google.golang.org/protobuf/...":              {"internal/broker/telemetry", "internal/addon/registry/schema/protobuf"},
	"gopkg.in/ini.v1/...":                         {"internal/addon/bucket/objstore"},
	"software.sslmate.com/src/go-pkcs12/...":      {"broker/ssl"},
}

// pure lists the deterministic packages: no I/O, goroutines, clocks, locks or randomness.
var pure = []string{
	"broker/coordinator/group", "broker/coordinator/internal/...", "broker/coordinator/machine", "broker/coordinator/txn",
	"internal/addon/balancer/auto", "internal/addon/bucket/catalog", "internal/addon/bucket/grace",
	"internal/addon/bucket/restore/logplan", "internal/addon/bucket/restore/plan", "internal/addon/bucket/tier/ownership",
	"internal/addon/bucket/tier/policy", "internal/addon/mirror/cursor", "internal/addon/mirror/fetchplan",
	"internal/addon/mirror/plan", "internal/addon/mirror/schemagate", "internal/addon/mirror/status", "internal/addon/recovery/plan",
	"internal/addon/registry/catalog", "internal/addon/sqs/hocon", "internal/auth/acl", "internal/broker/movejournal", "internal/broker/node/liveness",
	"internal/broker/share/delivery", "internal/broker/share/route", "internal/broker/sharestate",
	"internal/client/balance", "internal/contract/batchscan", "internal/contract/idepoch", "internal/contract/kafkaerr", "internal/contract/losswire",
	"internal/contract/mirror", "internal/contract/owntopic", "internal/contract/report", "internal/contract/topicpartition",
	"protocol/frame", "protocol/logrecord", "protocol/record", "protocol/uuid",
	"replication/internal/btree", "replication/internal/compare", "replication/internal/withhold", "replication/internal/removal",
	"replication/metadata", "replication/partition", "replication/pull", "replication/quorum",
}

// systemTime lists the packages that may read the system's time, directly or through clock.System.
// All others take the time or a clock as an argument, so tests can move it.
var systemTime = []string{
	// Programs and clients.
	"cmd/...", "examples/...", "internal/client/...", "internal/brokertest/...", "internal/broker/wire/apitest", "internal/assembly/fixture",
	"internal/addon/doctor/...", "internal/addon/mirror/mirrors", "internal/addon/queue",
	"internal/addon/records/await", "internal/addon/records/replay", "internal/addon/recovery/...",
	"internal/addon/registry/schemas", "internal/addon/setup/provision",
	// Other systems keep real time.
	"internal/addon/bucket/objstore", "internal/addon/mirror/mirroring", "internal/auth/kerberos/...", "internal/auth/oauth/...", "storage/vfs", "storage/journal", "broker/ssl",
	// Failure detection, sockets and requests between nodes.
	"broker/coordinator", "broker/delayed", "broker/memnet", "broker/server", "internal/base/memory", "internal/base/progress", "internal/broker/web",
	"internal/broker/node/...", "internal/broker/peer/localclient", "internal/broker/peer/outage", "internal/broker/topiclog",
	"internal/broker/service", "internal/addon/balancer", "internal/addon/bucket/restore",
	"replication/controller", "replication/fetcher", "replication/replica",
	// What people watch, and limits that the test controls must not lift.
	"internal/broker/activity", "internal/addon/console/...", "internal/assembly/testctl/...", "internal/broker/testhook/...",
	"internal/addon/registry", "internal/broker/web/login", "internal/broker/web/route",
	"internal/base/clock", "protocol/compress",
}
