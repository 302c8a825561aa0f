/** What Confluent's Avro, Protobuf and JSON Schema converters share: configs, subjects, framing and caches. */

import { rethrowClaimed, withBlame } from '../../../../common/failures.ts'
import { schemaOfFrame } from '../../../../serde/decode-record.ts'
import { isFramed, readFrame, writeFrame } from '../../../../serde/framing.ts'
import type { RegistryClient } from '../../../../serde/registry/client.ts'
import { RegistryError } from '../../../../serde/registry/errors.ts'
import type { ParsedSchema, SchemaType } from '../../../../serde/schema.ts'
import { ServiceConfig } from '../../../common/config.ts'
import { registryClientOf } from '../../../common/registry-client.ts'
import { nodeServiceWorld } from '../../../common/world.ts'
import {
  type ConfigOf,
  type ConverterPlugin,
  type Data,
  DataError,
  defineConfig,
  defineConverter,
  key,
  type Schema,
  type SchemaAndValue,
  schemas,
} from '../../api/index.ts'
import type { FramingConverter } from '../../api/verification.ts'
import { NULL_VALUE } from '../simple.ts'
import { cached, perSchema } from '../values.ts'
import { findEquivalentId } from './equivalent-schema.ts'

export type Decode = (payload: Buffer) => SchemaAndValue

/** For a recursive type: a schema that declares nothing, and the value as it was decoded. */
export const UNMAPPED = { schema: schemas.struct([]), read: (value: Data): Data => value }

/** A type that leads back to an enclosing one is unmapped at once. Otherwise each order of mutually recursive types would get its own fields. */
export function leadsTo<Type>(
  enclosing: readonly Type[],
  type: Type,
  partsOf: (type: Type) => readonly Type[],
): boolean {
  const reached = new Set([type])
  for (const one of reached) for (const part of partsOf(one)) reached.add(part)
  return enclosing.some((one) => reached.has(one))
}

export interface Format {
  readonly schemaType: SchemaType
  /** `toValue` converts to what the format's codec encodes. */
  writer(schema: Schema): { readonly text: string; toValue(data: Data): unknown }
  /** See the config `keep.unmapped.values`. */
  reader(writer: ParsedSchema, keepsUnmapped: boolean): Decode
  /** The bytes that the payload's value takes, for a format whose reader ignores any after them. */
  sizeOf?(writer: ParsedSchema, payload: Buffer): number
}

const STRATEGIES = ['TopicNameStrategy', 'RecordNameStrategy', 'TopicRecordNameStrategy'].map(
  (name) => `io.confluent.kafka.serializers.subject.${name}`,
)
const strategy = key.choice(STRATEGIES, { doc: 'How subjects are named.', default: STRATEGIES[0] as string })

const definition = defineConfig(
  {
    'schema.registry.url': key.string({ doc: "The default is the worker's.", importance: 'HIGH' }),
    'auto.register.schemas': key.boolean({
      doc: 'Registers a schema that its subject lacks.',
      default: true,
    }),
    'use.latest.version': key.boolean({
      doc: "Without registering, encodes with the subject's latest schema.",
      default: false,
    }),
    'normalize.schemas': key.boolean({ doc: 'Normalizes schemas to register or look up.', default: false }),
    'keep.unmapped.values': key.boolean({
      doc: "Reading keeps what Connect's schemas cannot express, for a sink that stores undeclared values.",
      default: false,
    }),
    'key.subject.name.strategy': strategy,
    'value.subject.name.strategy': strategy,
  },
  {
    accepted: [
      /^(schema\.registry\.)?basic\.auth\.(credentials\.source|user\.info)$/,
      /^schemas\.(enable|cache\.(size|config))$/,
      'max.schemas.per.subject',
    ],
    unsupported: {
      'enhanced.avro.schema.support': { reason: 'an enum is read as a string', allowed: ['false'] },
      'connect.meta.data': { reason: "Connect's names and types are always kept", allowed: ['true'] },
    },
  },
)

class RegistryConverter implements FramingConverter {
  readonly #format: Format
  readonly #registry: RegistryClient
  readonly #config: ConfigOf<typeof definition>
  readonly #field: 'key' | 'value'
  readonly #encoders = perSchema((_schema: Schema) => new Map<string, (data: Data) => Buffer>())
  readonly #decoders = new Map<number | string, Decode>()

  constructor(format: Format, registry: RegistryClient, config: ConfigOf<typeof definition>, isKey: boolean) {
    this.#format = format
    this.#registry = registry
    this.#config = config
    this.#field = isKey ? 'key' : 'value'
  }

  serialize(topic: string, schema: Schema | null, value: Data): Buffer | Promise<Buffer> | null {
    if (value === null) return null
    if (schema === null)
      throw new DataError(`${this.#format.schemaType} needs a schema, and the record has none`)
    const encoders = this.#encoders(schema)
    return (
      encoders.get(topic)?.(value) ??
      this.#encoder(topic, schema, value).then((encode) => cached(encoders, topic, () => encode)(value))
    )
  }

  deserialize(topic: string, bytes: Buffer | null): SchemaAndValue | Promise<SchemaAndValue> {
    if (bytes === null) return NULL_VALUE
    if (!isFramed(bytes))
      throw new DataError(
        `The ${this.#field} does not start with a schema id. If no registry's serializer wrote it, set ${this.#field}.converter to StringConverter, JsonConverter or ByteArrayConverter`,
      )
    const { id, payload } = readFrame(bytes)
    return (
      this.#decoders.get(id)?.(payload) ??
      schemaOfFrame(this.#registry, id, `${topic}-${this.#field}`)
        .catch(rethrowClaimed)
        .then((writer) => {
          if (writer.schemaType !== this.#format.schemaType)
            throw new DataError(
              `Schema ${id} is of type ${writer.schemaType}, not ${this.#format.schemaType}`,
            )
          return cached(this.#decoders, id, () => this.#decoder(writer))(payload)
        })
    )
  }

  async rewrite(topic: string, original: Buffer, schema: Schema, value: Data): Promise<Buffer> {
    const { id, payload } = readFrame(original)
    const writer = await schemaOfFrame(this.#registry, id, `${topic}-${this.#field}`)
    const header = original.subarray(0, original.length - payload.length)
    return Buffer.concat([header, writer.codec().encode(this.#format.writer(schema).toValue(value))])
  }

  #decoder(writer: ParsedSchema): Decode {
    const { sizeOf } = this.#format
    const decode = this.#format.reader(writer, this.#config['keep.unmapped.values'])
    if (this.#field === 'value' || sizeOf === undefined) return decode
    return (payload) => {
      const key = decode(payload)
      return sizeOf(writer, payload) < payload.length ? { ...key, hasSuffix: true } : key
    }
  }

  async #encoder(topic: string, schema: Schema, first: Data): Promise<(data: Data) => Buffer> {
    const { text, toValue } = this.#format.writer(schema)
    const source = { schemaType: this.#format.schemaType, schema: text }
    const { 'auto.register.schemas': register, 'normalize.schemas': normalize } = this.#config
    const index = STRATEGIES.indexOf(this.#config[`${this.#field}.subject.name.strategy`])
    const recordName = index === 0 ? this.#field : (await this.#registry.parse(source)).recordName
    if (recordName === undefined) throw new DataError('The subject name strategy needs a named struct')
    const subject = index === 1 ? recordName : `${topic}-${recordName}`
    const usesLatest = !register && this.#config['use.latest.version']

    if (this.#field === 'key' && !usesLatest) {
      const own = await this.#registry.parse(source).catch(rethrowClaimed)
      const ownCodec = own.codec()
      const payload = ownCodec.encode(toValue(first))
      const read = (writer: ParsedSchema): SchemaAndValue => this.#format.reader(writer, false)(payload)
      const id = await findEquivalentId(this.#registry, subject, own, read).catch(rethrowClaimed)
      if (id !== undefined) return (data) => writeFrame(id, ownCodec.encode(toValue(data)))
    }

    const resolving = usesLatest
      ? this.#registry.resolveVersion(subject)
      : this.#registry.resolveSchema(subject, source, { register, normalize })
    const resolved = await resolving.catch((cause: unknown) => {
      // "Schema not found" blames a record that is read. Here it means that the schema is yet to be registered.
      if (!(cause instanceof RegistryError) || cause.blame !== 'record') return rethrowClaimed(cause)
      const message = `Subject ${subject} does not have the record's schema. Register it, or set auto.register.schemas=true`
      throw withBlame(new Error(message, { cause }), 'setup')
    })
    const codec = resolved.schema.codec()
    return (data) => writeFrame(resolved.id, codec.encode(toValue(data)))
  }
}

export function registryConverter(name: string, format: Format): ConverterPlugin {
  return defineConverter({
    name,
    config: definition,
    async create(config, { isKey, properties, ...world }) {
      const registry = await registryClientOf(new ServiceConfig(Object.entries(properties)), {
        ...nodeServiceWorld,
        ...world,
      })
      if (registry === null) throw new Error('schema.registry.url: must not be empty')
      return new RegistryConverter(format, registry, config, isKey)
    },
  })
}
