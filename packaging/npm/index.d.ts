/** A JSON object with the field names of docs/guides/test-controls.md. */
export type Fields = Record<string, any>

/** The test controls behind an admin URL. */
export class Controls {
  constructor(admin: string)
  /** Resolves to the fault's ID. */
  addFault(fault: Fields): Promise<number>
  faults(): Promise<Fields[]>
  hits(id: number): Promise<number | undefined>
  removeFault(id: number): Promise<void>
  clearFaults(): Promise<void>
  nodes(): Promise<Fields[]>
  stopNode(node: number): Promise<void>
  startNode(node: number): Promise<void>
  isolateNode(node: number): Promise<void>
  healNode(node: number): Promise<void>
  slowFollower(node: number, delayMs: number): Promise<void>
  moveLeader(topic: string, partition: number, node: number): Promise<void>
  rebalance(group: string): Promise<void>
  advanceClock(ms: number): Promise<void>
  saveSnapshot(name: string): Promise<void>
  restoreSnapshot(name: string): Promise<void>
  deleteSnapshot(name: string): Promise<void>
  snapshots(): Promise<Fields[]>
  /** Subscribes to the requests that arrive from now on. */
  trace(filters?: Fields): Promise<AsyncGenerator<Fields>>
}

export interface WaitOptions {
  /** The default is 15000. After it, the wait rejects with what it saw instead. */
  timeoutMs?: number
}

/** A string is sent as UTF-8. */
export type Data = string | Uint8Array | null

/** Node's Buffer, in a project that has Node's types. */
export type Bytes = typeof globalThis extends { Buffer: { alloc(size: number): infer B } } ? B : Uint8Array

export interface StoredRecord {
  partition: number
  offset: number
  key: Bytes | null
  value: Bytes | null
  /** Of several headers with one name, the last. */
  headers: Record<string, Bytes | null>
}

export interface Broker {
  /** Comma-separated, with several nodes. */
  bootstrapServers: string
  /** The URL of the admin port and the console. */
  admin: string
  schemaRegistryUrl?: string
  controls: Controls
  createTopic(name: string, options?: number | { partitions?: number }): Promise<void>
  /** Resolves once the broker has stored the record. */
  send(topic: string, value: Data, key: Data, headers?: Record<string, Data>): Promise<void>
  send(topic: string, value: Data, options?: { key?: Data, headers?: Record<string, Data> }): Promise<void>
  /** Resolves to the committed records that the topic has now, by partition and offset. */
  records(topic: string): Promise<StoredRecord[]>
  /** Resolves to the values of those records as text. One that has a schema is JSON. */
  values(topic: string): Promise<(string | null)[]>
  /** Resolves once a record that is sent now will reach the group or, without one, all that have members. */
  waitForAssignment(options?: WaitOptions & { topic?: string }): Promise<void>
  waitForAssignment(group: string, topic: string, options?: WaitOptions): Promise<void>
  waitForAssignment(group: string, options?: WaitOptions & { topic?: string }): Promise<void>
  /** Resolves once all running consumers have finished, and no transaction is open. */
  waitForIdle(options?: WaitOptions): Promise<void>
  /** Resolves once the group has committed every record. */
  waitForGroup(group: string, options?: WaitOptions): Promise<void>
  /** Resolves once the queue has no unfinished record. */
  waitForQueue(queue: string, options?: WaitOptions): Promise<void>
  /** Resolves once the topic has that many committed records that pass the jq filter. */
  waitForRecords(topic: string, records: number, filter: string, options?: WaitOptions): Promise<void>
  waitForRecords(topic: string, records?: number, options?: WaitOptions & { filter?: string }): Promise<void>
  /** Empties the broker. Create new clients afterwards. */
  reset(): Promise<void>
  /** Removes the records of all topics and queues. Running clients go on. */
  clear(): Promise<void>
  /** Resolves to the broker's exit code. */
  stop(): Promise<number>
}

export interface StartOptions {
  nodes?: number
  schemaRegistry?: boolean
  /** The path of a set-up file. */
  init?: string
  /** The release of Kafka to behave as, such as '3.9'. */
  kafkaVersion?: string
  /** Passwords by name. Clients must then log in by PLAIN or SCRAM. */
  users?: Record<string, string>
}

/** Starts an in-memory broker on free ports, with broker configs such as { 'num.partitions': 3 }. */
export function start(settings?: Record<string, string | number | boolean>, options?: StartOptions): Promise<Broker>
