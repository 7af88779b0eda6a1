// Package lint enforces the repository's structural rules: import layers, pure cores, names and doc
// links. The rules are read-only tables, checked by this package's tests; no product code imports
// it.
//
// In the tables, "a/..." stands for package a and those below it. The rules apply to source files:
// a test may import anything, except that the broker's link no add-on (WITH_ADDONS in the Makefile).
package lint

import "strings"

// layers go from top to bottom. A package belongs to the longest pattern that it matches, and imports only
// from that layer and those after it. So the folder of a package gives its place.
var layers = strings.Fields(`
	broker/brokertest/... broker/coordinator/golden
	examples/... packaging/stage cmd/... cmd/sluice/internal/command/format cmd/sluice/internal/command/serve
	cmd/sluice/internal/standin/... cmd/sluice/internal/command/... cmd/sluice/internal/cli/...
	broker/internal/... broker/manage broker
	addon/...
	broker/assembly/...
	broker/node/... broker/addon broker/api/... broker/web/... broker/share/... broker/afterloss broker/txnflow
	broker/testhook/... broker/peer/... broker/security/... broker/backend broker/metrics/... broker/coordinator/...
	broker/fetchsession broker/delayed broker/server/... broker/service broker/config broker/memnet
	client/...
	replication/... storage/... protocol/... internal/...`)

// entrance is the last layer that links add-ons.
const entrance = "broker"

// addonImports gives the add-ons, which are the folders of addon, that a package may import. The
// layers down to the entrance may import any, and an add-on its own packages. The broker has no entry.
var addonImports = map[string][]string{
	"addon/all":           {"balancer", "bucket", "console", "doctor", "fixture", "mirror", "recovery", "registry", "setup", "sqs"},
	"addon/bucket/...":    {"registry"},
	"addon/console/...":   {"bucket", "doctor", "mirror", "records", "recovery", "registry", "setup"},
	"addon/doctor/...":    {"mirror"},
	"addon/fixture":       {"records", "registry"},
	"addon/mirror/...":    {"bucket", "registry"},
	"addon/records/...":   {"registry"},
	"addon/recovery/...":  {"bucket", "doctor"},
	"addon/setup/...":     {"mirror", "records", "registry"},
	"addon/setup/initial": {"sqs"}, // for ElasticMQ's file
	"addon/sqs/...":       {"setup"},
}

// A ban forbids imports that the layers would allow.
type ban struct {
	from, to []string
	why      string
}

var bans = []ban{
	{[]string{"addon/..."}, []string{"broker/assembly/...", "broker/node", "broker/api", "broker/api/pipeline"}, "an add-on gets what it needs from its addon.Host"},
	{[]string{"broker/api/..."}, []string{"replication/replica", "replication/controller"}, "handlers use the interfaces of broker/backend"},
	{[]string{"storage/...", "protocol/codec", "protocol/frame", "protocol/record"}, []string{"net/..."}, "only drivers use the network"},
}

// commonModules are the third-party modules that any package may import.
var commonModules = []string{"github.com/twmb/franz-go/...", "go.uber.org/zap/...", "golang.org/x/sync/..."}

// moduleOwners gives the packages that may import each other module, so that replacing one is a
// local change and few test binaries link it.
var moduleOwners = map[string][]string{
	"github.com/KimMachineGun/automemlimit/...":   {"internal/memory"},
	"github.com/aws/...":                          {"addon/bucket/objstore"},
	"github.com/brianvoe/gofakeit/v7/data":        {"addon/records/sample"},
	"github.com/bufbuild/protocompile/...":        {"addon/registry/schema/protobuf"},
	"github.com/coreos/go-systemd/...":            {"cmd/sluice/internal/command/serve"},
	"github.com/dustin/go-humanize/...":           {"internal/units"},
	"github.com/go-jose/go-jose/...":              {"broker/security/authn/bearer", "internal/auth/oauth/oauthtest"},
	"github.com/hashicorp/golang-lru/...":         {"internal/lru"},
	"github.com/hbollon/go-edlib":                 {"internal/spelling"},
	"github.com/itchyny/gojq/...":                 {"addon/records/recordfilter"},
	"github.com/jcmturner/...":                    {"internal/auth/kerberos/..."},
	"github.com/klauspost/compress/...":           {"protocol/compress"},
	"github.com/minio/minio-go/...":               {"addon/bucket/objstore"},
	"github.com/pavlo-v-chernykh/keystore-go/...": {"broker/security/ssl"},
	"github.com/pierrec/lz4/...":                  {"protocol/compress"},
	"github.com/prometheus/...":                   {"broker/metrics"},
	"github.com/spf13/...":                        {"cmd/..."},
	"github.com/youmark/pkcs8/...":                {"broker/security/ssl"},
	"go.yaml.in/yaml/...":                         {"cmd/sluice/internal/standin/redpanda", "addon/setup"},
	"golang.org/x/crypto/...":                     {"internal/auth/kerberos"},
	"golang.org/x/oauth2/...":                     {"internal/auth/oauth"},
	"golang.org/x/sys/...":                        {"broker/server", "cmd/sluice/internal/cli/child", "cmd/sluice/internal/command/serve", "storage/vfs"},
	"golang.org/x/term":                           {"cmd/sluice/internal/cli/output"},
	"golang.org/x/text/...":                       {"addon/records/recordcsv", "cmd/sluice/internal/cli/output", "internal/textfile"},
	"golang.org/x/time/...":                       {"cmd/sluice/internal/command/record", "addon/records/replay"},
	"google.golang.org/protobuf/...":              {"broker/metrics/telemetry", "addon/registry/schema/protobuf"},
	"software.sslmate.com/src/go-pkcs12/...":      {"broker/security/ssl"},
}

// pure lists the deterministic packages: no I/O, goroutines, clocks, locks or randomness.
var pure = []string{
	"broker/coordinator/group", "broker/coordinator/internal/...", "broker/coordinator/machine", "broker/coordinator/txn",
	"addon/balancer/auto", "addon/bucket/catalog", "addon/bucket/grace",
	"addon/bucket/restore/logplan", "addon/bucket/restore/plan", "addon/bucket/tier/ownership",
	"addon/bucket/tier/policy", "addon/mirror/cursor", "addon/mirror/fetchplan",
	"addon/mirror/plan", "addon/mirror/schemagate", "addon/mirror/status", "addon/recovery/plan",
	"addon/registry/catalog", "addon/sqs/hocon", "internal/auth/acl", "replication/movelist", "broker/node/liveness", "broker/node/hold",
	"broker/node/diskwatch",
	"broker/share/delivery", "protocol/ext/route", "broker/coordinator/sharestate",
	"replication/balance", "storage/batchscan", "protocol/ext/idepoch", "protocol/kafkaerr", "protocol/ext/losswire",
	"protocol/ext/keep", "protocol/ext/mirror", "protocol/ext/owntopic", "protocol/ext/report", "protocol/topicpartition",
	"protocol/frame", "protocol/logrecord", "protocol/record", "protocol/uuid",
	"replication/internal/btree", "replication/internal/compare", "replication/internal/withhold", "replication/internal/removal",
	"replication/metadata", "replication/partition", "replication/pull", "replication/quorum",
}

// systemTime lists the packages that may read the system's time, directly or through clock.System.
// All others take the time or a clock as an argument, so tests can move it.
var systemTime = []string{
	// Programs and clients.
	"cmd/...", "examples/...", "client/...", "broker/brokertest/...", "broker/brokertest/apitest", "addon/fixture",
	"addon/doctor/...", "addon/mirror/mirrors",
	"addon/records/await", "addon/records/replay", "addon/recovery/...",
	"addon/registry/schemas", "addon/setup/provision",
	// Other systems keep real time.
	"addon/bucket/objstore", "addon/mirror/mirroring", "internal/auth/kerberos/...", "internal/auth/oauth/...", "storage/vfs", "storage/journal", "storage/backlog", "broker/security/ssl",
	// Failure detection, sockets and requests between nodes.
	"broker/coordinator", "broker/delayed", "broker/memnet", "broker/server", "internal/memory", "internal/progress", "broker/web",
	"broker/node/...", "broker/peer/localclient", "broker/peer/outage", "broker/peer/topiclog",
	"broker/service", "addon/balancer", "addon/bucket/restore",
	"replication/controller", "replication/fetcher", "replication/replica", "replication/transport",
	// What people watch, and limits that the test controls must not lift.
	"broker/metrics/activity", "addon/console/...", "broker/assembly/testctl/...", "broker/testhook/...",
	"addon/registry", "broker/web/login", "broker/web/route",
	"internal/clock", "protocol/compress",
}
