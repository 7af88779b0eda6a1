// Package lint holds the rules about this repository that a reviewer would otherwise have to remember. They run with the other tests.
package lint

// edges says which packages of this module each package may import, test files left out. A package that is missing here may import none,
// so that a new package or a new edge is a line in this table, to be read in review. docs/ARCHITECTURE.md draws the layers.
var edges = map[string][]string{
	// L0
	"internal/assert":     {},
	"internal/textfile":   {},
	"internal/strictjson": {},
	"internal/properties": {"internal/textfile"},
	"internal/clock":      {},
	"internal/scram":      {},
	"internal/rate":       {},
	"internal/memory":     {},
	"internal/acl":        {},
	"internal/lint":       {},

	// L1: bytes and schemas, no I/O
	"protocol/uuid":      {},
	"protocol/frame":     {"internal/assert"},
	"protocol/compress":  {"internal/assert"},
	"protocol/record":    {"internal/assert", "protocol/compress", "protocol/uuid"},
	"protocol/logrecord": {"internal/assert", "protocol/record", "protocol/uuid"},
	"internal/batchscan": {"protocol/record"},

	// L2: three islands; none imports another
	"storage/vfs":         {"internal/assert"},
	"storage/vfs/errorfs": {"storage/vfs"},
	"storage/checkpoint":  {"internal/assert", "protocol/uuid", "storage/vfs", "internal/properties"},
	"storage/epoch":       {"internal/assert", "protocol/record", "storage/checkpoint", "storage/vfs"},
	"storage/segment":     {"internal/assert", "internal/batchscan", "protocol/record", "storage/vfs"},
	"storage/producer":    {"internal/assert", "protocol/record", "storage/segment", "storage/vfs"}, // segment: how files of a log are named
	"storage/partlog":     {"internal/assert", "protocol/record", "storage/checkpoint", "storage/epoch", "storage/producer", "storage/segment", "storage/vfs"},
	"storage/compact":     {"protocol/record", "storage/partlog", "storage/producer", "storage/segment", "storage/vfs"},
	"storage/logdir":      {"internal/assert", "protocol/uuid", "storage/checkpoint", "storage/vfs"},

	"replication/quorum":            {"internal/assert", "protocol/record", "protocol/uuid"},
	"replication/metadata":          {"internal/acl", "internal/scram", "internal/assert", "protocol/logrecord", "protocol/record", "protocol/uuid"},
	"replication/partition":         {"internal/assert", "protocol/record", "protocol/uuid"},
	"replication/pull":              {"internal/assert", "protocol/record", "protocol/uuid", "replication/partition"}, // partition: what a follower gets and where its log is, as data
	"replication/internal/recovery": {"protocol/record", "replication/partition"},

	"broker/coordinator/machine": {"protocol/record"}, // record: what a log is told about a transaction
	"broker/coordinator/group":   {"internal/assert", "broker/coordinator/internal/...", "broker/internal/kafkaerr", "broker/coordinator/machine", "protocol/logrecord", "protocol/record", "protocol/uuid"},
	"broker/coordinator/txn":     {"internal/assert", "broker/coordinator/internal/timerheap", "broker/coordinator/machine", "protocol/logrecord", "protocol/record"},

	"broker/coordinator/internal/assignor":  {"protocol/uuid"},
	"broker/coordinator/internal/streams":   {"protocol/logrecord"},
	"broker/coordinator/internal/timerheap": {},

	// L3: drivers
	"replication/transport":        {"protocol/frame"},
	"replication/controller":       {"internal/assert", "protocol/...", "replication/metadata", "replication/quorum", "replication/transport", "storage/..."},
	"replication/fetcher":          {"protocol/uuid", "replication/metadata", "replication/partition", "replication/pull", "replication/transport"},
	"internal/salvage":             {"internal/batchscan", "protocol/record", "storage/checkpoint", "storage/epoch", "storage/logdir", "storage/partlog", "storage/segment", "storage/vfs"},
	"internal/scrub":               {"internal/batchscan", "internal/clock", "protocol/record", "protocol/uuid", "replication/metadata", "storage/checkpoint", "storage/compact", "storage/partlog", "storage/segment", "storage/vfs"},
	"replication/sim":              {},
	"replication/replica":          {"internal/assert", "internal/clock", "internal/rate", "internal/scrub", "replication/internal/...", "protocol/...", "replication/metadata", "replication/partition", "storage/..."},
	"replication/internal/cleaner": {"internal/clock", "storage/compact", "storage/partlog", "storage/segment"},

	// L4: the broker's rooms. Of L2 they see plain data only: the metadata image, and the results and errors of a partition.
	"broker/server":       {"internal/assert", "protocol/frame"},
	"broker/config":       {"internal/acl", "internal/assert", "protocol/compress", "protocol/record", "replication/metadata", "internal/properties", "internal/textfile"}, // metadata: the ConfigValidator interface and its plain structs
	"broker/delayed":      {"internal/assert", "internal/clock"},
	"broker/fetchsession": {"broker/delayed", "internal/assert", "protocol/uuid"},
	"broker/metrics":      {"broker/server"}, // it implements server.Observer
	"broker/admin":        {},
	"broker/memnet":       {},
	"broker/ssl":          {"broker/config", "internal/textfile"},
	"broker/coordinator":  {"internal/assert", "internal/clock", "broker/coordinator/machine", "protocol/compress", "protocol/logrecord", "protocol/record"},
	"broker/api": {
		"broker/internal/audit", "broker/internal/authz", "internal/acl",
		"broker/internal/kafkaerr", "broker/internal/share", "broker/internal/share/...", "protocol/logrecord",
		"broker/internal/authn", "internal/scram",
		"broker/internal/autocreate", "broker/internal/backend", "broker/internal/codec", "broker/internal/messageset", "broker/internal/txnflow", "internal/clock",
		"internal/assert", "protocol/...", "replication/metadata", "replication/partition", "storage/partlog", "storage/producer",
		"broker/config", "broker/coordinator", "broker/coordinator/group", "broker/coordinator/machine", "broker/coordinator/txn", "broker/delayed", "broker/fetchsession", "broker/metrics", "broker/server",
	},

	// L5: the composition root and the node services that it wires
	"broker":                           {"..."},
	"broker/internal/advertise":        {"broker/internal/backend", "broker/config"},
	"broker/internal/authn":            {"broker/config", "broker/internal/kraft", "broker/ssl", "internal/clock", "internal/scram", "internal/textfile", "protocol/frame", "protocol/logrecord"},
	"broker/internal/authz":            {"broker/internal/audit", "internal/acl"},
	"broker/internal/audit":            {"internal/acl", "internal/clock"},
	"broker/internal/datadir":          {"broker/config", "broker/internal/authn", "protocol/logrecord", "broker/internal/feature", "broker/internal/kraft", "protocol/uuid", "replication/controller", "replication/metadata", "storage/checkpoint", "storage/logdir", "storage/segment", "storage/vfs"},
	"broker/internal/control":          {"broker/config"},
	"broker/internal/feature":          {"replication/metadata"},
	"broker/internal/inspect":          {"broker/config", "broker/internal/backend", "replication/controller", "broker/coordinator", "broker/coordinator/group", "broker/coordinator/txn", "broker/metrics", "internal/clock", "internal/scrub", "replication/fetcher", "replication/metadata", "replication/replica", "storage/producer"},
	"broker/internal/kraft":            {"broker/config", "broker/internal/advertise", "broker/internal/feature", "protocol/record", "protocol/uuid", "replication/controller", "replication/metadata", "replication/quorum", "replication/transport"},
	"broker/internal/lifecycle":        {"broker/internal/backend", "broker/internal/codec", "broker/config", "broker/internal/feature", "protocol/record", "protocol/uuid", "replication/metadata", "replication/transport", "storage/checkpoint", "storage/logdir"},
	"broker/internal/listener":         {"broker/config", "broker/internal/kraft", "broker/server", "broker/ssl", "storage/vfs"},
	"broker/internal/liveconfig":       {"broker/internal/backend", "broker/config", "broker/internal/datadir", "replication/fetcher", "replication/metadata", "replication/pull", "replication/replica", "storage/compact", "storage/partlog"},
	"broker/internal/autocreate":       {"broker/config", "broker/coordinator/group", "broker/coordinator/txn", "broker/delayed", "broker/internal/backend", "replication/metadata", "replication/partition"},
	"broker/internal/backend":          {"broker/internal/share/sharestate", "broker/coordinator", "broker/coordinator/group", "broker/coordinator/machine", "broker/coordinator/txn", "broker/fetchsession", "protocol/record", "protocol/uuid", "replication/metadata", "replication/partition", "storage/partlog", "storage/producer"},
	"broker/internal/codec":            {},
	"broker/internal/messageset":       {"protocol/compress", "protocol/record"},
	"broker/internal/coordhost":        {"broker/internal/share/sharestate", "broker/coordinator", "broker/coordinator/group", "broker/coordinator/machine", "broker/coordinator/txn", "broker/internal/backend", "broker/internal/feature", "broker/internal/liveconfig", "broker/internal/txnflow", "internal/assert", "internal/clock", "protocol/record", "protocol/uuid", "replication/metadata", "replication/partition", "replication/replica"},
	"broker/internal/txnflow":          {"broker/config", "broker/coordinator", "broker/coordinator/group", "broker/coordinator/machine", "broker/coordinator/txn", "broker/delayed", "broker/internal/backend", "internal/clock", "protocol/record", "replication/metadata", "replication/partition"},
	"broker/internal/share":            {"broker/config", "broker/coordinator/group", "broker/delayed", "broker/internal/backend", "broker/internal/kafkaerr", "broker/internal/share/delivery", "broker/internal/share/persister", "broker/internal/share/sharestate", "broker/metrics", "internal/clock", "protocol/record", "protocol/uuid", "replication/metadata", "replication/partition", "storage/partlog"},
	"broker/internal/share/persister":  {"broker/coordinator/machine", "broker/internal/backend", "broker/internal/kafkaerr", "broker/internal/share/sharestate", "internal/clock", "protocol/uuid", "replication/metadata"},
	"broker/internal/share/shareadmin": {"broker/coordinator/group", "broker/coordinator/machine", "broker/internal/backend", "broker/internal/kafkaerr", "broker/internal/share/persister", "broker/internal/share/sharestate", "internal/clock", "protocol/logrecord", "protocol/uuid"},
	"broker/internal/kafkaerr":         {},
	"broker/internal/share/delivery":   {"broker/internal/kafkaerr", "protocol/logrecord"},
	"broker/internal/share/sharestate": {"broker/coordinator/machine", "broker/internal/kafkaerr", "protocol/logrecord", "protocol/uuid"},

	// L6: the command line
	"cmd/sluice":                    {"..."},
	"cmd/sluice/dump":               {"protocol/...", "storage/..."},
	"cmd/sluice/internal/imageenv":  {"broker/config", "internal/properties", "internal/textfile"},
	"cmd/sluice/internal/kafkatool": {"internal/acl", "broker/config", "broker/ssl", "cmd/sluice/cli/connect", "cmd/sluice/cli/output", "cmd/sluice/internal/imageenv", "internal/properties", "internal/textfile", "protocol/uuid"},
	// The commands that talk to any cluster know of this broker only how it reads properties files.
	"cmd/sluice/cli/exit":      {},
	"cmd/sluice/cli/output":    {"cmd/sluice/cli/exit"},
	"cmd/sluice/cli/connect":   {"cmd/sluice/cli/exit", "cmd/sluice/cli/output", "internal/properties", "internal/textfile"},
	"cmd/sluice/cli/admin":     {"internal/acl", "cmd/sluice/cli/exit", "cmd/sluice/cli/output", "cmd/sluice/cli/connect", "internal/strictjson", "internal/textfile"},
	"cmd/sluice/cli/record":    {"cmd/sluice/cli/exit", "cmd/sluice/cli/output", "cmd/sluice/cli/connect", "cmd/sluice/cli/admin", "internal/strictjson", "internal/textfile"}, // admin: completes names of topics
	"cmd/sluice/cli/wait":      {"cmd/sluice/cli/adminport", "cmd/sluice/cli/exit", "cmd/sluice/cli/connect"},
	"cmd/sluice/cli/reset":     {"cmd/sluice/cli/adminport", "cmd/sluice/cli/exit"},
	"cmd/sluice/cli/adminport": {"broker/config", "cmd/sluice/cli/connect", "cmd/sluice/cli/exit"},
	"cmd/sluice/cli/doctor":    {"cmd/sluice/cli/exit", "cmd/sluice/cli/output", "cmd/sluice/cli/connect"},
}

// modules says which modules outside the standard library a package may import, test files left out. Packages that are missing may import none.
var modules = map[string][]string{
	"broker/coordinator/internal/streams": {"github.com/twmb/franz-go/pkg/kmsg"},

	"internal/memory":                  {"github.com/KimMachineGun/automemlimit"},
	"internal/acl":                     {"github.com/twmb/franz-go/pkg/kmsg"},
	"protocol/compress":                {"github.com/klauspost/compress", "github.com/pierrec/lz4/v4"},
	"protocol/frame":                   {"github.com/twmb/franz-go/pkg/kmsg", "github.com/twmb/franz-go/pkg/kbin"},
	"protocol/record":                  {"github.com/twmb/franz-go/pkg/kbin"},
	"protocol/logrecord":               {"github.com/twmb/franz-go/pkg/kmsg", "github.com/twmb/franz-go/pkg/kbin"},
	"storage/vfs":                      {"golang.org/x/sys"},
	"replication/metadata":             {"github.com/twmb/franz-go/pkg/kmsg", "github.com/twmb/franz-go/pkg/kerr"},
	"broker/coordinator/machine":       {"github.com/twmb/franz-go/pkg/kerr"},
	"broker/coordinator/group":         {"github.com/twmb/franz-go/pkg/kmsg", "github.com/twmb/franz-go/pkg/kerr"},
	"broker/coordinator/txn":           {"github.com/twmb/franz-go/pkg/kmsg", "github.com/twmb/franz-go/pkg/kerr"},
	"replication/transport":            {"github.com/twmb/franz-go/pkg/kmsg", "go.uber.org/zap"},
	"replication/controller":           {"github.com/twmb/franz-go/pkg/kmsg", "github.com/twmb/franz-go/pkg/kerr", "go.uber.org/zap"},
	"replication/pull":                 {"github.com/twmb/franz-go/pkg/kmsg", "github.com/twmb/franz-go/pkg/kerr"},
	"replication/fetcher":              {"github.com/twmb/franz-go/pkg/kmsg", "go.uber.org/zap"},
	"internal/scrub":                   {"github.com/twmb/franz-go/pkg/kerr", "github.com/twmb/franz-go/pkg/kmsg", "go.uber.org/zap"},
	"replication/replica":              {"github.com/twmb/franz-go/pkg/kmsg", "github.com/twmb/franz-go/pkg/kerr", "go.uber.org/zap"},
	"replication/internal/cleaner":     {"go.uber.org/zap"},
	"broker/server":                    {"github.com/twmb/franz-go/pkg/kmsg", "go.uber.org/zap", "golang.org/x/sys"},
	"broker/config":                    {"github.com/twmb/franz-go/pkg/kmsg", "github.com/twmb/franz-go/pkg/kerr"},
	"broker/coordinator":               {"github.com/twmb/franz-go/pkg/kmsg", "github.com/twmb/franz-go/pkg/kerr", "go.uber.org/zap"},
	"broker/metrics":                   {"github.com/prometheus/client_golang", "github.com/twmb/franz-go/pkg/kerr", "github.com/twmb/franz-go/pkg/kmsg"},
	"broker/admin":                     {"go.uber.org/zap"},
	"broker/ssl":                       {"github.com/pavlo-v-chernykh/keystore-go/v4", "github.com/youmark/pkcs8", "go.uber.org/zap", "software.sslmate.com/src/go-pkcs12"},
	"broker/api":                       {"github.com/twmb/franz-go/pkg/kmsg", "github.com/twmb/franz-go/pkg/kbin", "github.com/twmb/franz-go/pkg/kerr", "go.uber.org/zap"},
	"broker":                           {"github.com/twmb/franz-go/pkg/kmsg", "github.com/twmb/franz-go/pkg/kerr", "go.uber.org/zap"},
	"broker/internal/authn":            {"github.com/twmb/franz-go/pkg/kerr", "github.com/twmb/franz-go/pkg/kmsg", "github.com/twmb/franz-go/pkg/sasl", "go.uber.org/zap"},
	"broker/internal/audit":            {"go.uber.org/zap"},
	"broker/internal/datadir":          {"go.uber.org/zap"},
	"broker/internal/inspect":          {"github.com/twmb/franz-go/pkg/kmsg", "go.uber.org/zap"},
	"broker/internal/lifecycle":        {"github.com/twmb/franz-go/pkg/kerr", "github.com/twmb/franz-go/pkg/kmsg", "go.uber.org/zap"},
	"broker/internal/listener":         {"go.uber.org/zap"},
	"broker/internal/liveconfig":       {"go.uber.org/zap"},
	"broker/internal/autocreate":       {"github.com/twmb/franz-go/pkg/kerr", "github.com/twmb/franz-go/pkg/kmsg", "go.uber.org/zap"},
	"broker/internal/backend":          {"github.com/twmb/franz-go/pkg/kerr", "github.com/twmb/franz-go/pkg/kmsg"},
	"broker/internal/codec":            {"github.com/twmb/franz-go/pkg/kmsg"},
	"broker/internal/messageset":       {"github.com/twmb/franz-go/pkg/kbin"},
	"broker/internal/coordhost":        {"github.com/twmb/franz-go/pkg/kerr", "go.uber.org/zap"},
	"broker/internal/txnflow":          {"github.com/twmb/franz-go/pkg/kerr", "github.com/twmb/franz-go/pkg/kmsg", "go.uber.org/zap"},
	"broker/internal/share":            {"github.com/twmb/franz-go/pkg/kerr", "github.com/twmb/franz-go/pkg/kmsg", "go.uber.org/zap"},
	"broker/internal/share/persister":  {"github.com/twmb/franz-go/pkg/kerr", "github.com/twmb/franz-go/pkg/kmsg"},
	"broker/internal/share/shareadmin": {"github.com/twmb/franz-go/pkg/kerr", "github.com/twmb/franz-go/pkg/kmsg", "go.uber.org/zap"},
	"broker/internal/kafkaerr":         {"github.com/twmb/franz-go/pkg/kerr"},
	"broker/internal/share/delivery":   {"github.com/twmb/franz-go/pkg/kerr"},
	"broker/internal/share/sharestate": {"github.com/twmb/franz-go/pkg/kerr"},
	"cmd/sluice/dump":                  {"github.com/twmb/franz-go/pkg/kmsg"},
	"cmd/sluice":                       {"github.com/spf13/cobra", "github.com/spf13/pflag", "github.com/twmb/franz-go", "go.uber.org/zap", "github.com/twmb/franz-go/pkg/kmsg", "golang.org/x/sys"},
	"cmd/sluice/cli/exit":              {"github.com/spf13/cobra"},
	"cmd/sluice/cli/output":            {"github.com/spf13/cobra"},
	"cmd/sluice/cli/connect":           {"github.com/spf13/cobra", "github.com/spf13/pflag", "github.com/twmb/franz-go", "github.com/twmb/franz-go/pkg/kadm"},
	"cmd/sluice/cli/admin":             {"github.com/spf13/cobra", "github.com/twmb/franz-go", "github.com/twmb/franz-go/pkg/kadm", "github.com/twmb/franz-go/pkg/kmsg"},
	"cmd/sluice/cli/record":            {"github.com/spf13/cobra", "github.com/twmb/franz-go"},
	"cmd/sluice/cli/reset":             {"github.com/spf13/cobra"},
	"cmd/sluice/cli/adminport":         {"github.com/spf13/cobra", "github.com/twmb/franz-go/pkg/kmsg"},
	"cmd/sluice/cli/wait":              {"github.com/spf13/cobra", "github.com/twmb/franz-go"},
	"cmd/sluice/cli/doctor":            {"github.com/spf13/cobra", "github.com/twmb/franz-go", "github.com/twmb/franz-go/pkg/kmsg"},
	"cmd/sluice/internal/kafkatool":    {"github.com/spf13/pflag", "github.com/twmb/franz-go"},
}

// pure lists the packages that decide and never act: no I/O, goroutine, clock, lock or randomness of their own.
var pure = []string{
	"internal/acl",
	"broker/internal/kafkaerr", "broker/internal/share/delivery", "broker/internal/share/sharestate",
	"protocol/uuid", "protocol/frame", "protocol/record", "protocol/logrecord", "internal/batchscan",
	"replication/quorum", "replication/metadata", "replication/partition", "replication/pull", "replication/internal/recovery",
	"broker/coordinator/group", "broker/coordinator/machine", "broker/coordinator/txn",
	"broker/coordinator/internal/assignor", "broker/coordinator/internal/streams", "broker/coordinator/internal/timerheap",
}

// wallClock lists the packages that may read the time. Everyone else is handed it, in milliseconds.
var wallClock = []string{
	"broker",
	"broker/admin",
	"broker/internal/advertise",
	"broker/internal/datadir",
	"broker/internal/lifecycle",
	"broker/coordinator",
	"broker/memnet",
	"broker/server",
	"cmd/sluice",
	"cmd/sluice/cli/admin",
	"cmd/sluice/cli/doctor",
	"cmd/sluice/cli/record",
	"cmd/sluice/cli/reset",
	"cmd/sluice/cli/wait",
	"internal/clock",
	"replication/controller",
	"replication/fetcher",
	"replication/replica",
}
