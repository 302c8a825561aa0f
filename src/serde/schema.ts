/** What the three schema formats have in common. The registry and the serializers use a schema only through this. */

import type { Blame } from '../common/failures.ts'
import type { Declarations } from './declarations.ts'
import type { RowType } from './readable/cell-type.ts'

export const SCHEMA_TYPES = ['AVRO', 'JSON', 'PROTOBUF'] as const
export type SchemaType = (typeof SCHEMA_TYPES)[number]

export interface SchemaReference {
  /** What the referring schema calls it: an Avro name, a `$ref` or the path of an import. */
  readonly name: string
  readonly subject: string
  readonly version: number
}

/** A schema as the registry's API carries it. */
export interface SchemaSource {
  readonly schemaType: SchemaType
  readonly schema: string
  readonly references: readonly SchemaReference[]
}

/** The text behind a reference. */
export interface Dependency {
  readonly name: string
  readonly schema: string
}

export interface Incompatibility {
  /** Confluent's name of the rule, such as `READER_FIELD_MISSING_DEFAULT_VALUE`. */
  readonly rule: string
  /** The field, message or JSON pointer that breaks it. */
  readonly path: string
  readonly description: string
  readonly remedy: string
}

export interface CompatibilityOptions {
  /** Confluent's `compatibilityPolicy`. `LENIENT` lets an open JSON Schema object gain and lose optional properties. */
  readonly policy: 'STRICT' | 'LENIENT'
  /** Which of the two schemas is being proposed, so that messages can say "new" and "old". */
  readonly proposed: 'reader' | 'writer'
}

export interface EncodeOptions {
  /** Refuses a property that the schema does not name. Protobuf always does. */
  readonly rejectUnknownFields?: boolean | undefined
}

/** Converts values of the data model to and from the bytes that follow the schema id. */
export interface Codec {
  /** The full name of the Protobuf message that it encodes. */
  readonly message?: string
  /** Returns the payload, without the magic byte and the schema id. */
  encode(value: unknown, options?: EncodeOptions): Buffer
  /** Decodes a payload, such as that of `readFrame`. */
  decode(payload: Buffer): unknown
  /** Encodes JSON text in the readable form, which is the same for all formats: `{"amount": 9.90, "coupon": "WINTER"}`. */
  encodeReadable(text: string): Buffer
  /** Returns JSON text in the readable form, which `encodeReadable` accepts. */
  decodeReadable(payload: Buffer): string
  /** What `encodeReadable` expects of each field, for input without types, such as CSV. */
  rowType?(): RowType
  /** A value in the readable form, with `nowMs` for its times. Throws a `SerdeError` if it would be very large. */
  sample?(nowMs: number): string
  /** Parses the format's own JSON encoding, without rounding numbers. `onWarning` reports a likely mistake. */
  fromJson(text: string, onWarning?: (message: string) => void): unknown
  /** Prints a value in the format's own JSON encoding, which `fromJson` parses. */
  toJson(value: unknown): string
}

export interface ParsedSchema {
  readonly schemaType: SchemaType
  /** The text that Confluent's registry stores for this schema. Equal text and references mean an equal id. */
  readonly canonical: string
  /** The text that it stores with `normalize=true`. */
  normalized(): string
  /** The text for the API's `format` parameter, such as `serialized` or `resolved`. `canonical` for an unknown format. */
  formatted(format: string): string
  /** Why this schema cannot read data that was written with `writer`, which has the same type. Empty if it can. */
  incompatibilities(writer: ParsedSchema, options: CompatibilityOptions): Incompatibility[]
  /** Changes from `writer` that the format allows, but that change the meaning of data. */
  warnings?(writer: ParsedSchema, options: CompatibilityOptions): string[]
  /** What the format allows in this schema, but its author can hardly have meant. */
  lint?(): string[]
  /** The full name of the Avro type or the first Protobuf message, or the `title` of a JSON Schema. */
  readonly recordName: string | undefined
  /** `message` selects a Protobuf message to encode by its full name. The default is the first. */
  codec(message?: string): Codec
  /** The full name of the Protobuf message that a payload holds. `codec(name).toJson` can print its value. */
  messageOf?(payload: Buffer): string
  /** Decodes Avro or Protobuf payloads of `writer` into values of this schema. `message` applies if a payload names none. */
  resolver?(writer: ParsedSchema, message?: string): (payload: Buffer) => unknown
  /** See `typescriptTypes`. */
  declare(declarations: Declarations): void
}

export interface ParseOptions {
  /** The schema is registered already. What some registries admit is tolerated, such as invalid Avro defaults or missing imports. */
  readonly registered?: boolean
}

/** `dependencies` holds the references and theirs, each after those it uses. Throws `InvalidSchemaError`. */
export type SchemaParser = (
  text: string,
  dependencies: readonly Dependency[],
  options?: ParseOptions,
) => ParsedSchema

export class InvalidSchemaError extends Error {
  override readonly name = 'InvalidSchemaError'

  get blame(): Blame {
    return 'setup'
  }
}

/** A value does not match its schema, or a payload cannot be decoded. */
export class SerdeError extends Error {
  override readonly name = 'SerdeError'

  get blame(): Blame {
    return 'record'
  }
}
