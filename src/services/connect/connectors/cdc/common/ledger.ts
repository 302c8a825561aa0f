/**
 * What a capture must remember beside its position: the gaps in its tables' events, and facts to compare the server with.
 *
 * The task adds it to every offset. So whatever is noted before a position is queued is stored with that position at the latest.
 */

import type { SourceOffset, TaskContext } from '../../../api/index.ts'

/** What the topic may lack. A snapshot supplies `rows`, but only a verification finds the rows whose `deletes` are missing too. */
export type GapKind = 'rows' | 'deletes'

interface Gap {
  /** Changes whenever the gap is opened again. */
  readonly id: number
  readonly kind: GapKind
  readonly reason: string
}

/** The tables of one event share an entry, which keeps the offset small. */
type StoredGap = Gap & { readonly tables: readonly string[] }

const FIELD = 'ledger'
const REASON_LENGTH_MAX = 400

function parse(offset: SourceOffset | null): {
  gaps: StoredGap[]
  facts: [string, string][]
  lastGapId: number
} {
  try {
    const { gaps = [], facts = {}, lastGapId = 0 } = JSON.parse(String(offset?.[FIELD] ?? '{}'))
    return {
      gaps: gaps.map((gap: StoredGap) => ({ ...gap, tables: [...gap.tables] })),
      facts: Object.entries(facts),
      lastGapId,
    }
  } catch {
    throw new Error(`The offset's field ${FIELD} is malformed. Restore it, or leave it out`)
  }
}

export class Ledger {
  readonly #context: Pick<TaskContext, 'connectorName' | 'setWarning'>
  /** By the table's qualified name. */
  readonly #gaps = new Map<string, Gap>()
  readonly #facts: Map<string, string>
  #lastGapId: number
  /** Null after a change. */
  #text: string | null

  constructor(context: Pick<TaskContext, 'connectorName' | 'setWarning'>, offset: SourceOffset | null) {
    const { gaps, facts, lastGapId } = parse(offset)
    this.#context = context
    this.#facts = new Map(facts)
    this.#lastGapId = lastGapId
    for (const { tables, ...gap } of gaps) for (const table of tables) this.#set(table, gap)
    this.#text = String(offset?.[FIELD] ?? '')
  }

  get hasChanged(): boolean {
    return this.#text === null
  }

  /** The tables that have a gap. */
  get tables(): string[] {
    return [...this.#gaps.keys()]
  }

  recall(name: string): string | undefined {
    return this.#facts.get(name)
  }

  /** The facts whose names start with `prefix`, by the rest of their names. */
  recallAll(prefix: string): Map<string, string> {
    const facts = [...this.#facts].filter(([name]) => name.startsWith(prefix))
    return new Map(facts.map(([name, value]) => [name.slice(prefix.length), value]))
  }

  /** Null forgets the fact. */
  remember(name: string, value: string | null): void {
    if (value === (this.recall(name) ?? null)) return
    if (value === null) this.#facts.delete(name)
    else this.#facts.set(name, value)
    this.#text = null
  }

  /** `reason` completes "The events of TABLE may be incomplete: …". Work that began before this call cannot close the gap. */
  openGap(tables: readonly string[], kind: GapKind, reason: string): void {
    const gap = { id: this.#lastGapId + 1, kind, reason: reason.slice(0, REASON_LENGTH_MAX) }
    for (const table of tables) {
      const earlier = this.#gaps.get(table)
      this.#lastGapId = gap.id
      this.#set(table, earlier?.kind === 'deletes' && kind === 'rows' ? { ...earlier, id: gap.id } : gap)
    }
  }

  /** Take it before reading the table, for `closeGap`. */
  gapIdOf(table: string): number | undefined {
    return this.#gaps.get(table)?.id
  }

  /** `supplied` is what has been queued since `id` was taken. `deletes` includes the rows. */
  closeGap(table: string, id: number | undefined, supplied: GapKind): void {
    const gap = this.#gaps.get(table)
    if (gap !== undefined && gap.id === id && (supplied === 'deletes' || gap.kind === 'rows'))
      this.#set(table, null)
  }

  addTo({ [FIELD]: _outdated, ...position }: SourceOffset): SourceOffset {
    this.#text ??= this.#print()
    return this.#text === '' ? position : { ...position, [FIELD]: this.#text }
  }

  #print(): string {
    if (this.#lastGapId === 0 && this.#facts.size === 0) return ''
    const groups = Map.groupBy(this.#gaps.keys(), (table) => JSON.stringify(this.#gaps.get(table)))
    const gaps = [...groups].map(([gap, tables]) => ({ ...JSON.parse(gap), tables }))
    return JSON.stringify({ gaps, facts: Object.fromEntries(this.#facts), lastGapId: this.#lastGapId })
  }

  #set(table: string, gap: Gap | null): void {
    if (gap === null) this.#gaps.delete(table)
    else this.#gaps.set(table, gap)
    this.#text = null

    const repair = `sluice connector verify ${this.#context.connectorName} --repair`
    const remedy =
      gap?.kind === 'rows'
        ? `An incremental snapshot closes the gap, and so does: ${repair}`
        : `To close the gap, run: ${repair}`
    this.#context.setWarning(
      `a gap in ${table}`,
      gap && `The events of ${table} may be incomplete: ${gap.reason}. ${remedy}`,
    )
  }
}
