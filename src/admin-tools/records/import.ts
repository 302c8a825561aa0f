/** Checks and writes the lines of an import, and sorts the records of a failed send, as `sluice produce` does too. */

import { type Client, ClientError, DeliveryError } from '../../client/index.ts'
import { messageOf } from '../../common/errors.ts'
import { closeQuietly } from '../../common/resources.ts'
import { type InputRecord, parseRecord } from '../../formats/record-json.ts'
import { Refusal } from '../refusal.ts'
import { selectPartitions } from './range-reader.ts'

export interface Line {
  readonly number: number
  readonly text: string
}

export interface ImportTarget {
  readonly topic: string
  /** The import must not continue in a later topic of the same name. */
  readonly topicId?: string | undefined
  readonly keepPartition: boolean
}

export interface SendFailure {
  /** The number of the line or record in the input. */
  readonly position: number
  readonly error: unknown
}

/** Every line in neither list was written. */
export interface ImportResult {
  readonly unsent: readonly number[]
  /** The broker did not respond, and may have stored these. */
  readonly unconfirmed: readonly number[]
  readonly error: string | null
}

/** What the topic's configs demand of a record. */
interface Rules {
  readonly batchBytesMax: number
  readonly needsKey: boolean
  readonly earliestMs: number
  readonly latestMs: number
}

const RAW = { toBytes: (text: Buffer) => text, toText: (bytes: Buffer) => bytes }
const DELIVERY_TIMEOUT_MS = 15_000
const BATCH_HEADER_BYTES = 61
/** The attributes, and the deltas of the timestamp and the offset, of a batch's first record. */
const RECORD_HEAD_BYTES = 3
const NO_TIMESTAMP = -1

export function mayBeStored(error: unknown): boolean {
  return error instanceof DeliveryError && error.mayHaveBeenWritten
}

/** The records of a send that were not acknowledged. Partitions fail independently, so the others are stored. */
export function failuresOfSend(sendError: unknown, positions: readonly number[]): SendFailure[] {
  const results = sendError instanceof DeliveryError ? sendError.results : undefined
  return positions.flatMap((position, index) => {
    const result = results?.[index]
    return result === undefined || result instanceof Error ? { position, error: result ?? sendError } : []
  })
}

/** Without DESCRIBE_CONFIGS there are no rules, and only the broker can refuse a record. */
async function fetchRules({ admin }: Client, topic: string, nowMs: number): Promise<Rules> {
  const [described] = await admin
    .describeConfigs([{ type: 'topic', name: topic }])
    .catch((error: unknown) => {
      if (error instanceof ClientError && error.code === 'TOPIC_AUTHORIZATION_FAILED') return []
      throw error
    })
  const text = (name: string): string | undefined => described?.configs[name]?.value ?? undefined
  const limit = (name: string): number => Number(text(name) ?? Number.POSITIVE_INFINITY)
  const isStamped = text('message.timestamp.type') === 'LogAppendTime'
  return {
    batchBytesMax: limit('max.message.bytes'),
    needsKey: text('cleanup.policy')?.includes('compact') ?? false,
    earliestMs: isStamped ? Number.NEGATIVE_INFINITY : nowMs - limit('message.timestamp.before.max.ms'),
    latestMs: isStamped ? Number.POSITIVE_INFINITY : nowMs + limit('message.timestamp.after.max.ms'),
  }
}

/** The size of a batch that has only this record. */
function batchBytesOf({ key, value, headers }: InputRecord): number {
  const varintBytes = (number: number): number => Math.ceil((33 - Math.clz32(number)) / 7)
  const withLength = (length: number): number => varintBytes(length) + length
  const fields = [key, value, ...headers.flatMap((header) => [Buffer.from(header.key), header.value])]
  const bodyBytes = fields.reduce(
    (total, field) => total + withLength(field?.length ?? 0),
    RECORD_HEAD_BYTES + varintBytes(headers.length),
  )
  return BATCH_HEADER_BYTES + withLength(bodyBytes)
}

function checkRecord(record: InputRecord, topic: string, rules: Rules): void {
  const { key, timestampMs = NO_TIMESTAMP } = record
  if (key === null && rules.needsKey)
    throw new Error(`it has no key, which the compacted topic ${topic} needs`)

  const sizeBytes = batchBytesOf(record)
  if (sizeBytes > rules.batchBytesMax)
    throw new Error(
      `it takes ${sizeBytes} bytes, but the max.message.bytes of ${topic} is ${rules.batchBytesMax}`,
    )

  if (timestampMs !== NO_TIMESTAMP && (timestampMs < rules.earliestMs || timestampMs > rules.latestMs)) {
    const config = `message.timestamp.${timestampMs < rules.earliestMs ? 'before' : 'after'}.max.ms`
    throw new Error(`its timestamp ${timestampMs} is further from now than the ${config} of ${topic} allows`)
  }
}

/** Returns the record of each line. Rejects at the first line that the topic is known to refuse. */
export async function checkLines(
  client: Client,
  { topic, topicId, keepPartition }: ImportTarget,
  lines: readonly Line[],
  nowMs: number,
): Promise<InputRecord[]> {
  const current = await selectPartitions(client.admin, topic)
  if (topicId !== undefined && current.topicId !== topicId)
    throw new Refusal(`Topic ${topic} was deleted and created again. Open the import again.`, 'conflict')
  const rules = await fetchRules(client, topic, nowMs)

  const records: InputRecord[] = []
  for (const { number, text } of lines)
    try {
      if (!text.trimStart().startsWith('{'))
        throw new SyntaxError(`it starts with ${JSON.stringify(text.slice(0, 10))}`)
      const { partition, ...record } = await parseRecord(Buffer.from(text), { key: RAW, value: RAW }, topic)
      if (keepPartition && (partition ?? 0) >= current.partitions.length)
        throw new Error(`${topic} has no partition ${partition}`)
      checkRecord(record, topic, rules)
      records.push(keepPartition ? { ...record, partition } : record)
    } catch (error) {
      const expected = error instanceof SyntaxError ? 'expected one JSON object on each line: ' : ''
      throw new Refusal(`Line ${number}: ${expected}${messageOf(error)}`)
    }
  return records
}

/** If it rejects, no line was written. */
export async function importLines(
  client: Client,
  target: ImportTarget,
  lines: readonly Line[],
  nowMs: number,
): Promise<ImportResult> {
  const records = await checkLines(client, target, lines, nowMs)
  const producer = client.producer({ deliveryTimeoutMs: DELIVERY_TIMEOUT_MS, allowAutoTopicCreation: false })
  try {
    await producer.send(target.topic, records)
    return { unsent: [], unconfirmed: [], error: null }
  } catch (sendError) {
    const failures = failuresOfSend(
      sendError,
      lines.map(({ number }) => number),
    )
    const unconfirmed = failures.filter(({ error }) => mayBeStored(error)).map(({ position }) => position)
    const unsent = failures.filter(({ error }) => !mayBeStored(error)).map(({ position }) => position)
    const refused = failures.find(({ error }) => error instanceof DeliveryError && error.isRefused)
    if (refused === undefined && unsent.length === lines.length) throw sendError
    const error = refused ? `Line ${refused.position}: ${messageOf(refused.error)}` : messageOf(sendError)
    return { unsent, unconfirmed, error }
  } finally {
    await closeQuietly(producer)
  }
}
