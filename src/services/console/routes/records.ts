/** Single records, and the commands that write records: produce, import, and sending dead letters back. */
import type { ConsumerRecord } from '../../../client/consumer/consumer-record.ts'
import type { ProducerRecord, RecordMetadata } from '../../../client/producer/records.ts'
import { parseRecord } from '../../../formats/record-json.ts'
import { HttpError } from '../../common/http/errors.ts'
import { checkNesting } from '../../common/http/json-body.ts'
import type { RecordPosition } from '../api/records.ts'
import { consoleLimits } from '../limits.ts'
import { originalOf, sourceTopicOf } from '../records/dead-letters.ts'
import { Payloads } from '../records/payloads.ts'
import { RangeReader } from '../records/range-reader.ts'
import type { Input } from './input.ts'
import type { Call, Router } from './router.ts'
import type { ScanServices } from './scans.ts'
import { subjectOf } from './schemas.ts'

const HEADERS_MAX = 1_000
const IMPORT_LINES_MAX = 10_000
const TIMEOUT_MS = 15_000
const RAW = { toBytes: (text: Buffer) => text, toText: (bytes: Buffer) => bytes }

const positionOf = (input: Input): RecordPosition => ({
  partition: input.integer('partition', 0, 2 ** 31 - 1),
  offset: input.integer('offset'),
})

/** In offset order within each partition. Rejects if one no longer exists. */
async function readRecords(
  { session }: Call,
  topic: string,
  positions: readonly RecordPosition[],
): Promise<ConsumerRecord[]> {
  const wanted = Map.groupBy(
    positions.toSorted((a, b) => a.offset - b.offset),
    ({ partition }) => partition,
  )
  const partitions = [...wanted.keys()].map((partition) => ({ topic, partition }))
  const ends = await session.client.admin.listOffsets(partitions, 'latest')
  const ranges = ends.map(({ partition, offset: end }) => {
    const offsets = wanted.get(partition)?.map(({ offset }) => offset) ?? []
    return { partition, start: Math.min(...offsets), end: Math.min(end, Math.max(...offsets) + 1) }
  })
  const missing = new Set(positions.map(({ partition, offset }) => `${partition} ${offset}`))
  const found: ConsumerRecord[] = []
  let sizeBytes = 0
  const reader = new RangeReader(session.client, topic, true)
  try {
    for await (const records of reader.read(ranges, AbortSignal.timeout(TIMEOUT_MS)))
      for (const record of records.filter(({ partition, offset }) =>
        missing.delete(`${partition} ${offset}`),
      )) {
        sizeBytes += (record.key?.length ?? 0) + (record.value?.length ?? 0)
        if (sizeBytes > consoleLimits.heldRecordBytesMax)
          throw new HttpError(
            413,
            `The records have more than ${consoleLimits.heldRecordBytesMax} bytes. Select fewer, or use the CLI.`,
          )
        found.push(detached(record))
      }
  } finally {
    await reader.close()
  }
  const [partition, offset] = [...missing][0]?.split(' ') ?? []
  if (offset !== undefined)
    throw new HttpError(404, `${topic}-${partition} has no record at offset ${offset}.`)
  return found
}

/** The consumer's Buffers are views of a whole fetch response. */
function detached(record: ConsumerRecord): ConsumerRecord {
  const copy = (bytes: Buffer | null): Buffer | null => bytes && Buffer.from(bytes)
  const headers = record.headers.map(({ key, value }) => ({ key, value: copy(value) }))
  return { ...record, key: copy(record.key), value: copy(record.value), headers }
}

/** It also keeps a producer from creating the topic. */
async function partitionCountOf({ admin }: Call, topic: string): Promise<number> {
  return (await admin.describeTopics([topic]))[0]?.partitions.length ?? 0
}

async function send(
  { session }: Call,
  topic: string,
  records: readonly ProducerRecord[],
): Promise<RecordMetadata[]> {
  const producer = session.client.producer({ deliveryTimeoutMs: TIMEOUT_MS })
  try {
    return await producer.send(topic, records)
  } finally {
    await producer.close().catch(() => {})
  }
}

async function bytesOf(
  payloads: Payloads,
  owner: Input,
  field: string,
  label: string,
): Promise<Buffer | null> {
  if (!owner.has(field)) return null
  const input = owner.object(field)
  const encoding = input.choice('encoding', ['text', 'json', 'binary', 'schema'])
  return await payloads.encode(label, {
    encoding,
    text: input.text('text'),
    schemaId: input.has('schemaId') ? input.integer('schemaId') : undefined,
    subject: encoding === 'schema' && !input.has('schemaId') ? subjectOf(input) : undefined,
    message: input.has('message') ? input.name('message') : undefined,
  })
}

async function produce(call: Call, payloads: Payloads): Promise<RecordPosition> {
  const { input } = call
  const topic = input.name('topic')
  const partitionCount = await partitionCountOf(call, topic)
  const headers = input.objects('headers', HEADERS_MAX).map(async (header) => ({
    key: header.text('key'),
    value: await bytesOf(payloads, header, 'value', 'a header'),
  }))
  const record = {
    headers: await Promise.all(headers),
    key: await bytesOf(payloads, input, 'key', 'the key'),
    value: await bytesOf(payloads, input, 'value', 'the value'),
    partition: input.has('partition') ? input.integer('partition', 0, partitionCount - 1) : undefined,
  }
  const [{ partition, offset }] = (await send(call, topic, [record])) as [RecordMetadata]
  return { partition, offset }
}

/** Checks every line before it sends one. */
async function importLines(call: Call): Promise<{ count: number }> {
  const { input } = call
  const [topic, firstLine, keepPartition] = [
    input.name('topic'),
    input.integer('firstLine'),
    input.flag('keepPartition'),
  ]
  const partitionCount = await partitionCountOf(call, topic)
  const records: ProducerRecord[] = []
  for (const [index, line] of input.list('lines', IMPORT_LINES_MAX).map(String).entries()) {
    if (line.trim() === '') continue
    try {
      checkNesting(line)
      const { partition, ...record } = await parseRecord(Buffer.from(line), { key: RAW, value: RAW }, topic)
      if (keepPartition && (partition ?? 0) >= partitionCount)
        throw new Error(`${topic} has no partition ${partition}`)
      records.push(keepPartition ? { ...record, partition } : record)
    } catch (error) {
      throw new HttpError(400, `Line ${firstLine + index}: ${(error as Error).message}`)
    }
  }
  return { count: records.length === 0 ? 0 : (await send(call, topic, records)).length }
}

async function sendBack(call: Call, { slots }: ScanServices): Promise<{ count: number }> {
  const { input, session } = call
  const [topic, sourceTopic] = [input.name('topic'), input.name('sourceTopic')]
  const positions = input.objects('records', consoleLimits.pageRecordsMax).map(positionOf)
  const partitionCount = await partitionCountOf(call, sourceTopic)
  const slot = slots.take(session, false)
  const records = await readRecords(call, topic, positions).finally(() => slot.close())
  // Any producer can write these headers, so they must name the topic that the user has confirmed.
  const stray = records.find((record) => sourceTopicOf(record) !== sourceTopic)
  if (stray !== undefined)
    throw new HttpError(
      400,
      `The record at offset ${stray.offset} of ${topic}-${stray.partition} is no dead letter of ${sourceTopic}.`,
    )
  const originals = records.map((record) => originalOf(record, partitionCount))
  return { count: originals.length === 0 ? 0 : (await send(call, sourceTopic, originals)).length }
}

export function addRecordRoutes(router: Router, services: ScanServices): void {
  const { registry, slots } = services
  router.query('record', 'Get a whole record', async (call) => {
    const [topic, position] = [call.input.name('topic'), positionOf(call.input)]
    const slot = slots.take(call.session, false)
    const [record] = await readRecords(call, topic, [position]).finally(() => slot.close())
    return new Payloads(registry).view(record as ConsumerRecord)
  })
  router.command('records/produce', 'Produce a record', (call) => produce(call, new Payloads(registry)))
  router.command('records/import', 'Produce records from JSON lines', importLines)
  router.command('records/send-back', 'Send dead letters back to their source', (call) =>
    sendBack(call, services),
  )
}
