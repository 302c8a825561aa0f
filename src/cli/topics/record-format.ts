/** Finds out from a topic's records how they are serialized. */
import { Admin, type Cluster, Consumer } from '../../client/internal.ts'
import { schemaOfFrame } from '../../serde/decode-record.ts'
import { isFramed, readFrame } from '../../serde/framing.ts'
import { type RegistryClient, RegistryError } from '../../serde/index.ts'
import type { EventColumns } from './table-queries.ts'

export const RECORD_FORMATS = ['json', 'json-envelope', 'avro', 'protobuf', 'json-schema'] as const
export type RecordFormat = (typeof RECORD_FORMATS)[number]

export interface FoundFormat {
  readonly format: RecordFormat
  readonly value: unknown
}

const BY_SCHEMA_TYPE = { AVRO: 'avro', PROTOBUF: 'protobuf', JSON: 'json-schema' } as const
const CONNECT_TYPE = /^(struct|array|map|string|bytes|boolean|float|double|int(8|16|32|64))$/
const SAMPLE_COUNT = 200
const POLL_MS = 200

/** The first keys and values of the topic. If it has none, this calls `onEmpty`, and waits until `deadlineMs` if that returns true. */
export async function sampleRecords(
  cluster: Cluster,
  topic: string,
  deadlineMs: number,
  onEmpty: () => Promise<boolean>,
): Promise<{ keys: Buffer[]; values: Buffer[] }> {
  const ends = await new Admin(cluster).listOffsets([topic], 'latest', { isolation: 'read_committed' })
  const consumer = new Consumer(cluster, {
    offsetReset: 'earliest',
    isolation: 'read_committed',
    fetchMaxWaitMs: POLL_MS,
  })
  const keys: Buffer[] = []
  const values: Buffer[] = []
  const readWhile = async (isUnfinished: () => boolean): Promise<void> => {
    while (isUnfinished() && cluster.world.clock.monotonicMs() < deadlineMs)
      for (const { records } of await consumer.poll({ timeoutMs: POLL_MS }))
        for (const { key, value } of records) {
          if (!value?.length || values.length === SAMPLE_COUNT) continue
          values.push(Buffer.from(value))
          if (key) keys.push(Buffer.from(key))
        }
  }

  try {
    consumer.assign(ends.map(({ partition }) => ({ topic, partition })))
    await readWhile(
      () => values.length < SAMPLE_COUNT && ends.some((end) => (consumer.position(end) ?? 0) < end.offset),
    )
    if (values.length === 0 && (await onEmpty())) await readWhile(() => values.length === 0)
    return { keys, values }
  } finally {
    await consumer.close()
  }
}

/** Protobuf omits the row that an event lacks. */
export function isChangeEvent({ value }: FoundFormat): boolean {
  const has = (name: string): boolean => Object.hasOwn(Object(value), name)
  return has('op') && has('source') && (has('before') || has('after'))
}

/** A column counts as large unless the events show it to be a number or a boolean. */
export function columnsOf(events: readonly FoundFormat[]): EventColumns {
  const cells = events.flatMap(({ value }) => Object.entries(Object(Object(value).after)))
  const small = new Set(
    cells.flatMap(([name, cell]) => (/number|bigint|boolean/.test(typeof cell) ? name : [])),
  )
  const all = [...new Set(cells.map(([name]) => name))]
  return { all, large: all.filter((name) => !small.has(name)) }
}

/** Null if the value is in none of the formats. */
export async function formatOf(
  value: Buffer,
  subject: string,
  registry: RegistryClient,
): Promise<FoundFormat | null> {
  if (isFramed(value)) {
    const { id, payload } = readFrame(value)
    try {
      const schema = await schemaOfFrame(registry, id, subject)
      return {
        format: BY_SCHEMA_TYPE[schema.schemaType],
        value: schema.codec(schema.messageOf?.(payload)).decode(payload),
      }
    } catch (error) {
      // Without the registry, nothing is known. Any other error is the record's.
      if (error instanceof RegistryError && error.blame !== 'record') throw error
      return null
    }
  }

  let json: { readonly schema?: { readonly type?: unknown } | null; readonly payload?: unknown } | null
  try {
    json = JSON.parse(value.toString())
  } catch {
    return null
  }
  const isEnvelope =
    Object.keys(json ?? {})
      .sort()
      .join() === 'payload,schema' &&
    (json?.schema === null || CONNECT_TYPE.test(String(json?.schema?.type)))
  return {
    format: isEnvelope ? 'json-envelope' : 'json',
    value: isEnvelope ? json?.payload : json,
  }
}

/** Null if there is no registry, or it has no schema for the topic's values. */
export async function fetchRegisteredFormat(
  registry: RegistryClient,
  topic: string,
): Promise<RecordFormat | null> {
  try {
    return BY_SCHEMA_TYPE[(await registry.getVersion(`${topic}-value`, 'latest')).schemaType]
  } catch (error) {
    if (error instanceof RegistryError) return null
    throw error
  }
}
