/** Serializers for `defineTopic` of `sluice/client` that keep their schemas in a registry. */

import { isBytes } from '../common/bytes.ts'
import { blameOf, rethrowClaimed, withBlame } from '../common/failures.ts'
import { type OptionRule, rule } from '../common/options.ts'
import { schemaOfFrame } from './decode-record.ts'
import { readFrame, writeFrame } from './framing.ts'
import { checkOptions } from './options.ts'
import type { RegistryClient, ResolvedSchema } from './registry/client.ts'
import type { NewSchema } from './registry/types.ts'
import { type ParsedSchema, type SchemaReference, type SchemaType, SerdeError } from './schema.ts'
import type { Value } from './values.ts'

export interface SerdeContext {
  readonly topic: string
  readonly field: 'key' | 'value'
}

/** `typescriptTypes` generates both `T`, which is decoded, and the wider `Input`. */
export interface SchemaSerializer<T, Input = NoInfer<T>> {
  /** Returns the framed bytes. The subject follows from `context` and the subject name strategy. */
  serialize(value: Input, context: SerdeContext): Promise<Buffer>
  /** Decodes with the schema that the frame names, resolved against `readerSchema` if there is one. */
  deserialize(bytes: Buffer, context: SerdeContext): Promise<T>
}

const STRATEGIES = ['topic', 'record', 'topic-record'] as const

/** Confluent's TopicNameStrategy, RecordNameStrategy and TopicRecordNameStrategy, or a function. */
export type SubjectNameStrategy =
  (typeof STRATEGIES)[number] | ((context: SerdeContext, recordName: string | undefined) => string)

export interface SerializerOptions {
  /** The text, or for Avro and JSON Schema the parsed JSON. Without it, the subject's latest version encodes. */
  readonly schema?: string | object | undefined
  /** The registered schemas that `schema` uses. */
  readonly references?: readonly SchemaReference[] | undefined
  /** If false, `schema` must be registered already. Default: true. */
  readonly autoRegister?: boolean | undefined
  /** Encodes with the subject's latest version although `schema` is given. */
  readonly useLatest?: boolean | undefined
  /** Encodes with the schema that has this id. */
  readonly id?: number | undefined
  /** Ignores differences of order when it registers or looks up `schema`. Default: false. */
  readonly normalize?: boolean | undefined
  /** Default: `topic`, which gives `TOPIC-key` and `TOPIC-value`. `record` gives the record's name, and `topic-record` `TOPIC-NAME`. */
  readonly subjectNameStrategy?: SubjectNameStrategy | undefined
  /** The Protobuf message to encode. Default: the first. */
  readonly message?: string | undefined
  /** Avro and Protobuf decode into this schema. With `writer`, each record keeps the shape it was written in. Default: `schema`. */
  readonly readerSchema?: string | object | undefined
  /** Refuses a property that the schema does not name, such as a misspelt one. Protobuf always does. Default: true for Avro, which would drop it, and false for JSON Schema, which keeps it. */
  readonly rejectUnknownFields?: boolean | undefined
}

const schemaRule: OptionRule = {
  expected: 'the text of a schema, or its parsed JSON',
  accepts: (value) => rule.string.accepts(value) || (rule.object.accepts(value) && !isBytes(value)),
}

/** Reads and writes Avro in Confluent's wire format. It refuses a schema of another format. */
export function avroSerializer<T = Value, Input = NoInfer<T>>(
  registry: RegistryClient,
  options: SerializerOptions = {},
): SchemaSerializer<T, Input> {
  return new RegistrySerializer(registry, 'AVRO', options)
}

/** Reads and writes JSON with a JSON Schema in Confluent's wire format. It refuses a schema of another format. */
export function jsonSchemaSerializer<T = Value, Input = NoInfer<T>>(
  registry: RegistryClient,
  options: Omit<SerializerOptions, 'readerSchema'> = {},
): SchemaSerializer<T, Input> {
  return new RegistrySerializer(registry, 'JSON', options)
}

/** Reads and writes Protobuf in Confluent's wire format. It refuses a schema of another format. */
export function protobufSerializer<T = Value, Input = NoInfer<T>>(
  registry: RegistryClient,
  options: SerializerOptions = {},
): SchemaSerializer<T, Input> {
  return new RegistrySerializer(registry, 'PROTOBUF', options)
}

/** Decodes every format. It encodes with the subject's latest version, or with `id`. */
export function registrySerializer<T = Value, Input = NoInfer<T>>(
  registry: RegistryClient,
  options: Pick<SerializerOptions, 'id' | 'subjectNameStrategy' | 'message' | 'rejectUnknownFields'> = {},
): SchemaSerializer<T, Input> {
  return new RegistrySerializer(registry, undefined, options)
}

class RegistrySerializer<T, Input> implements SchemaSerializer<T, Input> {
  readonly #registry: RegistryClient
  readonly #schemaType: SchemaType | undefined
  readonly #options: SerializerOptions
  readonly #own: NewSchema | undefined
  readonly #reader: NewSchema | undefined
  readonly #parsed = new Map<NewSchema, Promise<ParsedSchema>>()

  constructor(registry: RegistryClient, schemaType: SchemaType | undefined, options: SerializerOptions) {
    if (typeof registry?.resolveId !== 'function')
      throw new TypeError('The first argument of a serializer must be a RegistryClient')
    checkOptions('the serializer', options, {
      schema: schemaRule,
      references: rule.array,
      autoRegister: rule.boolean,
      useLatest: rule.boolean,
      id: rule.integer(1),
      normalize: rule.boolean,
      subjectNameStrategy: rule.anyOf(rule.oneOf(...STRATEGIES), rule.function),
      message: rule.string,
      readerSchema: schemaRule,
      rejectUnknownFields: rule.boolean,
    })
    const { schema, readerSchema, references, id, useLatest } = options
    if (id !== undefined && useLatest) throw new TypeError('The serializer cannot have both id and useLatest')
    if (!schemaType && (schema ?? readerSchema))
      throw new TypeError("To pass a schema, use its format's serializer, such as avroSerializer")
    const source = (given: string | object | undefined): NewSchema | undefined =>
      given === undefined
        ? undefined
        : { schemaType, references, schema: typeof given === 'string' ? given : JSON.stringify(given) }
    this.#registry = registry
    this.#schemaType = schemaType
    this.#options = options
    this.#own = source(schema)
    this.#reader =
      readerSchema === 'writer' || schemaType === 'JSON' ? undefined : (source(readerSchema) ?? this.#own)
  }

  async serialize(value: Input, context: SerdeContext): Promise<Buffer> {
    let writer: ResolvedSchema
    try {
      writer = await this.#writer(context)
      this.#checkType(writer.id, writer.schema)
    } catch (error) {
      // The options choose the schema, so even "schema not found" would fail every record.
      throw blameOf(error) === 'transient' ? error : withBlame(error, 'setup')
    }
    const { message, rejectUnknownFields = writer.schema.schemaType === 'AVRO' } = this.#options
    return writeFrame(writer.id, writer.schema.codec(message).encode(value, { rejectUnknownFields }))
  }

  async deserialize(bytes: Buffer, context: SerdeContext): Promise<T> {
    const { id, payload } = readFrame(bytes)
    const writer = await schemaOfFrame(this.#registry, id, this.#subjectHint(context))
    this.#checkType(id, writer)
    const reader = this.#reader && (await this.#parse(this.#reader))
    const decode =
      reader?.resolver?.(writer, this.#options.message) ?? writer.codec(writer.messageOf?.(payload)).decode
    return decode(payload) as T
  }

  async #writer(context: SerdeContext): Promise<ResolvedSchema> {
    const { id, useLatest, autoRegister: register, normalize } = this.#options
    if (id !== undefined)
      return { id, schema: await this.#registry.resolveId(id, this.#subjectHint(context)) }
    const subject = await this.#subject(context)
    return this.#own && !useLatest
      ? this.#registry.resolveSchema(subject, this.#own, { register, normalize })
      : this.#registry.resolveVersion(subject)
  }

  async #subject(context: SerdeContext): Promise<string> {
    const { subjectNameStrategy: strategy = 'topic', message } = this.#options
    if (strategy === 'topic') return `${context.topic}-${context.field}`
    const own = this.#own && (await this.#parse(this.#own))
    const recordName = own ? (own.codec(message).message ?? own.recordName) : message
    if (typeof strategy === 'function') return strategy(context, recordName)
    if (recordName === undefined)
      throw new SerdeError(
        `The subject name strategy ${strategy} needs the option schema, with a named Avro type, a Protobuf message or a JSON Schema title`,
      )
    return strategy === 'record' ? recordName : `${context.topic}-${recordName}`
  }

  /** The other strategies need the schema that is being looked up. */
  #subjectHint({ topic, field }: SerdeContext): string | undefined {
    return (this.#options.subjectNameStrategy ?? 'topic') === 'topic' ? `${topic}-${field}` : undefined
  }

  #parse(source: NewSchema): Promise<ParsedSchema> {
    let parsed = this.#parsed.get(source)
    if (!parsed) {
      // The registry validates what is new, and may hold this schema although it is not valid.
      parsed = this.#registry.parse(source, undefined, { registered: true }).catch(rethrowClaimed)
      this.#parsed.set(source, parsed)
      // The registry may only have been unavailable.
      parsed.catch(() => this.#parsed.delete(source))
    }
    return parsed
  }

  #checkType(id: number | string, { schemaType }: ParsedSchema): void {
    if (this.#schemaType && schemaType !== this.#schemaType)
      throw new SerdeError(
        `Schema ${id} is of type ${schemaType}, not ${this.#schemaType}. registrySerializer handles every type`,
      )
  }
}
