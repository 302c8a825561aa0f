/**
 * Reads tables in chunks while the stream continues.
 *
 * Between two transactions, the reader selects the `next` chunk, notes the end of the log and calls `open`. It then passes every
 * change to `onChange`, which drops the chunk's older copy of that row. When the stream has reached the noted position, the rows
 * that `close` returns are current, and become events.
 */

import { messageOf } from '../../../../../common/errors.ts'
import type { SourceOffset, TaskContext } from '../../../api/index.ts'
import { matcherOf, qualifiedName, type TableId } from './filters.ts'
import { type CapturedTable, type Row, type TableDescription, UNCHANGED } from './table.ts'

export interface ChunkRequest extends TableId {
  /** The SQL condition that the signal gave for the rows. */
  readonly filter?: string | undefined
  /** The primary key of the last row that was read. */
  readonly after?: readonly string[] | undefined
}

export interface Chunk<Raw> {
  readonly table: CapturedTable<Raw>
  /** In the same form as the stream's rows. */
  readonly rows: readonly Row<Raw>[]
  /** Null after the table's last chunk. */
  readonly lastKey: readonly string[] | null
}

interface Signal {
  readonly type?: string
  readonly 'data-collections'?: readonly string[]
  readonly 'additional-conditions'?: readonly {
    readonly 'data-collection': string
    readonly filter: string
  }[]
}

const OFFSET_FIELD = 'incremental_snapshots'
const SIGNAL_WARNING = 'the last signal'

function identityOf<Raw>({ columns, primaryKey }: TableDescription<Raw>, row: Row<Raw>): string {
  const cells = primaryKey.map((key) => row[columns.findIndex(({ name }) => name === key)])
  return JSON.stringify(cells.map((cell) => (Buffer.isBuffer(cell) ? cell.toString('hex') : String(cell))))
}

/** Debezium's signals may quote the parts of a name. */
const signalMatcherOf = (patterns: readonly string[]) =>
  matcherOf(patterns.map((one) => one.replaceAll('"', '')))

const requestsIn = (offset: SourceOffset | null): ChunkRequest[] =>
  JSON.parse(String(offset?.[OFFSET_FIELD] ?? '[]'))

export function isRequestedIn(offset: SourceOffset | null, table: TableId): boolean {
  return requestsIn(offset).some((request) => qualifiedName(request) === qualifiedName(table))
}

export class IncrementalSnapshots<Raw> {
  readonly #context: TaskContext
  #requests: readonly ChunkRequest[] = []
  #offsetFields: SourceOffset = {}
  #window: { readonly chunk: Chunk<Raw>; readonly rows: Map<string, Row<Raw>> } | null = null

  constructor(context: TaskContext, offset: SourceOffset | null) {
    this.#context = context
    this.#setRequests(requestsIn(offset))
    if (offset?.incremental_snapshot_collections)
      context.setWarning(
        SIGNAL_WARNING,
        "Debezium's incremental snapshot was not finished. Send its signal again",
      )
  }

  /** Belongs in every offset, so that a restart continues the snapshots. */
  get offsetFields(): SourceOffset {
    return this.#offsetFields
  }

  /** The chunk to read now, if any. */
  get next(): ChunkRequest | undefined {
    return this.#window === null ? this.#requests[0] : undefined
  }

  /** Handles a row inserted into the signal table. `tables` are the captured ones. */
  onSignal(type: string, data: string | null, tables: readonly TableId[]): void {
    // Debezium writes its watermarks to the same table.
    if (type.startsWith('snapshot-window-')) return
    try {
      this.#apply(type, JSON.parse(data ?? '{}'), tables)
      this.#context.setWarning(SIGNAL_WARNING, null)
    } catch (error) {
      const reason = error instanceof SyntaxError ? 'its data is not JSON' : messageOf(error)
      this.#context.setWarning(SIGNAL_WARNING, `A signal was ignored: ${reason}. Insert a corrected one`)
    }
  }

  /** Requests a snapshot of a table, unless one is pending. */
  request({ namespace, name }: TableId): void {
    if (!isRequestedIn(this.#offsetFields, { namespace, name }))
      this.#setRequests([...this.#requests, { namespace, name }])
  }

  /** Gives up the `next` table, such as one without a primary key. */
  abandon(reason: string): void {
    const [request, ...rest] = this.#requests
    if (request === undefined) return
    this.#context.setWarning(
      SIGNAL_WARNING,
      `The snapshot of ${qualifiedName(request)} has stopped: ${reason}`,
    )
    this.#setRequests(rest)
  }

  open(chunk: Chunk<Raw>): void {
    const rows = new Map(chunk.rows.map((row) => [identityOf(chunk.table.description, row), row]))
    this.#window = { chunk, rows }
  }

  /** Both rows are null for a truncation. */
  onChange(table: CapturedTable<Raw>, before: Row<Raw> | null, after: Row<Raw> | null): void {
    if (this.#window?.chunk.table.name !== table.name) return
    const { chunk, rows } = this.#window
    const columnsOf = ({ description }: CapturedTable<Raw>): string =>
      description.columns.map(({ name, type }) => `${name} ${type?.schema.type}`).join()
    if (!(before ?? after) || (table !== chunk.table && columnsOf(table) !== columnsOf(chunk.table))) {
      // The chunk is read again.
      this.#window = null
      return
    }

    if (before !== null) rows.delete(identityOf(table.description, before))
    if (after === null) return
    const identity = identityOf(table.description, after)
    const held = rows.get(identity)
    rows.delete(identity)
    // This event lacks a large value, so the row must still be delivered.
    if (held !== undefined && after.includes(UNCHANGED))
      rows.set(
        identity,
        after.map((cell, index) => (cell === UNCHANGED ? held[index] : cell)),
      )
  }

  /** Push all rows in one call, with the new `offsetFields`. Null if no chunk is open. */
  close(): Chunk<Raw> | null {
    const [request, ...rest] = this.#requests
    if (this.#window === null || request === undefined) return null
    const { chunk, rows } = this.#window
    this.#window = null

    this.#setRequests(chunk.lastKey === null ? rest : [{ ...request, after: chunk.lastKey }, ...rest])
    if (chunk.lastKey === null)
      this.#context.log.info(`Finished the incremental snapshot of ${chunk.table.name}`)
    return { ...chunk, rows: [...rows.values()] }
  }

  #apply(type: string, signal: Signal, tables: readonly TableId[]): void {
    const isNamed = signalMatcherOf(signal['data-collections'] ?? (type === 'stop-snapshot' ? ['.*'] : []))
    if (type === 'stop-snapshot') {
      this.#window = null
      this.#setRequests(this.#requests.filter((request) => !isNamed(qualifiedName(request))))
      return
    }
    if (type !== 'execute-snapshot') throw new Error('its type is not execute-snapshot or stop-snapshot')
    if ((signal.type ?? 'incremental').toLowerCase() !== 'incremental')
      throw new Error('only incremental snapshots are supported')

    const named = tables.filter((table) => isNamed(qualifiedName(table)))
    if (named.length === 0) throw new Error('its data-collections match no captured table')
    const filterOf = (table: TableId): string | undefined =>
      signal['additional-conditions']?.find((one) =>
        signalMatcherOf([one['data-collection']])(qualifiedName(table)),
      )?.filter
    const added = named.map(({ namespace, name }) => ({
      namespace,
      name,
      filter: filterOf({ namespace, name }),
    }))
    this.#setRequests([...this.#requests, ...added])
  }

  #setRequests(requests: readonly ChunkRequest[]): void {
    this.#requests = requests
    this.#offsetFields = requests.length === 0 ? {} : { [OFFSET_FIELD]: JSON.stringify(requests) }
  }
}
