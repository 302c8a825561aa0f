/** Converts between the JSON that `produce` reads and `consume` prints, and records with a registered schema. */

import { utf8Of } from '../../formats/bytes.ts'
import { decodeRecord } from '../../serde/decode-record.ts'
import { writeFrame } from '../../serde/framing.ts'
import type { RegistryClient, ResolvedSchema } from '../../serde/registry/client.ts'

export interface SchemaSelection {
  readonly field: 'key' | 'value'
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

export function schemaCodec(registry: RegistryClient, { field, schema: selector, message }: SchemaSelection) {
  // One run uses one version, even if another is registered meanwhile.
  let writer: Promise<ResolvedSchema> | undefined
  return {
    async toBytes(bytes: Buffer, topic: string): Promise<Buffer> {
      writer ??= resolve(registry, selector ?? `${topic}-${field}`, `${topic}-${field}`)
      const { id, schema } = await writer
      const text = utf8Of(bytes)
      if (text === null) throw new Error('not valid UTF-8; name the encoding with --input-encoding')
      const codec = schema.codec(message)
      return writeFrame(id, codec.encode(codec.fromJson(text)))
    },
    async toText(bytes: Buffer, topic: string): Promise<Buffer> {
      const { codec, value } = await decodeRecord(registry, bytes, { subject: `${topic}-${field}` })
      return Buffer.from(codec.toJson(value))
    },
  }
}
