/** Decodes a key or value of any registered schema. */
import { readFrame } from './framing.ts'
import type { RegistryClient } from './registry/client.ts'
import type { Codec, ParsedSchema } from './schema.ts'
import type { Value } from './values.ts'

export interface DecodeOptions {
  /** Selects the registry context in which to look for the id. */
  readonly subject?: string | undefined
  /** The record's header `__key_schema_id` or `__value_schema_id`, if its serializer put the id there. */
  readonly idHeader?: Buffer | null | undefined
}

export interface DecodedRecord {
  /** A string is a guid. */
  readonly id: number | string
  readonly schema: ParsedSchema
  /** The full name of the Protobuf message. */
  readonly message: string | undefined
  /** `codec.toJson(value)` prints the value. */
  readonly codec: Codec
  readonly value: Value
}

export function schemaOfFrame(
  registry: RegistryClient,
  id: number | string,
  subject: string | undefined,
): Promise<ParsedSchema> {
  return typeof id === 'number' ? registry.resolveId(id, subject) : registry.resolveGuid(id)
}

async function resolveRecord(
  registry: RegistryClient,
  bytes: Buffer,
  { subject, idHeader }: DecodeOptions,
): Promise<Omit<DecodedRecord, 'value'> & { readonly payload: Buffer }> {
  // The header holds what would otherwise precede the payload, including Protobuf's message indexes.
  const { id, payload } = readFrame(idHeader ? Buffer.concat([idHeader, bytes]) : bytes)
  const schema = await schemaOfFrame(registry, id, subject)
  const message = schema.messageOf?.(payload)
  return { id, schema, message, codec: schema.codec(message), payload }
}

/** Decodes a framed key or value of any format, and also returns its schema and codec. */
export async function decodeRecord(
  registry: RegistryClient,
  bytes: Buffer,
  options: DecodeOptions = {},
): Promise<DecodedRecord> {
  const { id, schema, message, codec, payload } = await resolveRecord(registry, bytes, options)
  return { id, schema, message, codec, value: codec.decode(payload) as Value }
}

/** Returns JSON text in the readable form. */
export async function decodeReadable(
  registry: RegistryClient,
  bytes: Buffer,
  options: DecodeOptions = {},
): Promise<string> {
  const { codec, payload } = await resolveRecord(registry, bytes, options)
  return codec.decodeReadable(payload)
}
