/** Selects records by their key, by a text and by a filter, for `sluice consume` and the console. */
import type { ConsumerRecord } from '../../client/index.ts'
import { Filter } from '../node/filter.ts'
import type { RecordTexts } from './record-texts.ts'

export interface Criteria {
  /** The whole key. */
  readonly key?: string | undefined
  /** A text in the key, the value or a header, ignoring case. */
  readonly search?: string | undefined
  /** In CEL. */
  readonly filter?: string | undefined
}

export interface SearchProgress {
  readonly scannedCount: number
  /** The records on which the filter failed. They do not match. */
  readonly failedCount: number
  readonly firstFailure: string | null
  /** The records that could not be decoded, so that they may have been missed. */
  readonly undecodedCount: number
  readonly firstUndecoded: string | null
}

const JSON_ESCAPE = /\\(?:u[\da-fA-F]{4}|["\\/bfnrt])/g

/** Python writes `ü` as `\u00fc` by default, and PHP writes `/` as `\/`. */
function withoutEscapes(text: string): string {
  return text.replace(JSON_ESCAPE, (sequence) => JSON.parse(`"${sequence}"`))
}

export class RecordSearch {
  readonly #criteria: Criteria
  readonly #texts: RecordTexts
  readonly #filter: Filter | null
  #scannedCount = 0

  /** Call `close` when done. */
  constructor(criteria: Criteria, texts: RecordTexts) {
    this.#criteria = criteria
    this.#texts = texts
    this.#filter = criteria.filter === undefined ? null : new Filter(criteria.filter, texts)
  }

  get progress(): SearchProgress {
    const { failedCount = 0, firstFailure = null } = this.#filter ?? {}
    const { count, firstProblem } = this.#texts.undecoded
    return {
      scannedCount: this.#scannedCount,
      failedCount,
      firstFailure,
      undecodedCount: count,
      firstUndecoded: firstProblem,
    }
  }

  /** Call first. Rejects if the filter is invalid. */
  async start(): Promise<void> {
    await this.#filter?.compile()
  }

  /** The records are of one partition. */
  async select(records: readonly ConsumerRecord[]): Promise<readonly ConsumerRecord[]> {
    const { key, search } = this.#criteria
    this.#scannedCount += records.length
    let found = records
    if (key !== undefined) found = await this.#withKey(found, key)
    if (search !== undefined) found = await this.#withText(found, search.toLowerCase())
    return this.#filter === null || found.length === 0 ? found : this.#filter.select(found)
  }

  close(): void {
    this.#filter?.close()
  }

  /** A string with a schema, or from a JSON serializer, has quotes. */
  async #withKey(records: readonly ConsumerRecord[], wanted: string): Promise<ConsumerRecord[]> {
    const keys = await this.#texts.texts(records, 'key')
    const quoted = `"${wanted}"`
    return records.filter((_, index) => {
      const key = keys[index]
      return key === wanted || (key?.startsWith('"') && withoutEscapes(key) === quoted)
    })
  }

  async #withText(records: readonly ConsumerRecord[], wanted: string): Promise<ConsumerRecord[]> {
    const texts = this.#texts
    const contains = (text: string): boolean => text.toLowerCase().includes(wanted)
    const matches = (text: string | null | undefined): boolean =>
      typeof text === 'string' && (contains(text) || (text.includes('\\') && contains(withoutEscapes(text))))
    // Binary data is shown in hexadecimal, but its strings are usually stored as they are.
    const matchesBytes = (bytes: Buffer | null, text: string | null | undefined): boolean =>
      bytes !== null && text?.length === 2 * bytes.length && contains(bytes.toString())

    const keys = await texts.texts(records, 'key')
    const values = await texts.texts(records, 'value')
    return records.filter(
      (record, index) =>
        matches(keys[index]) ||
        matches(values[index]) ||
        texts.headerTexts(record).flat().some(matches) ||
        (!texts.isMasked(record) &&
          (matchesBytes(record.key, keys[index]) || matchesBytes(record.value, values[index]))),
    )
  }
}
