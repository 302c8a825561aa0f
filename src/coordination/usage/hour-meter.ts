/** The usage that one broker meters in one hour. Counting allocates nothing once a topic and principal have a row. */
import { HOUR_MS, type UsagePage, type UsageRow } from './page.ts'

export const meterLimits = {
  /** Pairs of topic and principal per broker and hour. Further principals share one row per topic. */
  pairsMax: 10_000,
  /** With these two, a page stays below the usage topic's `max.message.bytes`. */
  rowsPerPageMax: 100,
  principalCharactersMax: 1_000,
} as const

/** Not a valid principal, because it has no type. */
export const OTHER_PRINCIPALS = '(other)'

interface OpenPage {
  readonly rows: { -readonly [Name in keyof UsageRow]: UsageRow[Name] }[]
  hasChanged: boolean
}

interface Slot {
  readonly row: OpenPage['rows'][number]
  readonly page: OpenPage
}

export class HourMeter {
  readonly hourMs: number
  readonly #id: string
  readonly #slots = new Map<string, Map<string | null, Slot>>()
  readonly #pages: OpenPage[] = []
  #pairCount = 0

  /** No other meter may have `id`, not even one of the same broker and hour: its pages would replace these. */
  constructor(nowMs: number, id: string) {
    this.hourMs = nowMs - (nowMs % HOUR_MS)
    this.#id = id
  }

  addBytesIn(topic: string, principal: string, bytes: number): void {
    this.#rowToChange(topic, principal).bytesIn += bytes
  }

  addBytesOut(topic: string, principal: string, bytes: number): void {
    this.#rowToChange(topic, principal).bytesOut += bytes
  }

  addStored(topic: string, bytes: number, durationMs: number): void {
    this.#rowToChange(topic, null).storedByteHours += (bytes * durationMs) / HOUR_MS
  }

  addRemote(topic: string, bytes: number, durationMs: number): void {
    this.#rowToChange(topic, null).remoteByteHours += (bytes * durationMs) / HOUR_MS
  }

  /** Copies of the pages that have changed since the last call. */
  takeChangedPages(): UsagePage[] {
    return this.#pages.flatMap((page, index) => {
      if (!page.hasChanged) return []
      page.hasChanged = false
      return [{ hourMs: this.hourMs, id: `${this.#id}/${index}`, rows: page.rows.map((row) => ({ ...row })) }]
    })
  }

  #rowToChange(topic: string, principal: string | null): Slot['row'] {
    const slot = this.#slots.get(topic)?.get(principal) ?? this.#addSlot(topic, principal)
    slot.page.hasChanged = true
    return slot.row
  }

  #addSlot(topic: string, wanted: string | null): Slot {
    const isOverLimit =
      wanted !== null &&
      (this.#pairCount >= meterLimits.pairsMax || wanted.length > meterLimits.principalCharactersMax)
    const principal = isOverLimit ? OTHER_PRINCIPALS : wanted
    const ofTopic = this.#slots.get(topic) ?? new Map<string | null, Slot>()
    const shared = ofTopic.get(principal)
    if (shared !== undefined) return shared
    let page = this.#pages.at(-1)
    if (page === undefined || page.rows.length === meterLimits.rowsPerPageMax) {
      page = { rows: [], hasChanged: false }
      this.#pages.push(page)
    }
    const slot = {
      page,
      row: { topic, principal, bytesIn: 0, bytesOut: 0, storedByteHours: 0, remoteByteHours: 0 },
    }
    page.rows.push(slot.row)
    this.#slots.set(topic, ofTopic.set(principal, slot))
    if (principal !== null) this.#pairCount++
    return slot
  }
}
