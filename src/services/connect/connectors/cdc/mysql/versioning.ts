/**
 * Presents a system-versioned table of MariaDB as a query does: only its current rows.
 *
 * The binlog also has the history. An update inserts the old version, and a delete is an update that ends the row's period.
 */

import type { Cells, RowChange } from './binlog/rows.ts'
import type { TableMap } from './binlog/table-map.ts'
import type { TableDefinition } from './catalog.ts'

/** The period's columns, unless the table declares its own. The catalog does not list them. */
const IMPLICIT_END = 'row_end'
const IMPLICIT_COLUMNS = ['row_start', IMPLICIT_END]
/** The largest TIMESTAMP, before MariaDB 11.5 and since. */
const OPEN_ENDS: readonly unknown[] = ['2038-01-19 03:14:07.999999', '2106-02-07 06:28:15.999999']

export interface Period {
  readonly end: string
  readonly hidden: readonly string[]
}

/** Null if the table is not versioned. The server adds the period's end to every unique key. */
export function periodOf({ columns, primaryKey }: TableMap, current: TableDefinition): Period | null {
  const isLogged = (name: string): boolean =>
    columns.some((one) => one.name === name && one.type === 'timestamp')
  if (current.periodEnd !== undefined && isLogged(current.periodEnd))
    return { end: current.periodEnd, hidden: [] }

  const isHidden = (name: string): boolean =>
    isLogged(name) && !current.columns.some((one) => one.name === name)
  const fitsKey = primaryKey.length === 0 || primaryKey.includes(IMPLICIT_END)
  return fitsKey && IMPLICIT_COLUMNS.every(isHidden) ? { end: IMPLICIT_END, hidden: IMPLICIT_COLUMNS } : null
}

/** `names` are those of the logged columns. */
export function withoutHistory(
  changes: readonly RowChange[],
  { end, hidden }: Period,
  names: readonly string[],
): RowChange[] {
  const endIndex = names.indexOf(end)
  const ifCurrent = (row: Cells | null): Cells | null =>
    row && OPEN_ENDS.includes(row[endIndex])
      ? row.filter((_, index) => !hidden.includes(names[index] ?? ''))
      : null
  return changes
    .map(({ before, after }) => ({ before: ifCurrent(before), after: ifCurrent(after) }))
    .filter(({ before, after }) => before ?? after)
}
