/** Reads without a consumer instance: a page of one partition, and a live tail by server-sent events. Neither uses a group. */
import { once } from 'node:events'
import type { OutgoingHttpHeaders } from 'node:http'
import type { Consumer } from '../../../client/consumer/consumer.ts'
import type { ConsumerRecord } from '../../../client/consumer/consumer-record.ts'
import type { PartitionOffset, TopicPartition } from '../../../client/types.ts'
import type { RegistryClient } from '../../../serde/registry/client.ts'
import { RegistryError } from '../../../serde/registry/errors.ts'
import { mapRestError, restError } from '../errors.ts'
import { restLimits } from '../limits.ts'
import { type AddRoute, type Call, partitionIn, partitionOf, topicOf } from '../router.ts'
import {
  FORMATS,
  formatOfMediaType,
  type RecordFormat,
  recordText,
  requireRegistry,
  SCHEMA_TYPE_OF,
} from './formats.ts'

const PAGE_LENGTH_DEFAULT = 100
/** Also how soon a read notices that only transaction markers were left. */
const POLL_MS = 100
const PAGE_TIMEOUT_MS = 15_000
/** Keeps proxies from closing a quiet tail. */
const KEEP_ALIVE_MS = 15_000
const READER_OPTIONS = {
  prefetchBytes: 1024 * 1024,
  fetchMaxBytes: 1024 * 1024,
  fetchMaxWaitMs: POLL_MS,
} as const

function formatOf({ query, request }: Call, registry: RegistryClient | null): RecordFormat {
  const value = query.choice('format', FORMATS) ?? formatOfMediaType(request.headers.accept) ?? 'binary'
  const key = query.choice('key_format', FORMATS) ?? value
  if (SCHEMA_TYPE_OF[key] ?? SCHEMA_TYPE_OF[value]) requireRegistry(registry)
  return { key, value, registry }
}

/** A record that does not fit the format is returned in base64, with the reason. */
function lenientText(format: RecordFormat, record: ConsumerRecord): Promise<string> {
  return recordText(format, record).catch((error: Error) => {
    if (error instanceof RegistryError && error.retriable) throw error
    return recordText(
      { key: 'binary', value: 'binary', registry: null },
      record,
      `,"error":${JSON.stringify(error.message)}`,
    )
  })
}

/** `offset` is `earliest`, `latest`, an offset, or a negative count from the end. `timestamp` replaces it. */
async function rangesOf(
  { admin, query }: Call,
  partitions: readonly TopicPartition[],
  preset: string,
): Promise<(PartitionOffset & { end: number })[]> {
  const [isolation, timestampMs] = ['read_committed', query.integer('timestamp')] as const
  const wanted = query.text('offset') ?? preset
  const offset =
    wanted === 'earliest'
      ? 0
      : wanted === 'latest'
        ? Number.POSITIVE_INFINITY
        : (query.integer('offset', Number.MIN_SAFE_INTEGER) ?? 0)
  const [firsts, ends] = await Promise.all([
    admin.listOffsets(partitions, timestampMs ?? 'earliest', { isolation }),
    admin.listOffsets(partitions, 'latest', { isolation }),
  ])
  return ends.map(({ topic, partition, offset: end }, index) => {
    const first = firsts[index]?.offset ?? -1
    const start = timestampMs !== undefined ? first : Math.max(first, offset < 0 ? end + offset : offset)
    return { topic, partition, offset: start < 0 ? end : Math.min(start, end), end }
  })
}

async function readPage(call: Call, consumer: Consumer, format: RecordFormat): Promise<string> {
  const { topic, partition } = await partitionOf(call)
  const count = call.query.integer('count', 1, restLimits.recordsPerResponseMax) ?? PAGE_LENGTH_DEFAULT
  const [{ offset, end }] = (await rangesOf(call, [{ topic, partition }], 'earliest')) as [
    PartitionOffset & { end: number },
  ]
  const [signal, deadlineMs] = [call.signal(), Date.now() + PAGE_TIMEOUT_MS]
  const texts: string[] = []
  let length = 0
  consumer.assign([{ topic, partition, offset }])
  const isFull = (): boolean => texts.length >= count || length >= restLimits.responseBytesMax
  while (!isFull() && (consumer.position({ topic, partition }) ?? offset) < end) {
    if (Date.now() > deadlineMs)
      throw restError('kafkaUnavailable', `Reading ${topic}-${partition} timed out.`)
    for (const record of (await consumer.poll({ timeoutMs: POLL_MS, signal }))[0]?.records ?? []) {
      if (isFull()) break
      texts.push(await lenientText(format, record))
      length += texts.at(-1)?.length ?? 0
    }
  }
  return `[${texts.join()}]`
}

/** An event's id holds the next offset of every partition, so that a browser resumes where it left off. */
function resumedOffsets(lastEventId: unknown): Map<number, number> {
  const pairs = typeof lastEventId === 'string' ? [...lastEventId.matchAll(/(\d{1,9}):(\d{1,15})/g)] : []
  return new Map(pairs.map(([, partition, offset]) => [Number(partition), Number(offset)]))
}

async function tail(call: Call, consumer: Consumer, format: RecordFormat): Promise<void> {
  const { request, reply, query } = call
  const topic = await topicOf(call)
  const only = query.integer('partition')
  const partitions = (only === undefined ? topic.partitions : [partitionIn(topic, only)]).map(
    ({ partition }) => ({ topic: topic.name, partition }),
  )
  const resumed = resumedOffsets(request.headers['last-event-id'])
  const starts = (await rangesOf(call, partitions, 'latest')).map(({ end: _, ...start }) => ({
    ...start,
    offset: resumed.get(start.partition) ?? start.offset,
  }))
  const next = new Map(starts.map(({ partition, offset }) => [partition, offset]))
  const signal = call.signal()
  consumer.assign(starts)
  // The first fetch comes before the status, so that a missing right is an error response.
  let batches = await consumer.poll({ timeoutMs: POLL_MS, signal })
  const headers = {
    ...(reply.getHeaders() as OutgoingHttpHeaders),
    'content-type': 'text/event-stream',
    'cache-control': 'no-store',
    'x-accel-buffering': 'no',
  }
  const response = reply.hijack().raw.writeHead(200, headers)
  try {
    for (;;) {
      const events: string[] = []
      for (const { partition, records, nextOffset } of batches) {
        for (const record of records) events.push(`data: ${await lenientText(format, record)}\n\n`)
        next.set(partition, nextOffset)
      }
      const id = `id: ${[...next].map((pair) => pair.join(':')).join()}\n\n`
      if (!response.write(events.join('') + id)) await once(response, 'drain', { signal })
      batches = await consumer.poll({ timeoutMs: KEEP_ALIVE_MS, signal })
    }
  } catch (error) {
    const { errorCode = 500, message = 'Internal Server Error' } = mapRestError(error) ?? {}
    response.end(
      signal.aborted ? '' : `event: error\ndata: ${JSON.stringify({ error_code: errorCode, message })}\n\n`,
    )
  }
}

export function addReadingRoutes(route: AddRoute, registry: RegistryClient | null): void {
  let readerCount = 0
  const withReader =
    (read: (call: Call, consumer: Consumer, format: RecordFormat) => Promise<unknown>) =>
    async (call: Call): Promise<unknown> => {
      const format = formatOf(call, registry)
      if (readerCount >= restLimits.readersMax)
        throw restError('tooMany', `${restLimits.readersMax} reads and tails are in progress.`)
      readerCount++
      const consumer = call.caller.client.consumer(READER_OPTIONS)
      try {
        return await read(call, consumer, format)
      } finally {
        readerCount--
        consumer.close().catch(() => {})
      }
    }
  route(
    'GET /topics/:topic/partitions/:partition/records',
    'Read records without a consumer instance',
    withReader(readPage),
  )
  route('GET /topics/:topic/events', 'Follow a topic as server-sent events', withReader(tail))
}
