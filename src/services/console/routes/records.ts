/** Single records, and the commands that write records: produce and import. */

import { RangeReader } from '../../../admin-tools/records/range-reader.ts'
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
import type { PayloadInput, ProducedRecord, RecordInput } from '../api/records.ts'
import { PayloadEncoder, usesSchema } from '../records/payload-encoder.ts'
import { Payloads } from '../records/payloads.ts'
import type { AddEndpoint, Call } from './router.ts'
import type { ScanServices } from './scans.ts'

const TIMEOUT_MS = 15_000
const RAW = { toBytes: (text: Buffer) => text, toText: (bytes: Buffer) => bytes }

async function readRecord({ session, input }: Call<InputOf<'record'>>): Promise<ConsumerRecord> {
  const { topic, partition, offset } = input
  const [end] = await session.client.admin.listOffsets([{ topic, partition }], 'latest')
  const range = { partition, start: offset, end: Math.min(end?.offset ?? 0, offset + 1) }
  const reader = new RangeReader(session.client, topic, true)
  try {
    for await (const [record] of reader.read([range], timeoutSignal(session.clock, TIMEOUT_MS)))
      if (record?.offset === offset) return record
  } finally {
    await reader.close()
  }
  throw new HttpError(404, `${topic}-${partition} has no record at offset ${offset}.`)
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

export function addRecordRoutes(add: AddEndpoint, services: ScanServices, guard: SubjectGuard | null): void {
  const { registry, slots } = services
  add('record', async (call) => {
    const slot = slots.take(call.session, false)
    const record = await readRecord(call).finally(() => slot.close())
    return new Payloads(services, call.session.clock, call.input).view(record)
  })
  add('records/produce', (call) => produce(call, new PayloadEncoder(registry), guard))
  add('records/import', importLines)
}
