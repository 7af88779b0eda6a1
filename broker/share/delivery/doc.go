// Package delivery is the deterministic core of a share partition: which records a member may
// acquire, who holds them until when, and what must be saved. A [Window] implements Kafka's rules
// and sees only offsets. A [Queue] on top of it chooses among records by their keys, headers and
// timestamps.
//
//	available ──acquire──▶ acquired ──accept──▶ acknowledged
//	    ▲                   │   │
//	    └─release, timeout──┘   └─reject, delivery limit──▶ (archiving ──dead letter──▶) archived
//
// In a Queue, a member can still accept a record after its lock has timed out (late.go):
//
//	available ──late acceptance──▶ acknowledged
//	    │ if it is ordered, and another delivery is unanswered
//	    ▼
//	acquired and acceptedLate ──accept, release, timeout──▶ acknowledged
//	    ▲
//	    │ late acceptance
//	acquired
//
// Invariants: a record has at most one holder. Acknowledged and archived are final. Locks are not
// saved; every other change is, and a record is neither delivered again nor dead-lettered until
// its last change has been saved.
//
// Concurrency: the caller serializes all calls on a Window and its Queue.
//
// # Why a key's jobs run in order
//
// The first two rules order the deliveries:
//
//  1. A job is blocked while an earlier one with its key is in the queue's index (entries.place).
//  2. That one leaves the index only once its end is saved, so a new leader agrees (Queue.Advance).
//
// That is not enough, because a worker runs its whole poll even after its locks have timed out. Another
// worker could meanwhile finish one of those jobs, and start the key's next. So:
//
//  3. A worker that leaves the size of its polls to the broker gets only as many jobs as it has been
//     seen to finish well within the lock. Its locks last longer, in case the jobs turn slow (Pace),
//     but hold up other keys only for the configured time (overtime.go).
//  4. If locks time out nevertheless, a late acceptance does not finish a job that is in another
//     worker's poll. The job waits for that worker's answer, for a bounded time (Queue.acceptLate).
//
// A queue cannot tell a slow worker from one that hangs, and does not hold a key for ever. A worker can
// therefore still run a job beside or after the key's next one, but only once it has lost the job's
// lock: to a timeout, with its session, or to a new leader.
package delivery
