// The steps of the guided tour. Every action runs on the demo cluster and reports what happened.

import { api } from '../lib/api.js'
import { duration, plural } from '../lib/format.js'
import { SLOW_FOLLOWER_MS } from '../ui/nodes.js'

/**
 * @typedef {object} Lesson
 * @property {string} id also names the step's topic and consumers on the node
 * @property {string} label
 * @property {string} title
 * @property {string} text
 * @property {Record<string, (topic: import('../types.js').Topic) => Promise<string>>} actions by button label
 */

/** Longer than the demo's replica.lag.time.max.ms. */
const STALLED_FOLLOWER_MS = 20_000
const QUOTA = { entity: [{ type: 'client-id', name: 'tour-idempotent' }], key: 'producer_byte_rate' }

/**
 * @param {{ name: string }} topic
 * @param {{ producer?: 'idempotent' | 'plain' | 'acks-1', key?: string, count?: number, padding?: number }} [options]
 */
async function send({ name }, options) {
  const body = { topic: name, producer: 'idempotent', count: 1, ...options }
  const { value, partition, offset, appended, elapsed_ms } = await api('POST /demo/send', { body })
  const what = body.count > 1 ? `${body.count} records were` : `“${value}” went to partition ${partition}, offset ${offset}, and was`
  return { appended, text: `${what} acknowledged after ${duration(elapsed_ms)}.` }
}

/** @param {Parameters<typeof send>[1]} [options] @returns {Lesson['actions'][string]} */
const sends = (options) => async (topic) => (await send(topic, options)).text

/** @param {number} ms @returns {Lesson['actions'][string]} */
const delaysFollower = (ms) => async ({ partitions: [{ leader, replicas }] }) => {
  const id = Math.max(...replicas.map((r) => r.broker).filter((broker) => broker !== leader))
  await api('POST /nodes/{id}/slow', { path: { id }, body: { delay_ms: ms } })
  return `Broker ${id} now takes ${duration(ms)} for each fetch. Send a record.`
}

/** @param {'idempotent' | 'plain'} producer @returns {Lesson['actions'][string]} */
const losesAck = (producer) => async (topic) => {
  const fault = await api('POST /faults', { body: { api: 'Produce', topic: topic.name, drop: 'after', count: 1 } })
  const { appended } = await send(topic, { producer })
    .finally(() => api('DELETE /faults/{id}', { path: { id: fault.id ?? '' } }))
  return `One record was sent and retried. The log grew by ${plural(appended, 'record')}.`
}

/** The request outlives a tab that is closing. @param {number} id */
export const unstall = (id) => api('POST /nodes/{id}/slow', { path: { id }, body: { delay_ms: 0 }, keepalive: true })

/** Undoes whatever a step did to the nodes. */
export async function restoreNodes() {
  const { nodes } = await api('GET /nodes')
  await Promise.all(nodes.map(async ({ id, running, isolated, follower_delay_ms }) => {
    if (isolated) await api('POST /nodes/{id}/heal', { path: { id } })
    if (follower_delay_ms) await unstall(id)
    if (!running) await api('POST /nodes/{id}/start', { path: { id } })
  }))
  return 'All brokers run at full speed. Replicas rejoin the ISR once they have caught up.'
}

/** @type {Lesson[]} */
export const LESSONS = [
  {
    id: 'basics',
    label: 'The log',
    title: 'One producer, one consumer',
    text: `A topic is a log. The producer appends records, and each gets the next offset. The consumer reads them in
      order and commits how far it got. Reading removes nothing: the blocks stay in the picture.`,
    actions: { 'Send a record': sends(), 'Send five': sends({ count: 5 }) },
  },
  {
    id: 'keys',
    label: 'Keys',
    title: 'The key chooses the partition',
    text: `This topic has three partitions. The producer hashes each key, so one key always lands in the same partition
      and keeps its order. Records in different partitions have no order. Send each key a few times.`,
    actions: Object.fromEntries(['red', 'yellow', 'green'].map((key) => [`Send key “${key}”`, sends({ key })])),
  },
  {
    id: 'isr',
    label: 'Replication',
    title: 'A record is committed when the ISR has it',
    text: `The high watermark passes a record once all in-sync replicas (the ISR) have copied it, and only then can
      consumers read it. Slow a follower and compare. With acks=all, a write waits until that follower has it or has
      lagged for five seconds and left the ISR. With acks=1, the follower has to leave after about a second.`,
    actions: {
      'Slow a follower': delaysFollower(SLOW_FOLLOWER_MS),
      'Send with acks=all': sends(),
      'Send with acks=1': sends({ producer: 'acks-1' }),
      'Stall the follower': delaysFollower(STALLED_FOLLOWER_MS),
      Restore: restoreNodes,
    },
  },
  {
    id: 'failover',
    label: 'Failover',
    title: 'Losing the leader loses no committed record',
    text: `Send a record, stop the leader, and send another. The controller elects a new leader from the ISR, the
      clients find it on their own, and the offsets continue without a gap.`,
    actions: {
      'Send a record': sends(),
      async 'Stop the leader'({ partitions: [{ leader, replicas }] }) {
        if (replicas.some((r) => !r.in_sync)) return 'Restore the missing broker first: two of the three must keep running.'
        await api('POST /nodes/{id}/stop', { path: { id: leader } })
        return `Broker ${leader} has stopped.`
      },
      Restore: restoreNodes,
    },
  },
  {
    id: 'retries',
    label: 'Idempotence',
    title: 'A lost acknowledgement',
    text: `The broker writes the record, but the connection drops before the producer hears of it, so the producer
      retries. An idempotent producer numbers its batches, which lets the broker recognize the retry.`,
    actions: { 'Send without idempotence': losesAck('plain'), 'Send with idempotence': losesAck('idempotent') },
  },
  {
    id: 'queue',
    label: 'Queues',
    title: 'Log versus queue',
    text: `Two groups of three read the same partition. In the consumer group, one member owns the partition and works
      in order while the others idle. The share group hands out single records, so all members work and finish sooner.`,
    actions: { 'Send 12 jobs': sends({ count: 12 }) },
  },
  {
    id: 'pressure',
    label: 'Back-pressure',
    title: 'Back-pressure',
    text: `A slow consumer does not slow the producer: the log absorbs a burst, and the lag drains later. To hold the
      producer back, give it a quota. The broker then makes it wait between requests.`,
    actions: {
      'Send a burst': sends({ count: 60, padding: 1000 }),
      async 'Send a burst under a quota'(topic) {
        await api('PUT /console/quota', { body: { ...QUOTA, value: 10_000 } })
        return sends({ count: 60, padding: 1000 })(topic)
          .finally(() => api('PUT /console/quota', { body: { ...QUOTA, value: null } }))
      },
    },
  },
]
