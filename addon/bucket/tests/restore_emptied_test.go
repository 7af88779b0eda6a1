package tests

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice/addon/bucket/backup"
)

// A tool empties a bucket object by object, and the brokers see each stage. Depending on the order, they
// upload their records again or stop using the store. They must never rely on a copy that is gone.
func TestLostBucket_ObjectByObject(t *testing.T) {
	for _, test := range []struct {
		first        []string // the prefixes of the objects that go first, at one instant
		uploadsAgain bool
	}{
		{[]string{"sluice-owner"}, true}, {[]string{"sluice-terms"}, true}, {[]string{"t-"}, true}, {[]string{"t-", "sluice-owner"}, false},
	} {
		t.Run(strings.Join(test.first, " and "), func(t *testing.T) {
			atSite(t, 3, func(s *site) {
				w := s.start(machine{id: oldID})
				w.apply("topics: [{name: t, configs: {" + tiered + "}}]")
				w.fill("t", "a")
				w.fill("t", "b")
				paths := slices.Sorted(maps.Keys(s.bucket.Objects()))
				for _, prefix := range test.first {
					w.remove(prefix + "*")
					paths = slices.DeleteFunc(paths, func(path string) bool { return strings.HasPrefix(path[len(s.bucket.Dir)+1:], prefix) })
				}
				w.sleep(30 * time.Second) // the leader has audited the copies
				for _, path := range paths {
					w.Must(os.RemoveAll(path))
					w.sleep(3 * time.Second)
				}

				w.configure("t", "local.retention.ms", new("1000"))
				w.sleep(15 * time.Second)
				w.Equal(w.committed("t", 0), "[0=a 1=b]")
				if !test.uploadsAgain {
					w.Equal(w.localStart("t"), "0")
					w.Contains(w.findings(), "store-lost-objects")
					w.Equal(w.command(backup.Request{TakeOver: true}).Damage, "[]")
					w.command(backup.Request{Confirm: true})
					w.sleep(15 * time.Second)
				}
				w.Equal(w.localStart("t"), "2")
				w.Equal(w.findings(), "")

				// The bucket now has the only copy.
				w.halt()
				next := s.start(successorOf(oldID))
				next.Equal(next.restore().Damage, "[]")
				next.Equal(next.committed("t", 0), "[0=a 1=b]")
			})
		})
	}
}

// The same in any order, with every kind of object, while the cluster goes on. After a repair, the bucket alone
// must bring everything back.
func TestLostBucket_InAnyOrder(t *testing.T) {
	for seed := range uint64(*operatorSeeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			atSite(t, 1, func(s *site) {
				random := rand.New(rand.NewPCG(seed, 0))
				w := s.start(machine{id: oldID})
				w.apply(`
schemas: [{subject: s, schema: '"int"'}]
topics: [{name: t, configs: {` + tiered + `}}, {name: keys, configs: {` + compacted + `}}]
users: [{name: alice, password-env: PASSWORD}]`)
				w.set("keys", 0, "k=v")
				w.fill("t", "a")
				w.fill("t", "b")
				paths := slices.Sorted(maps.Keys(s.bucket.Objects()))
				random.Shuffle(len(paths), func(i, j int) { paths[i], paths[j] = paths[j], paths[i] })
				for i, path := range paths {
					w.Must(os.RemoveAll(path))
					w.sleep(time.Duration(random.IntN(3000)) * time.Millisecond)
					w.commit("g", "t", int64(i%2))
				}
				w.commit("g", "t", 2)
				w.sleep(time.Minute) // the leader has audited the copies
				w.repair(true)
				w.command(backup.Request{Confirm: true})
				w.sleep(30 * time.Second)
				w.Equal(w.missing()+w.findings(), "")
				before := w.export()
				w.halt()

				next := s.start(machine{})
				next.Equal(next.repair(false).Damage, "[]")
				next.Equal(next.export(), before)
				next.Equal(fmt.Sprint(next.committed("t", 0), next.pairs("keys", 0), next.position("g", "t")), "[0=a 1=b] [0:k=v 1] 2")
			})
		})
	}
}
