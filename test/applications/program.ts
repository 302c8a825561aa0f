/** A small application and what happens around it, as plain data, and the outcome that the application sees. */

export const CLIENTS = ['kafkajs', 'librdkafka', 'java'] as const
export type Client = (typeof CLIENTS)[number]
export type Reset = 'earliest' | 'latest' | 'none'
export type Signal = 'SIGTERM' | 'SIGKILL'

export type Step =
  /** The handler of a `poison` write throws once. */
  | { do: 'write'; poison?: true }
  /** Overwrites a key, ends each partition with a tombstone, and lets the deadlines of compaction pass. */
  | { do: 'compact' }
  /** Writes, and then deletes all records but the last `keep` of each partition, as retention would. */
  | { do: 'purge'; keep: number }
  /** Both write to the new partitions at once. */
  | { do: 'grow' | 'recreate'; partitions: number }
  /** Starts a member, which may seek before it reads. */
  | { do: 'start'; from: Reset; seek?: 'beginning' | 'end' }
  /** Both end the oldest member. */
  | { do: 'stop' | 'crash' }
  | { do: 'commit' | 'rewind' }
  /** Pauses, writes, and resumes. Before it resumes, it may seek past those records or purge all but the last. */
  | { do: 'pause'; meanwhile?: 'skip' | 'purge' }
  /** An operator makes a stopped group skip its backlog. */
  | { do: 'resetOffsets' | 'deleteGroup' }
  /** Restarts each node in turn. The members stop while the node `stopsAt` is down. */
  | { do: 'restart'; signal: Signal; stopsAt?: number }

/** The options of each member. */
export interface Application {
  /** kafkajs commits `late` in a `commit` step. The other clients then commit only when they lose a partition. */
  readonly commit: 'auto' | 'manual' | 'late' | 'never'
  readonly handler: 'eachMessage' | 'eachBatch'
  readonly protocol: 'classic' | 'consumer'
  /** `quick` shortens the fetch wait and the heartbeat interval. */
  readonly timing: 'default' | 'quick'
  readonly clientId: 'default' | 'own'
  readonly queriesWatermarks: boolean
}

export interface Program {
  /** The client and the seed, as in `kafkajs-17`. */
  readonly name: string
  readonly client: Client
  readonly nodes: 1 | 3
  /** With `random`, each member has a group of its own. */
  readonly groupId: 'fixed' | 'random'
  readonly application: Application
  readonly partitions: number
  readonly compression: 'None' | 'GZIP' | 'Snappy' | 'LZ4' | 'ZSTD'
  /** Each write then aborts one transaction and commits another. */
  readonly isTransactional: boolean
  readonly steps: readonly Step[]
}

/** What the application saw in one step. Empty fields are absent, which keeps the recordings small. */
export interface Observation {
  /** For each group, the ids of the records that its handlers got, by partition and then in order of arrival. */
  records?: string[]
  /** The distinct events: REBALANCING, and a CRASH after which kafkajs restarts. */
  events?: string[]
  /** The newest group's offsets, by partition. A commit just before markers or aborted records counts as one after them. */
  committed?: number[]
  /** The end offsets. */
  ends?: number[]
  /** By partition, what showed the last offset in this step: the `handler`, only the client's `position`, or nothing. */
  reached?: string
  /** What a starting member's own query returned. */
  watermarks?: string
  /** Ends the program: `crashed: ERROR`, `stuck: CONDITION` or `frozen`. */
  failure?: string
}

export type Outcome = readonly Observation[]

export const RECORDS_PER_WRITE = 3

/** A record's id is its value: a letter for the step that wrote it, its partition, and its index in that write. */
export function recordIds(step: number, partition: number): string[] {
  const letter = (step + 10).toString(36)
  return Array.from({ length: RECORDS_PER_WRITE }, (_, index) => `${letter}${partition}${index}`)
}

export function stepOf(id: string): number {
  return Number.parseInt(id[0], 36) - 10
}

export function partitionOf(id: string): number {
  return Number(id[1])
}

export function range(count: number): number[] {
  return Array.from({ length: count }, (_, index) => index)
}

export function hasStep({ steps }: Program, ...kinds: Step['do'][]): boolean {
  return steps.some((step) => kinds.includes(step.do))
}
