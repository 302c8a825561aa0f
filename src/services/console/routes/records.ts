/** Single records, and the commands that write records: produce, import, and sending dead letters back. */

import type { ConsumerRecord, ProducerRecord, RecordMetadata } from '../../../client/index.ts'
import { messageOf } from '../../../common/errors.ts'
import { closeQuietly } from '../../../common/resources.ts'
import { parseRecord } from '../../../formats/record-json.ts'
import { timeoutSignal } from '../../../runtime/scheduling/waiting.ts'
import * as s from '../../common/http/api/schema.ts'
import { HttpError } from '../../common/http/errors.ts'
import { checkNesting } from '../../common/http/json-body.ts'
import type { Rights } from '../../common/security/rights.ts'
import type { SubjectGuard } from '../../common/security/subject-guard.ts'
import { INVALID_LINE } from '../api/constants.ts'
import type { InputOf } from '../api/endpoints.ts'
import { subject } from '../api/fields.ts'
import type { PayloadInput, ProducedRecord, RecordInput, RecordPosition } from '../api/records.ts'
import { consoleLimits } from '../limits.ts'
import { originalOf, sourceTopicOf } from '../records/dead-letters.ts'
import { PayloadEncoder, usesSchema } from '../records/payload-encoder.ts'
import { Payloads } from '../records/payloads.ts'
import { RangeReader } from '../records/range-reader.ts'
import type { AddEndpoint, Call } from './router.ts'
import type { ScanServices } from './scans.ts'

const TIMEOUT_MS = 15_000
const RAW = { toBytes: (text: Buffer) => text, toText: (bytes: Buffer) => bytes }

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
    for await (const records of reader.read(ranges, timeoutSignal(session.clock, TIMEOUT_MS)))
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
async function fetchPartitionCount({ admin }: Call, topic: string): Promise<number> {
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
    await closeQuietly(producer)
  }
}

/** The errors of encoding name the schema's fields. */
async function authorizeSchema(
  input: PayloadInput,
  rights: Rights,
  guard: SubjectGuard | null,
): Promise<void> {
  if (input.schemaId !== undefined) return await guard?.requireOnId(rights, input.schemaId)
  subject.read(input.subject, 'subject')
  await guard?.requireOnSubject(rights, 'read', input.subject as string)
}

async function produce(
  call: Call<RecordInput>,
  encoder: PayloadEncoder,
  guard: SubjectGuard | null,
): Promise<ProducedRecord> {
  const { input, session } = call
  const encode = async (payload: PayloadInput | null, label: string): Promise<Buffer | null> => {
    if (payload && usesSchema(payload)) await authorizeSchema(payload, session.rights, guard)
    return payload && (await encoder.encode(label, payload))
  }

  const partitionCount = await fetchPartitionCount(call, input.topic)
  const headers = input.headers.map(async ({ key, value }) => ({
    key,
    value: await encode(value, 'a header'),
  }))
  const record = {
    headers: await Promise.all(headers),
    key: await encode(input.key, 'the key'),
    value: await encode(input.value, 'the value'),
    partition: s.optional(s.between(0, partitionCount - 1)).read(input.partition, 'partition'),
  }

  const [{ partition, offset }] = (await send(call, input.topic, [record])) as [RecordMetadata]
  return { partition, offset, ...(encoder.warnings.size > 0 && { warnings: [...encoder.warnings] }) }
}

/** Checks every line before it sends one. */
async function importLines(call: Call<InputOf<'records/import'>>): Promise<{ count: number }> {
  const { topic, lines, firstLine, keepPartition } = call.input
  const partitionCount = await fetchPartitionCount(call, topic)
  const records: ProducerRecord[] = []
  for (const [index, line] of lines.entries()) {
    if (line.trim() === '') continue
    try {
      checkNesting(line)
      const { partition, ...record } = await parseRecord(Buffer.from(line), { key: RAW, value: RAW }, topic)
      if (keepPartition && (partition ?? 0) >= partitionCount)
        throw new Error(`${topic} has no partition ${partition}`)
      records.push(keepPartition ? { ...record, partition } : record)
    } catch (error) {
      throw new HttpError(INVALID_LINE, `Line ${firstLine + index}: ${messageOf(error)}`)
    }
  }
  return { count: records.length === 0 ? 0 : (await send(call, topic, records)).length }
}

async function sendBack(
  call: Call<InputOf<'records/send-back'>>,
  { slots, masks }: ScanServices,
): Promise<{ count: number }> {
  const { input, session } = call
  const { topic, sourceTopic, records: positions } = input
  if (masks.some(({ covers }) => covers(topic) && !covers(sourceTopic)))
    throw new HttpError(403, `${topic} has masked fields, which ${sourceTopic} would show.`)

  const partitionCount = await fetchPartitionCount(call, sourceTopic)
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

export function addRecordRoutes(add: AddEndpoint, services: ScanServices, guard: SubjectGuard | null): void {
  const { registry, slots } = services
  add('record', async (call) => {
    const { topic, partition, offset } = call.input
    const slot = slots.take(call.session, false)
    const [record] = await readRecords(call, topic, [{ partition, offset }]).finally(() => slot.close())
    return new Payloads(services, call.session.clock, call.input).view(record as ConsumerRecord)
  })
  add('records/produce', (call) => produce(call, new PayloadEncoder(registry), guard))
  add('records/import', importLines)
  add('records/send-back', (call) => sendBack(call, services))
}
