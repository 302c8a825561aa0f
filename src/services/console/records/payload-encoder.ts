/** Converts what a user has typed to the bytes of a key, a value or a header. */

import { messageOf } from '../../../common/errors.ts'
import { decodeBinary } from '../../../formats/bytes.ts'
import { writeFrame } from '../../../serde/framing.ts'
import type { RegistryClient } from '../../../serde/registry/client.ts'
import { HttpError } from '../../common/http/errors.ts'
import type { PayloadInput } from '../api/records.ts'
import { mapConsoleError } from '../errors.ts'

export function usesSchema({ encoding }: PayloadInput): boolean {
  return encoding === 'readable' || encoding === 'schema'
}

/** One serves a request. */
export class PayloadEncoder {
  /** Likely mistakes in what `encode` has accepted. */
  readonly warnings = new Set<string>()
  readonly #registry: RegistryClient | null

  constructor(registry: RegistryClient | null) {
    this.#registry = registry
  }

  /** `field` names the payload in errors. */
  async encode(field: string, input: PayloadInput): Promise<Buffer> {
    const { encoding, text } = input
    try {
      if (usesSchema(input)) return await this.#encodeWithSchema(input)
      if (encoding === 'binary') return decodeBinary(text.replace(/\s/g, ''), 'hex')
      if (encoding === 'json') JSON.parse(text)
      return Buffer.from(text)
    } catch (error) {
      throw new HttpError(
        mapConsoleError(error)?.status ?? 400,
        `Cannot encode ${field}: ${messageOf(error)}`,
      )
    }
  }

  async #encodeWithSchema({
    encoding,
    text,
    schemaId,
    subject = '',
    message,
  }: PayloadInput): Promise<Buffer> {
    if (this.#registry === null) throw new Error('the console has no schema.registry.url')
    // Not the cached latest version, because the user may just have registered a newer one.
    const id = schemaId ?? (await this.#registry.getVersion(subject, 'latest')).id
    const codec = (await this.#registry.resolveId(id)).codec(message)
    if (encoding === 'readable') return writeFrame(id, codec.encodeReadable(text))
    return writeFrame(id, codec.encode(codec.fromJson(text, (warning) => this.warnings.add(warning))))
  }
}
