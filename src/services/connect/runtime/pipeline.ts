/** Passes single records through the converters and transforms. It makes a promise only if a converter does. */

import type { ConsumerRecord, ProducerRecord } from '../../../client/index.ts'
import type { PluginWorld } from '../api/connector.ts'
import { isTruncate, TruncateError } from '../api/debezium.ts'
import type {
  Awaitable,
  ConnectRecord,
  Converter,
  Header,
  Log,
  SchemaAndValue,
  SinkRecord,
  Transform,
  TransformContext,
} from '../api/index.ts'
import type { RecordCodec } from '../api/verification.ts'
import type { ConnectorConfig, Stage } from '../config/connector-config.ts'
import type { ConverterRole } from '../config/worker-config.ts'

export interface EncodedRecord extends ProducerRecord {
  readonly topic: string
}

/** As in the header `__connect.errors.stage`. */
export interface Step {
  readonly stage: string
  readonly className: string
  /** Whom an error blames that does not say. Converters and transforms are functions of one record, so theirs blame the record. */
  readonly unclaimed: 'record' | 'setup'
}

const NO_HEADERS: readonly Header[] = []

function selectorOf({ predicate, negate }: Stage): ((record: ConnectRecord) => boolean) | undefined {
  const test = predicate?.plugin.create(predicate.config)
  return test && ((record) => test(record) !== negate)
}

export class Pipeline implements RecordCodec {
  /** The step that is running, or that has just failed. */
  step: Step
  readonly converters: Readonly<Record<ConverterRole, Converter>>
  readonly #steps: Readonly<Record<ConverterRole, Step>>
  readonly #transforms: readonly {
    readonly step: Step
    readonly selects: ((record: ConnectRecord) => boolean) | undefined
    readonly apply: Transform
  }[]
  readonly #isRaw: boolean
  /** Added to the transforms' time during `transformLater`. */
  #aheadMs = 0

  private constructor(
    config: ConnectorConfig,
    converters: Record<ConverterRole, Converter>,
    { clock, log }: TransformContext,
  ) {
    const context: TransformContext = {
      log,
      clock: {
        wallMs: () => clock.wallMs() + this.#aheadMs,
        monotonicMs: () => clock.monotonicMs(),
        schedule: (delayMs, callback) => clock.schedule(delayMs, callback),
        endOfTurn: (callback) => clock.endOfTurn(callback),
      },
    }
    const stepOf = (role: ConverterRole): Step => ({
      stage: `${role.toUpperCase()}_CONVERTER`,
      className: config.converters[role].plugin.name,
      unclaimed: 'record',
    })
    this.converters = converters
    this.#steps = { key: stepOf('key'), value: stepOf('value'), header: stepOf('header') }
    this.#transforms = config.stages.map((stage) => ({
      step: { stage: 'TRANSFORMATION', className: stage.plugin.name, unclaimed: 'record' },
      apply: stage.plugin.create(stage.config, context),
      selects: selectorOf(stage),
    }))
    this.#isRaw = config.plugin.usesRawBytes === true && config.stages.length === 0
    this.step = this.#steps.key
  }

  static async open(connector: ConnectorConfig, { clock, http }: PluginWorld, log: Log): Promise<Pipeline> {
    const create = (role: ConverterRole): Awaitable<Converter> => {
      const { plugin, config, properties } = connector.converters[role]
      return plugin.create(config, { isKey: role === 'key', properties, clock, http })
    }
    return new Pipeline(
      connector,
      {
        key: await create('key'),
        value: await create('value'),
        header: await create('header'),
      },
      { clock, log },
    )
  }

  readonly encode = (given: ConnectRecord): Awaitable<EncodedRecord | null> => {
    if (this.#isRaw) return given as EncodedRecord
    const record = this.transform(given)
    if (record === null) return null
    const key = this.#use('key').serialize(record.topic, record.keySchema ?? null, record.key ?? null)
    return key instanceof Promise
      ? key.then((bytes) => this.#encodeValue(record, bytes))
      : this.#encodeValue(record, key)
  }

  decode(original: ConsumerRecord, topicId: string | undefined): Awaitable<SinkRecord | null> {
    const key = this.#use('key').deserialize(original.topic, original.key)
    return key instanceof Promise
      ? key.then((data) => this.#decodeValue(original, topicId, data))
      : this.#decodeValue(original, topicId, key)
  }

  close(): void {
    for (const converter of Object.values(this.converters)) converter.close?.()
  }

  #use(role: ConverterRole): Converter {
    this.step = this.#steps[role]
    return this.converters[role]
  }

  transform(given: ConnectRecord): ConnectRecord | null {
    let record = given
    for (const { step, selects, apply } of this.#transforms) {
      this.step = step
      if (selects?.(record) === false) continue
      const result = apply(record)
      if (result === null) return null
      if (result.value === null && isTruncate(record))
        throw new TruncateError('this transform would turn into an empty record', 'Filter the event out')
      record = result
      if ((given as SinkRecord).hasKeySuffix && step.className.endsWith('.ValueToKey'))
        record = { ...record, hasKeySuffix: false } as SinkRecord
    }
    return record
  }

  transformLater(record: ConnectRecord, delayMs: number): ConnectRecord | null {
    this.#aheadMs = delayMs
    try {
      return this.transform(record)
    } finally {
      this.#aheadMs = 0
    }
  }

  reaches(given: ConnectRecord, className: RegExp): boolean {
    let record: ConnectRecord | null = given
    for (const { step, selects, apply } of this.#transforms) {
      if (record === null || selects?.(record) === false) continue
      if (className.test(step.className)) return true
      record = apply(record)
    }
    return false
  }

  #encodeValue(record: ConnectRecord, key: Buffer | string | null): Awaitable<EncodedRecord> {
    const { topic, partition, timestampMs, headers = NO_HEADERS } = record
    const value = this.#use('value').serialize(topic, record.valueSchema ?? null, record.value)
    const finish = (bytes: Buffer | string | null): Awaitable<EncodedRecord> =>
      headers.length === 0
        ? { topic, partition, timestampMs, key, value: bytes }
        : this.#encodeHeaders({ topic, partition, timestampMs, key, value: bytes, headers: [] }, headers)
    return value instanceof Promise ? value.then(finish) : finish(value)
  }

  /** Adds the headers that `encoded` does not have yet. */
  #encodeHeaders(
    encoded: EncodedRecord & { headers: { key: string; value: Buffer | string | null }[] },
    headers: readonly Header[],
  ): Awaitable<EncodedRecord> {
    for (const { key, schema = null, value } of headers.slice(encoded.headers.length)) {
      const bytes = this.#use('header').serialize(encoded.topic, schema, value)
      if (bytes instanceof Promise)
        return bytes.then((awaited) => {
          encoded.headers.push({ key, value: awaited })
          return this.#encodeHeaders(encoded, headers)
        })
      encoded.headers.push({ key, value: bytes })
    }
    return encoded
  }

  #decodeValue(
    original: ConsumerRecord,
    topicId: string | undefined,
    key: SchemaAndValue,
  ): Awaitable<SinkRecord | null> {
    const value = this.#use('value').deserialize(original.topic, original.value)
    if (!(value instanceof Promise) && original.headers.length === 0)
      return this.#assemble(original, topicId, key, value, NO_HEADERS)
    return (async () => {
      const decoded = await value
      const headers: Header[] = []
      for (const header of original.headers)
        headers.push({
          key: header.key,
          ...(await this.#use('header').deserialize(original.topic, header.value)),
        })
      return this.#assemble(original, topicId, key, decoded, headers)
    })()
  }

  #assemble(
    original: ConsumerRecord,
    topicId: string | undefined,
    key: SchemaAndValue,
    value: SchemaAndValue,
    headers: readonly Header[],
  ): SinkRecord | null {
    const { topic, partition, offset, timestampMs } = original
    const record: SinkRecord = {
      topic,
      partition,
      offset,
      topicId,
      timestampMs: timestampMs < 0 ? undefined : timestampMs,
      key: key.value,
      keySchema: key.schema,
      ...(key.hasSuffix && { hasKeySuffix: true }),
      value: value.value,
      valueSchema: value.schema,
      headers,
      original,
    }
    const result = this.transform(record)
    // A transform cannot change which offset is committed.
    return result === record || result === null
      ? (result as SinkRecord | null)
      : ({ ...record, ...result, partition, offset, topicId, original } as SinkRecord)
  }
}
