// Package tier runs tiered storage on a broker (KIP-405). It follows the catalog, which is the topic
// __remote_log_metadata, and tells each replica which of its records are in the store. It uploads and
// deletes for the partitions that the broker leads. Package policy decides, package reader serves reads.
//
// A segment here is a remote one: three objects with a range of a log. A finished one is also called a
// copy, as in Kafka. To offload is to delete local records that have a copy.
//
// # The states of a segment
//
//	state        in the catalog   in the store                   ends with
//	announced    Copying          batches and indexes, or fewer  the manifest, or the uploader giving up
//	complete     Copying          all objects, or soon           the mark of the uploader or of a restore
//	finished     Copied           all objects                    the deletion of its records
//	obsolete     unchanged        unchanged                      the grace period, or a restore of its records
//	deleting     Deleting         fewer and fewer                the mark Deleted
//
// Only the uploader can tell the first two apart, and only until it stops: a manifest that the store lacks
// may still arrive. Both are unfinished, and both become obsolete as a finished segment does. A segment that
// goes from Copying to Deleting is abandoned. Its objects stay until no request of its upload can arrive.
//
// # Why an offloaded record survives
//
//  1. The leader uploads only committed records, and reads each object back (upload.go).
//  2. A replica offloads records only if copies with its own leader epochs cover them, and it has just
//     found their objects in the store (confirm.go).
//  3. Once its manifest may have been sent, a segment stays until its records are deleted, and then has the
//     grace period (policy/deletion.go, grace.go). That it is unfinished is no evidence: the catalog can
//     lose the record that finished it, and a restore can write that record at any time (adopt.go).
//  4. Only the store's one writer uploads and deletes (owner.go), and it deletes only segments that its
//     catalog lists. The loss of the catalog, or a second cluster, therefore destroys nothing.
//  5. The manifest describes its segment in full, so a restore can rebuild the catalog from a listing.
//
// Records are deleted by the log start offset, by retention, by the end of tiering, or with their topic.
// Each is a fact that a stale broker can learn late, but not early. Three deletions have no grace period,
// because a restore must not bring back what was discarded on purpose: Retire, AdoptRetired and Disown.
//
// The price of rule 3 is an unused segment for each upload whose broker stops.
//
// # Concurrency
//
// Tick reviews the partitions periodically. A review does only local work, and leaves the rest to
// three queues, which upload, delete and look for copies, so a store that hangs stops neither reviews
// nor reads. A partition has at most one task in each queue, and a task takes its own view when it starts.
// Tasks block only in calls to the store and to brokers, which lets the simulator drive them.
//
// A Service is safe for concurrent use. Service.mu is never held with a partition's lock, and neither
// is held across a request.
package tier
