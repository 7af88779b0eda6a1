package health

import (
	"fmt"
	"time"

	"sluice/internal/shell"
	"sluice/internal/units"
	"sluice/protocol/ext/report"
)

// checkQueues finds brokers on which an error or a lack of memory holds up the jobs of a queue, that
// ignore their delays, or whose workers lose jobs with their connections or cannot join.
func checkQueues(c Cluster, f *findings) {
	for _, b := range c.Brokers {
		failures := report.OfQueueFailures.In(b.Configs)
		warn := func(queues int, step string) {
			if queues == 0 {
				return
			}
			f.add(Warning, "queue-failing", fmt.Sprintf("broker %d cannot %s of %s", b.ID, step, units.Count(queues, "queue")),
				"find the queue whose jobs wait in `sluice queue list`, and its error in `sluice queue describe`")
		}
		warn(failures.DeadLetter, "write the dead letters")
		warn(failures.Scan, "read the records")
		warn(failures.Save, "read or save the delivery state")
		if failures.Memory > 0 {
			f.add(Warning, "queue-memory-full", fmt.Sprintf("broker %d lacks the memory to look ahead in %s, so jobs that are due may wait", b.ID, units.Count(failures.Memory, "queue")),
				"add memory or raise sluice.queue.index.max.bytes, or reduce the largest backlogs in `sluice queue list`")
		}
		if failures.Disconnection > 0 {
			f.add(Warning, "queue-worker-disconnected",
				fmt.Sprintf("a worker's connection to broker %d has closed while it had jobs of %s, so those jobs run again whatever the lock's time", b.ID, units.Count(failures.Disconnection, "queue")),
				"find out why the worker has stopped, or has lost its connection or its group coordinator; the broker's log names the queue and the member")
		}
		if failures.NameTaken > 0 {
			f.add(Warning, "queue-name-taken",
				fmt.Sprintf("on broker %d, a consumer group has taken the name of %s, whose workers therefore fail", b.ID, units.Count(failures.NameTaken, "queue")),
				"find the queue in `sluice queue list`, stop that group's consumers, and run `sluice group delete QUEUE`")
		}
		if failures.Adopted > 0 {
			f.add(Warning, "queue-shares-topic",
				fmt.Sprintf("on broker %d, SQS has created %s on an existing topic of the same name, so each side gets the other's messages", b.ID, units.Count(failures.Adopted, "queue")),
				"find the queue in the log or in `sluice export`, and rename it; if the topic is only for that queue, run `sluice config set topic NAME sluice.queue.owner=NAME`")
		}
		if failures.BadHeader > 0 {
			f.add(Warning, "queue-header-ignored", fmt.Sprintf("broker %d could not read a job's delay or TTL header in %s", b.ID, units.Count(failures.BadHeader, "queue")),
				"write whole milliseconds as text, such as delay-ms=5000; the broker's log names the queue and the offset")
		}
	}
}

// checkStrayReaders finds groups without members that keep finished jobs on the disk.
func checkStrayReaders(c Cluster, f *findings) {
	for _, b := range c.Brokers {
		s := report.OfStrayReader.In(b.Configs)
		if s == nil {
			continue
		}
		reader, change := "a group that you may not describe", "run `sluice doctor` as an administrator"
		if s.Topic != "" {
			reader = fmt.Sprintf("group %s, which reads topic %s and has no members", s.Group, s.Topic)
			change = fmt.Sprintf("run its consumers or, if it needs none of those records, `sluice group delete %s --topic %s`", shell.Operand(s.Group), shell.Quote(s.Topic))
		}
		f.add(Warning, "queue-stray-reader", fmt.Sprintf("on broker %d, delete on ack keeps %s for %s", b.ID, units.Count(s.Records, "finished record"), reader), change)
	}
}

// checkHoldingQueues finds queues for which a topic grows beyond its retention.
func checkHoldingQueues(c Cluster, f *findings) {
	for _, b := range c.Brokers {
		h := report.OfHoldingQueue.In(b.Configs)
		if h == nil {
			continue
		}
		holder, change := "a queue that you may not describe", "run `sluice doctor` as an administrator"
		switch {
		case h.Moved: // a purge would drop the jobs of its other topics, and free nothing
			holder = fmt.Sprintf("queue %s, which has created topic %s but reads only others", h.Group, h.Topic)
			change = fmt.Sprintf("if those records are jobs, subscribe a worker to the topic; otherwise run `sluice config set topic %s retention.ms=7d`", shell.Operand(h.Topic))
		case h.Topic != "":
			holder = fmt.Sprintf("queue %s, which has unfinished jobs in topic %s", h.Group, h.Topic)
			change = fmt.Sprintf("if you need those jobs, run its workers; a delayed job stays until it is due, and a TTL ends the wait by itself; "+
				"otherwise `sluice queue purge %[1]s` drops all its waiting jobs, and `sluice queue delete %[1]s` also removes the queue "+
				"and the topics that it has created", shell.Operand(h.Group))
		}
		if h.Copy {
			change = "a mirror copies the topic, so do this on its source, unless the queue exists only here: " + change
		}
		f.add(Warning, "queue-holds-records", fmt.Sprintf("broker %d keeps %s for %s", b.ID, units.Count(h.Records, "expired record"), holder), change)
	}
}

// checkAccessKeys finds SQS clients whose credentials will stop working.
func checkAccessKeys(c Cluster, f *findings) {
	named := map[string]bool{}
	for _, b := range c.Brokers {
		if key := report.OfExpiringKey.In(b.Configs); key != nil && !named[key.ID] {
			named[key.ID] = true
			f.add(Warning, "sqs-key-expires",
				fmt.Sprintf("an SQS client signs with the delegation token %s, whose expiry is %s", key.ID, time.UnixMilli(key.ExpiresMs).UTC().Format(time.RFC3339)),
				"give the client a key from `sluice access-key create`, and delete the token")
		}
	}
}
