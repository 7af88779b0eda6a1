package tutorials

import (
	"os"
	"testing"
	"time"

	"sluice/compat-tests/sluicetest"
)

func TestConnect(t *testing.T) {
	page := sluicetest.ReadPage(t, "../../docs/guides/connect.md")
	u := newUser(t)
	u.startPostgreSQL()
	u.startBroker(page.Block(t, "Start a worker 1"))
	u.install(page.Block(t, "Start a worker 2"))
	u.start("worker", page.Block(t, "Start a worker 3"))
	page.WantOutput(t, "Capture a table 2", u.run(page.Block(t, "Capture a table 1")))

	const refusal = "When the registry refuses a schema "
	page.WantOutput(t, refusal+"2", u.run(page.Block(t, refusal+"1")))
	u.run(page.Block(t, refusal+"3"))
	// The restarted task goes on where it was, with a wider column.
	u.run(`PGPASSWORD=postgres psql -q -h localhost -U postgres shop \
  -c 'alter table orders alter total type numeric(14,4)' -c 'insert into orders values (2, 0.0625)'
test "$(sluice consume shop.public.orders --from beginning --max 3 | jq -r .after.total | xargs)" = '12.50 13.75 0.0625'`)
	page.WantAllUsed(t)
}

// startPostgreSQL starts the database that the page asks for, from Debian's package. It refuses to run as root.
func (u *user) startPostgreSQL() {
	u.t.Helper()
	dir, err := os.MkdirTemp("", "postgresql") //nolint:usetesting // its user cannot enter the parent of t.TempDir
	if err != nil {
		u.t.Fatal(err)
	}
	u.t.Cleanup(func() { _ = os.RemoveAll(dir) })
	const asOwner = `setpriv --reuid postgres --regid postgres --clear-groups "$(ls -d /usr/lib/postgresql/*/bin | tail -1)"/`
	u.run("cd " + dir + "; echo postgres > password; chown -R postgres .; " + asOwner + "initdb -A scram-sha-256 --pwfile password -N data > /dev/null")
	server := u.start("PostgreSQL", "env -C "+dir+" "+asOwner+"postgres -D data -k "+dir+" -c wal_level=logical")
	u.t.Cleanup(func() { server.Terminate(time.Minute) }) // after the worker has gone; a kill would leave its shared memory
	u.run("until pg_isready -q -h localhost; do sleep 0.2; done")
}
