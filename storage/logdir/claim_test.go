package logdir

import (
	"errors"
	"strings"
	"sync"
	"syscall"
	"testing"

	"sluice/protocol/uuid"
	"sluice/storage/checkpoint"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

var capitalOrders0 = TopicPartition{Topic: "Orders", Partition: 0}

func memWith(rules vfs.Rules) *vfs.Mem {
	m := vfs.NewMem()
	m.SetRules(rules)
	return m
}

func create(t *testing.T, d *Dir, tp TopicPartition, id uuid.UUID) string {
	t.Helper()
	dir, err := d.CreatePartition(tp, id)
	check(t, err)
	return dir
}

func wantUnusable(t *testing.T, d *Dir, reason string, err error) {
	t.Helper()
	if !errors.As(err, new(*UnusableName)) || !strings.Contains(err.Error(), reason) || d.Failure() != nil {
		t.Fatalf("got %v, want an unusable name (%s) in an online directory", err, reason)
	}
}

func TestCreatePartition_NamesThatDifferInCase(t *testing.T) {
	d := open(t, vfs.NewMem(), options())
	create(t, d, orders0, idA)
	create(t, d, capitalOrders0, idB)

	d = open(t, memWith(vfs.Rules{FoldCase: true}), options())
	create(t, d, orders0, idA)
	for range 2 {
		_, err := d.CreatePartition(capitalOrders0, idB)
		wantUnusable(t, d, "ignores case and already holds orders-0", err)
		_, err = d.CreateFuture(capitalOrders0, idB)
		wantUnusable(t, d, "ignores case", err)
		check(t, d.DeletePartition(capitalOrders0, 0))
		if d = reopen(t, d); show(d) != "orders-0 current a" {
			t.Fatalf("the directory holds %q", show(d))
		}
	}
	check(t, d.DeletePartition(orders0, 0))
	create(t, d, capitalOrders0, idB)
}

func TestCreatePartition_ConcurrentSpellings_OneWins(t *testing.T) {
	for range 100 {
		d := open(t, memWith(vfs.Rules{FoldCase: true}), options())
		var wait sync.WaitGroup
		wait.Go(func() { d.CreatePartition(orders0, idA) })
		wait.Go(func() { d.CreatePartition(capitalOrders0, idB) })
		wait.Wait()
		if before := show(d); d.Count() != 1 || show(reopen(t, d)) != before {
			t.Fatalf("the directory holds %q", before)
		}
	}
}

func TestCreatePartition_AdoptsOnlyItsOwnDirectory(t *testing.T) {
	m := memWith(vfs.Rules{FoldCase: true})
	d := open(t, m, options())
	for _, dir := range []string{"data/__cluster_metadata-0", "data/orders-0"} { // neither is listed
		check(t, m.MkdirAll(dir, 0o755))
		check(t, checkpoint.WritePartitionMetadata(m, dir, idA))
		check(t, checkpoint.WriteFile(m, dir+"/00000000000000000000.log", []byte("records")))
	}
	for _, tp := range []TopicPartition{{Topic: "__CLUSTER_METADATA"}, orders0} {
		_, err := d.CreatePartition(tp, idB)
		wantUnusable(t, d, "does not belong to the topic id", err)
	}
	create(t, d, orders0, idA)
}

// A deleted partition whose directory cannot be renamed is gone, and its name waits for the rename.
func TestDeletePartition_FileInUse(t *testing.T) {
	m := memWith(vfs.Rules{FoldCase: true, WindowsSharing: true})
	d := open(t, m, options())
	scanner, err := m.Open(create(t, d, orders0, idA) + "/" + checkpoint.PartitionMetadataFile)
	check(t, err)
	create(t, d, orders1, idA)
	check(t, errors.Join(d.DeletePartition(orders0, 0), d.DeletePartition(orders1, 0)))
	for _, tp := range []TopicPartition{orders0, capitalOrders0} {
		if _, err := d.CreatePartition(tp, idB); !errors.Is(err, vfs.ErrInUse) {
			t.Errorf("create %s over the old directory: %v", tp, err)
		}
	}
	if n, err := d.RemoveDeleted(0, 0); n != 1 || !vfs.Passing(err) || d.Failure() != nil || d.Count() != 0 {
		t.Errorf("removed %d, %v; the directory holds %q", n, err, show(d))
	}
	check(t, scanner.Close())
	create(t, d, orders0, idB)
	if n, err := d.RemoveDeleted(0, 0); n != 1 || err != nil || show(reopen(t, d)) != "orders-0 current b" {
		t.Errorf("removed %d, %v", n, err)
	}
}

func TestDeletePartition_NoSpaceForTheNewName(t *testing.T) {
	fsys := errorfs.Wrap(vfs.NewMem(), nil)
	d := open(t, fsys, options())
	dir := create(t, d, orders0, idA)
	check(t, checkpoint.WriteFile(fsys, dir+"/00000000000000000000.log", []byte("records")))
	fsys.SetInject(errorfs.FailWhen(func(op errorfs.Op, _ string) bool { return op == errorfs.OpRename }, syscall.ENOSPC))
	check(t, d.DeletePartition(orders0, 0))
	_, err := d.RemoveDeleted(0, 0)
	check(t, err)
	if _, err := fsys.Stat(dir); err == nil {
		t.Error("the directory is still there")
	}
}
