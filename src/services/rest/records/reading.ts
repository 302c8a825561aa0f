/** Reads without a consumer instance: a page of one partition, and a live tail by server-sent events. Neither uses a group. */

import { once } from 'node:events'
import type { OutgoingHttpHeaders } from 'node:http'
import type { Consumer, ConsumerRecord, PartitionOffset, TopicPartition } from '../../../client/index.ts'
import { closeQuietly } from '../../../common/resources.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { RegistryClient } from '../../../serde/registry/client.ts'
import { RegistryError } from '../../../serde/registry/errors.ts'
import { RESPONDED, type Routes, Verbatim } from '../../common/http/api/routes.ts'
import * as s from '../../common/http/api/schema.ts'
import { Shares } from '../../common/security/shares.ts'
import { mapRestError, restError } from '../errors.ts'
import { restLimits } from '../limits.ts'
import { type Call, fetchPartition, fetchTopic, ofPartition, partitionIn } from '../router.ts'
import {
  consumedRecord,
  FORMATS,
  formatOfMediaType,
  type RecordFormat,
  recordFormatOf,
  recordText,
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

const start = {
  format: s.optional(s.choice(FORMATS)),
  key_format: s.optional(s.choice(FORMATS)),
  offset: s.described(
    'A negative number counts from the end.',
    s.optional(s.union(s.choice(['earliest', 'latest']), s.integer)),
  ),
  timestamp: s.described('In milliseconds. It replaces offset.', s.optional(s.natural)),
}
const pageQuery = {
  ...start,
  count: s.withDefault(s.between(1, restLimits.recordsPerResponseMax), PAGE_LENGTH_DEFAULT),
}
const tailQuery = { ...start, partition: s.optional(s.natural) }

type ReadCall<Query = typeof start, Params = unknown> = Call & {
  readonly params: { readonly topic: string } & Params
  readonly query: s.InferFields<Query>
}

interface Reader {
  readonly consumer: Consumer
  readonly format: RecordFormat
  readonly clock: Clock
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

async function fetchRanges(
  { admin, query }: ReadCall,
  partitions: readonly TopicPartition[],
  preset: 'earliest' | 'latest',
): Promise<(PartitionOffset & { end: number })[]> {
  const isolation = 'read_committed'
  const { timestamp: timestampMs, offset: wanted = preset } = query
  const offset =
    typeof wanted === 'number' ? wanted : { earliest: 0, latest: Number.POSITIVE_INFINITY }[wanted]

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

async function readPage(
  call: ReadCall<typeof pageQuery, { readonly partition: number }>,
  { consumer, format, clock }: Reader,
): Promise<Verbatim> {
  const { topic, partition } = await fetchPartition(call)
  const [range] = await fetchRanges(call, [{ topic, partition }], 'earliest')
  const { offset, end } = range as PartitionOffset & { end: number }
  const signal = call.signal()
  const deadlineMs = clock.monotonicMs() + PAGE_TIMEOUT_MS

  const texts: string[] = []
  let length = 0
  consumer.assign([{ topic, partition, offset }])
  const isFull = (): boolean => texts.length >= call.query.count || length >= restLimits.responseBytesMax
  while (!isFull() && (consumer.position({ topic, partition }) ?? offset) < end) {
    if (clock.monotonicMs() > deadlineMs)
      throw restError('kafkaUnavailable', `Reading ${topic}-${partition} timed out.`)
    for (const record of (await consumer.poll({ timeoutMs: POLL_MS, signal }))[0]?.records ?? []) {
      if (isFull()) break
      texts.push(await lenientText(format, record))
      length += texts.at(-1)?.length ?? 0
    }
  }
  return new Verbatim(`[${texts.join()}]`)
}

/** An event's id holds the next offset of every partition, so that a browser resumes where it left off. */
function resumedOffsets(lastEventId: unknown): Map<number, number> {
  const pairs = typeof lastEventId === 'string' ? [...lastEventId.matchAll(/(\d{1,9}):(\d{1,15})/g)] : []
  return new Map(pairs.map(([, partition, offset]) => [Number(partition), Number(offset)]))
}

async function tail(
  call: ReadCall<typeof tailQuery>,
  { consumer, format }: Reader,
): Promise<typeof RESPONDED> {
  const { request, reply, query } = call
  const topic = await fetchTopic(call)
  const only = query.partition
  const partitions = (only === undefined ? topic.partitions : [partitionIn(topic, only)]).map(
    ({ partition }) => ({ topic: topic.name, partition }),
  )
  const resumed = resumedOffsets(request.headers['last-event-id'])
  const starts = (await fetchRanges(call, partitions, 'latest')).map(({ end: _, ...start }) => ({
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
    return RESPONDED
  }
}

export function addReadingRoutes(routes: Routes<Call>, registry: RegistryClient | null, clock: Clock): void {
  const readers = new Shares(restLimits.readersMax)
  const withReader = async <Result>(
    { query, request, caller }: ReadCall,
    read: (reader: Reader) => Promise<Result>,
  ): Promise<Result> => {
    const value = query.format ?? formatOfMediaType(request.headers.accept) ?? 'binary'
    const format = recordFormatOf(query.key_format, value, registry, 'unprocessable')
    const release = readers.take(caller.identity)
    if (release === null)
      throw restError(
        'tooMany',
        `Too many reads and tails are in progress. All users share ${restLimits.readersMax}.`,
      )

    const consumer = caller.client.consumer(READER_OPTIONS)
    try {
      return await read({ consumer, format, clock })
    } finally {
      release()
      void closeQuietly(consumer)
    }
  }

  routes.add(
    'GET /topics/:topic/partitions/:partition/records',
    {
      id: 'readRecords',
      summary: 'Read records without a consumer instance',
      ...ofPartition,
      query: pageQuery,
      response: s.array(consumedRecord),
    },
    (call) => withReader(call, (reader) => readPage(call, reader)),
  )
  routes.add(
    'GET /topics/:topic/events',
    {
      id: 'tailTopic',
      summary: 'Follow a topic as server-sent events',
      query: tailQuery,
      produces: ['text/event-stream'],
      response: consumedRecord,
    },
    (call) => withReader(call, (reader) => tail(call, reader)),
  )
}
