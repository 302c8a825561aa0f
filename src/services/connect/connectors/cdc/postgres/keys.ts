/** Chooses a table's key, so that snapshot and stream agree on it, and refuses a key that events cannot hold completely. */

import { type Filters, qualifiedName, type TableId } from '../common/filters.ts'
import type { Ledger } from '../common/ledger.ts'
import type { CatalogColumn } from './catalog.ts'
import type { Relation } from './pgoutput.ts'

type Key = readonly string[]

const KEY_FACT = 'pk '

export function namesBy(
  columns: readonly CatalogColumn[],
  position: 'keyPosition' | 'identityPosition',
): Key {
  return columns
    .filter((column) => column[position] !== null)
    .sort((a, b) => Number(a[position]) - Number(b[position]))
    .map(({ name }) => name)
}

const isWithin = (key: Key, names: Key): boolean => key.every((name) => names.includes(name))

/** A delete carries only the replica identity, so that is the key unless it includes the primary key. */
export function keyOf(columns: readonly CatalogColumn[]): Key {
  const primary = namesBy(columns, 'keyPosition')
  const identity = namesBy(columns, 'identityPosition')
  return identity.length === 0 || (primary.length > 0 && isWithin(primary, identity)) ? primary : identity
}

/** The key of the records, which `message.key.columns` can replace. */
export function recordKeyOf(filters: Filters, table: TableId, columns: readonly CatalogColumn[]): Key {
  const custom = filters.keyColumnsOf(
    table,
    columns.map(({ name }) => name),
  )
  return custom.length > 0 ? custom : keyOf(columns)
}

export function keyProblem(
  filters: Filters,
  table: TableId,
  columns: readonly CatalogColumn[],
): string | undefined {
  const key = recordKeyOf(filters, table, columns)
  const absent = columns.find(
    ({ name, isGenerated, isPublished }) => key.includes(name) && (isGenerated || !isPublished),
  )
  if (absent === undefined) return undefined
  const reason = absent.isGenerated ? 'it is generated' : "the publication's column list lacks it"
  return (
    `The server does not send the key column ${absent.name} of ${qualifiedName(table)}, because ${reason}. ` +
    'Name other unique columns in message.key.columns and set REPLICA IDENTITY FULL, or leave the table out'
  )
}

/** The catalog's columns under the names that they had at the change. Renaming keeps a column's place. */
export function withNamesOf(relation: Relation, current: readonly CatalogColumn[]): CatalogColumn[] {
  const sent = current.filter(({ isGenerated, isPublished }) => !isGenerated && isPublished)
  return current.map((column, index) => {
    const former = relation.columns[sent.indexOf(column)]
    const hasKeptPlace = column.number === index + 1 || sent.length === relation.columns.length
    const isRenamed =
      former !== undefined &&
      hasKeptPlace &&
      !relation.columns.some(({ name }) => name === column.name) &&
      !current.some(({ name }) => name === former.name)
    return isRenamed ? { ...column, name: former.name } : column
  })
}

/**
 * The key at the time of a change, or null if it is unknown. `candidates` are the keys that the table has had, the most likely
 * first. The relation marks the columns of its replica identity, but not their order, and with a full identity it marks all.
 */
export function keyAtChange(relation: Relation, candidates: readonly Key[]): Key | null {
  const names = relation.columns.map(({ name }) => name)
  const marked = relation.columns.filter(({ isIdentity }) => isIdentity).map(({ name }) => name)
  const keys = candidates.filter((key) => key.length > 0)
  if (relation.identity !== 'f' && marked.length > 0) {
    const fits = (key: Key): boolean =>
      isWithin(key, marked) && (relation.identity === 'i' || key.length === marked.length)
    return keys.find(fits) ?? marked
  }

  const wasKeyless = relation.identity === 'd' || keys.length < candidates.length
  return keys.find((key) => isWithin(key, names)) ?? (wasKeyless ? [] : null)
}

export function recallKey(ledger: Ledger, tableId: number): Key | undefined {
  const fact = ledger.recall(KEY_FACT + tableId)
  return fact === undefined ? undefined : JSON.parse(fact)
}

/** Keeps each table's key until the stream has passed its last change under that key. The catalog has only the latest. */
export class KeyMemory {
  readonly #ledger: Ledger
  #pending: { readonly keys: ReadonlyMap<number, Key>; readonly endLsn: bigint } | null = null

  constructor(ledger: Ledger) {
    this.#ledger = ledger
  }

  /** `keys` are by table id, and were read before the WAL reached `endLsn`. */
  update(keys: ReadonlyMap<number, Key>, endLsn: bigint, queuedLsn: bigint): void {
    if (this.#pending !== null && queuedLsn >= this.#pending.endLsn) {
      for (const id of this.#ledger.recallAll(KEY_FACT).keys())
        this.#remember(Number(id), this.#pending.keys.get(Number(id)))
      this.#pending = null
    }

    // A table that is new since the pending read must survive that read's clean-up.
    this.#pending = {
      keys: new Map([...keys, ...(this.#pending?.keys ?? [])]),
      endLsn: this.#pending?.endLsn ?? endLsn,
    }
    for (const [id, key] of keys) if (recallKey(this.#ledger, id) === undefined) this.#remember(id, key)
  }

  #remember(id: number, key: Key | undefined): void {
    this.#ledger.remember(KEY_FACT + id, key === undefined ? null : JSON.stringify(key))
  }
}
