/** The contents of records as people read them. Searches and filters see this text. */
import type { ConsumerRecord } from '../../client/index.ts'
import { type Payload, plainText } from './decoders.ts'
import { namesSchema, type SchemaDecoder } from './schema-decoder.ts'

export type Part = 'key' | 'value'

/** The console extends it with masks and with decoders that the user chooses. */
export class RecordTexts {
  /** The records whose key or value names a schema, but could not be decoded with it. */
  readonly undecoded = { count: 0, firstProblem: null as string | null }
  readonly schemas: SchemaDecoder
  readonly #counted = new WeakSet<ConsumerRecord>()

  constructor(schemas: SchemaDecoder) {
    this.schemas = schemas
  }

  async texts(records: readonly ConsumerRecord[], part: Part): Promise<(string | null)[]> {
    await this.schemas.load(records.map((record) => record[part]))
    return records.map((record) => {
      const bytes = record[part]
      if (bytes !== null && this.isPlain(record, part)) return plainText(bytes)

      const payload = this.decode(record, part)
      if (payload?.problem !== undefined && !this.#counted.has(record)) {
        this.#counted.add(record)
        this.undecoded.count++
        this.undecoded.firstProblem ??= payload.problem
      }
      return payload?.text ?? null
    })
  }

  headerTexts({ headers }: ConsumerRecord): [name: string, value: string | null][] {
    return headers.map(({ key, value }) => [key, value && plainText(value)])
  }

  /** Whether the record's bytes must stay hidden. */
  isMasked(_record: ConsumerRecord): boolean {
    return false
  }

  /** Whether `plainText` gives the same text as `decode`, which is slower. */
  protected isPlain(record: ConsumerRecord, part: Part): boolean {
    return !namesSchema(record[part])
  }

  protected decode(record: ConsumerRecord, part: Part): Payload | null {
    const bytes = record[part]
    return bytes && this.schemas.decode(bytes)
  }
}
