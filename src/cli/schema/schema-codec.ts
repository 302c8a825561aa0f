/** Converts between the JSON that `produce` reads and `consume` prints, and records with a registered schema. */

import { utf8Of } from '../../formats/bytes.ts'
import type { FieldCodec } from '../../formats/record-json.ts'
import { decodeReadable, decodeRecord } from '../../serde/decode-record.ts'
import { writeFrame } from '../../serde/framing.ts'
import type { RowType } from '../../serde/readable/cell-type.ts'
import type { RegistryClient, ResolvedSchema } from '../../serde/registry/client.ts'

/** `schema` is the format's own JSON encoding. */
export type SchemaEncoding = 'readable' | 'schema'

export interface TypedCodec extends FieldCodec {
  /** Unset without a schema. */
  rowType?(topic: string): Promise<RowType | undefined>
}

interface SchemaSelection {
  readonly field: 'key' | 'value'
  readonly encoding: SchemaEncoding
  /** An id, `SUBJECT` or `SUBJECT:VERSION`. Default: the topic's subject. */
  readonly schema: string | undefined
  readonly message: string | undefined
}

async function resolve(
  registry: RegistryClient,
  selector: string,
  topicSubject: string,
): Promise<ResolvedSchema> {
  if (/^\d+$/.test(selector))
    return { id: Number(selector), schema: await registry.resolveId(Number(selector), topicSubject) }
  const [, subject = selector, version = 'latest'] = /^(.+):(\d+|latest)$/.exec(selector) ?? []
  return registry.resolveVersion(subject, version === 'latest' ? version : Number(version))
}

export function schemaCodec(
  registry: RegistryClient,
  { field, encoding, schema: selector, message }: SchemaSelection,
  onWarning: (message: string) => void,
): TypedCodec {
  const warnings = new Set<string>()
  const warnOnce = (warning: string): void => {
    if (!warnings.has(warning)) onWarning(`${warning}. To write numbers, use --${field}-encoding readable.`)
    warnings.add(warning)
  }

  // One run uses one version, even if another is registered meanwhile.
  let writer: Promise<ResolvedSchema> | undefined
  const writerOf = (topic: string): Promise<ResolvedSchema> =>
    (writer ??= resolve(registry, selector ?? `${topic}-${field}`, `${topic}-${field}`))
  return {
    isJson: encoding === 'readable',
    rowType: async (topic) => (await writerOf(topic)).schema.codec(message).rowType?.(),
    async toBytes(bytes: Buffer, topic: string): Promise<Buffer> {
      const { id, schema } = await writerOf(topic)
      const text = utf8Of(bytes)
      if (text === null) throw new Error('not valid UTF-8; name the encoding with --input-encoding')
      const codec = schema.codec(message)
      const payload =
        encoding === 'readable' ? codec.encodeReadable(text) : codec.encode(codec.fromJson(text, warnOnce))
      return writeFrame(id, payload)
    },
    async toText(bytes: Buffer, topic: string): Promise<Buffer> {
      const options = { subject: `${topic}-${field}` }
      if (encoding === 'readable') return Buffer.from(await decodeReadable(registry, bytes, options))
      const { codec, value } = await decodeRecord(registry, bytes, options)
      return Buffer.from(codec.toJson(value))
    },
  }
}
