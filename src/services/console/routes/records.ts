/** Reads and produces single records. */

import type { Contents } from '../../../admin-tools/dead-letters/triage.ts'
import { RangeReader, selectPartitions } from '../../../admin-tools/records/range-reader.ts'
import type { ConsumerRecord } from '../../../client/index.ts'
import { closeQuietly } from '../../../common/resources.ts'
import { timeoutSignal } from '../../../runtime/scheduling/waiting.ts'
import * as s from '../../common/http/api/schema.ts'
import { HttpError } from '../../common/http/errors.ts'
import type { Rights } from '../../common/security/rights.ts'
import type { SubjectGuard } from '../../common/security/subject-guard.ts'
import type { InputOf } from '../api/endpoints.ts'
import { subject } from '../api/fields.ts'
import type { ContentsInput, PayloadInput, ProducedRecord, RecordInput } from '../api/records.ts'
import { PayloadEncoder, usesSchema } from '../records/payload-encoder.ts'
import { Payloads } from '../records/payloads.ts'
import type { AddEndpoint, Call } from './router.ts'
import type { ScanServices } from './scans.ts'

const TIMEOUT_MS = 15_000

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

export async function encodeContents(
  { input, session }: Call<ContentsInput>,
  encoder: PayloadEncoder,
  guard: SubjectGuard | null,
): Promise<Contents> {
  const encode = async (payload: PayloadInput | null, label: string): Promise<Buffer | null> => {
    if (payload && usesSchema(payload)) await authorizeSchema(payload, session.rights, guard)
    return payload && (await encoder.encode(label, payload))
  }

  const headers = input.headers.map(async ({ key, value }) => ({
    key,
    value: await encode(value, 'a header'),
  }))
  return {
    headers: await Promise.all(headers),
    key: await encode(input.key, 'the key'),
    value: await encode(input.value, 'the value'),
  }
}

async function produce(
  call: Call<RecordInput>,
  encoder: PayloadEncoder,
  guard: SubjectGuard | null,
): Promise<ProducedRecord> {
  const { input, session } = call
  // It also keeps the producer from creating the topic.
  const { partitions } = await selectPartitions(call.admin, input.topic)
  const record = {
    ...(await encodeContents(call, encoder, guard)),
    partition: s.optional(s.between(0, partitions.length - 1)).read(input.partition, 'partition'),
  }

  const producer = session.client.producer({ deliveryTimeoutMs: TIMEOUT_MS })
  const { partition, offset } = await producer.send(input.topic, record).finally(() => closeQuietly(producer))
  return { partition, offset, ...(encoder.warnings.size > 0 && { warnings: [...encoder.warnings] }) }
}

export function addRecordRoutes(add: AddEndpoint, services: ScanServices, guard: SubjectGuard | null): void {
  const { registry, slots } = services
  add('record', async (call) => {
    const slot = slots.take(call.session, false)
    const record = await readRecord(call).finally(() => slot.close())
    return new Payloads(services, call.session.clock, call.input).view(record)
  })
  add('records/produce', (call) => produce(call, new PayloadEncoder(registry), guard))
}
