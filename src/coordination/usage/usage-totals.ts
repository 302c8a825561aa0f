/** Sums pages into one row per topic and principal. */
import type { UsageRow } from './page.ts'

export class UsageTotals {
  readonly #byTopic = new Map<string, Map<string | null, UsageRow>>()
  #rowCount = 0

  get rowCount(): number {
    return this.#rowCount
  }

  add({ topic, principal, bytesIn, bytesOut, storedByteHours, remoteByteHours }: UsageRow): void {
    const ofTopic = this.#byTopic.get(topic) ?? new Map<string | null, UsageRow>()
    const sum = ofTopic.get(principal)
    if (sum === undefined) this.#rowCount++
    ofTopic.set(principal, {
      topic,
      principal,
      bytesIn: bytesIn + (sum?.bytesIn ?? 0),
      bytesOut: bytesOut + (sum?.bytesOut ?? 0),
      storedByteHours: storedByteHours + (sum?.storedByteHours ?? 0),
      remoteByteHours: remoteByteHours + (sum?.remoteByteHours ?? 0),
    })
    this.#byTopic.set(topic, ofTopic)
  }

  /**
   * A log does not record who wrote it. A topic's storage is therefore divided among the principals that produced
   * to it in the period, by their bytes. If none did, it stays in a row without a principal.
   */
  *rowsByTopic(): Generator<readonly UsageRow[]> {
    for (const ofTopic of this.#byTopic.values()) {
      const rows = [...ofTopic.values()]
      const stored = ofTopic.get(null)?.storedByteHours ?? 0
      const remote = ofTopic.get(null)?.remoteByteHours ?? 0
      const produced = rows.reduce((sum, row) => sum + row.bytesIn, 0)
      yield produced === 0
        ? rows
        : rows
            .filter(({ principal }) => principal !== null)
            .map((row) => ({
              ...row,
              storedByteHours: (stored * row.bytesIn) / produced,
              remoteByteHours: (remote * row.bytesIn) / produced,
            }))
    }
  }
}
