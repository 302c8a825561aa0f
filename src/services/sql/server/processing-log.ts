/** What a query could not read or evaluate. */
import type { Client, ConsumerRecord } from '../../../client/index.ts'
import { FAILURE_HEADERS } from '../../../common/dead-letter-headers.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { Log } from '../../../runtime/log.ts'
import { timeoutSignal } from '../../../runtime/scheduling/waiting.ts'
import { RecordError } from '../../../streams/errors.ts'
import { REASON_HEADER } from '../../../streams/topics/dropped-records.ts'

interface Entry {
  readonly timestamp: number
  readonly message: string
}

const ENTRIES_KEPT = 10
const LOG_INTERVAL_MS = 10_000
/** How far from its end the topic of dropped records is searched. It also has records that have not failed. */
const RESTORED_OFFSETS_MAX = 1_000
const RESTORE_TIMEOUT_MS = 1_000

function entriesOf({ headers, timestampMs }: ConsumerRecord): Entry[] {
  const read = (name: string): string | undefined =>
    headers.findLast(({ key }) => key === name)?.value?.toString()
  const cause = read(FAILURE_HEADERS.errorMessage)
  if (cause === undefined) return []
  const source = {
    topic: String(read(FAILURE_HEADERS.topic)),
    partition: Number(read(FAILURE_HEADERS.partition)),
    offset: Number(read(FAILURE_HEADERS.offset)),
  }
  const { message } = new RecordError(
    read(REASON_HEADER) === 'undecodable' ? 'decode' : 'process',
    source,
    cause,
  )
  return [{ timestamp: timestampMs, message }]
}

async function fetchEntries(client: Client, topic: string, signal: AbortSignal): Promise<Entry[]> {
  const partition = { topic, partition: 0 }
  const [start] = await client.admin.listOffsets([partition], 'earliest', { signal })
  const [end] = await client.admin.listOffsets([partition], 'latest', { signal, isolation: 'read_committed' })
  if (start === undefined || end === undefined || start.offset === end.offset) return []

  const consumer = client.consumer({ fetchMaxWaitMs: 10 })
  try {
    consumer.assign([{ ...partition, offset: Math.max(start.offset, end.offset - RESTORED_OFFSETS_MAX) }])
    const entries: Entry[] = []
    while ((consumer.position(partition) ?? 0) < end.offset)
      for (const { records } of await consumer.poll({ timeoutMs: 10, signal }))
        entries.push(...records.flatMap(entriesOf))
    return entries
  } finally {
    await consumer.close()
  }
}

export class ProcessingLog {
  count = 0
  readonly latest: Entry[] = []
  readonly #queryId: string
  readonly #log: Log
  readonly #clock: Clock
  readonly #startMs: number
  #nextLogMs = 0
  #restoring: Promise<unknown> | null = null

  constructor(queryId: string, clock: Clock, log: Log) {
    this.#clock = clock
    this.#queryId = queryId
    this.#log = log
    this.#startMs = clock.wallMs()
  }

  /** Adds the records that the query had skipped before this run, from its topic of dropped records. After a failure, the next call tries again. */
  async restore(client: Client, topic: string): Promise<void> {
    this.#restoring ??= fetchEntries(client, topic, timeoutSignal(this.#clock, RESTORE_TIMEOUT_MS)).then(
      (entries) => {
        this.latest.unshift(...entries.filter(({ timestamp }) => timestamp < this.#startMs))
        this.latest.splice(0, this.latest.length - ENTRIES_KEPT)
      },
      () => {
        this.#restoring = null
      },
    )
    await this.#restoring
  }

  /** A topic in the wrong format fails on every record, so the server's log gets only samples. */
  readonly report = (message: string): void => {
    const timestamp = this.#clock.wallMs()
    this.count++
    if (this.latest.push({ timestamp, message }) > ENTRIES_KEPT) this.latest.shift()
    if (timestamp < this.#nextLogMs) return
    this.#nextLogMs = timestamp + LOG_INTERVAL_MS
    this.#log.warn(`Query ${this.#queryId}: ${message}`, { failures: this.count })
  }
}
