/** Reads a topic without a group, for the queries that need no state. */

import type { Client, ConsumerRecord, PositionReset } from '../../../client/index.ts'
import { describeReset } from '../../../client/internal.ts'
import { blameOf } from '../../../common/failures.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { RecordError, StoreUnavailableError } from '../../../streams/errors.ts'
import { dropOf } from '../../../streams/tasks/drops.ts'
import { inputDecoder } from '../../../streams/tasks/input.ts'
import { failurePolicy } from '../execution/failures.ts'
import type { Key } from '../execution/keys.ts'
import { type InputRecord, inputReader, timestampReader } from '../execution/rows.ts'
import { readableTopic } from '../execution/topics.ts'
import type { TopologyEnvironment } from '../execution/topology.ts'
import type { StepOf } from '../planner/plan.ts'
import type { Row } from '../types/sql-types.ts'

export type RecordBatches = AsyncIterable<readonly ConsumerRecord[]>

/** The position passes transaction markers without a record, so a scan with an end must look at it now and then. */
const POLL_MS = 100
/** A scan with an end has a client that waits for all of it. One without outlasts an outage. */
const RETRY_TIMEOUT_MS = 30_000

interface ScanOptions {
  readonly from: 'earliest' | 'latest'
  readonly ends: boolean
  readonly signal: AbortSignal
  /** Receives each gap in what the scan reads. */
  report(message: string): void
}

/** It fixes its offsets before it resolves. With `ends`, it stops at the records that were committed then. */
export async function scanTopic(client: Client, topic: string, options: ScanOptions): Promise<RecordBatches> {
  const { signal } = options
  const starts = await client.admin.listOffsets([topic], options.from)
  const ends = options.ends
    ? await client.admin.listOffsets([topic], 'latest', { isolation: 'read_committed' })
    : null
  const endOf = new Map(ends?.map(({ partition, offset }) => [partition, offset]))

  const onReset = (reset: PositionReset): void => {
    // The offsets at which it would stop are those of another log.
    if (options.ends && reset.cause !== 'deleted')
      throw new StoreUnavailableError(`Topic ${topic} was ${reset.cause} during the query. Run it again.`)
    options.report(describeReset(reset))
  }

  return (async function* () {
    const consumer = client.consumer({
      offsetReset: 'earliest',
      fetchMaxWaitMs: POLL_MS,
      retryTimeoutMs: options.ends ? RETRY_TIMEOUT_MS : undefined,
      onReset,
    })
    consumer.assign(starts.map(({ partition, offset }) => ({ topic, partition, offset })))
    try {
      while (
        !signal.aborted &&
        (ends === null || ends.some((end) => (consumer.position(end) ?? 0) < end.offset))
      ) {
        const batches = await consumer.poll({ timeoutMs: POLL_MS })
        yield batches
          .flatMap(({ records }) => records)
          .filter(({ partition, offset }) => offset < (endOf.get(partition) ?? Number.POSITIVE_INFINITY))
      }
    } finally {
      await consumer.close()
    }
  })()
}

/** The rows of a source step. A null row is a tombstone. */
export async function* sourceRows(
  records: RecordBatches,
  step: StepOf<'source'>,
  environment: TopologyEnvironment,
  clock: Clock,
): AsyncIterable<(readonly [Key, Row | null])[]> {
  const { source, isTable } = step
  const decode = inputDecoder(
    {
      ...readableTopic(source, environment.schemas),
      timestamp: timestampReader(source) ?? undefined,
    } as never,
    source.topic,
  )
  const read = inputReader(step, environment)
  const actionFor = failurePolicy(environment)

  for await (const batch of records) {
    const rows: (readonly [Key, Row | null])[] = []
    for (const raw of batch) {
      const decoded = decode(raw)
      const input = decoded instanceof Promise ? await decoded : decoded
      const record = input.record as InputRecord | null
      if (isTable && record?.key === null) environment.onDrop?.(dropOf('null-key', raw, clock.wallMs()))
      else if (record !== null) rows.push([record.key, record.value && read(record, raw)])
      else if ('error' in input) {
        const error = new RecordError('decode', raw, input.error)
        if (blameOf(input.error, 'record') !== 'record' || actionFor(error) !== 'skip') throw error
      }
    }
    yield rows
  }
}
