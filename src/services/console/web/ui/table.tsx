/** A sortable table. A long one renders only the rows near the viewport, so their heights are fixed. */
import { useWindowVirtualizer } from '@tanstack/react-virtual'
import { ArrowDown, ArrowUp } from 'lucide-react'
import { Fragment, type ReactNode, useCallback, useLayoutEffect, useMemo, useRef, useState } from 'react'
import { count, UNKNOWN, visible } from '../lib/format.ts'
import { useParameter } from '../lib/location.ts'
import { Empty } from './states.tsx'

export interface Column<Row> {
  readonly title: string
  /** For a title that need not be unique. */
  readonly id?: string
  /** Makes the column sortable, and is the default content. */
  readonly value?: (row: Row) => string | number | null
  readonly cell?: (row: Row) => ReactNode
  /** In pixels. The columns without one share the rest. */
  readonly width?: number
  /** `actions` holds buttons, and has no visible title. */
  readonly kind?: 'number' | 'code' | 'actions'
  /** For what is useless if it is cut off. In a long table, it gets at most two lines. */
  readonly wraps?: boolean
  /** The room that it claims when the table decides which optional columns fit. The default is its width. */
  readonly widthMin?: number
  /** A table that is too narrow leaves these out: by ascending `priority`, and then from the right. */
  readonly isOptional?: boolean
  readonly priority?: number
}

interface TableProps<Row> {
  readonly label: string
  readonly rows: readonly Row[]
  readonly columns: readonly Column<Row>[]
  readonly keyOf: (row: Row) => string | number
  /** Shown if there are no rows and no search. */
  readonly empty: ReactNode
  /** Renders every row, for a table that scrolls inside a dialog. */
  readonly isPlain?: boolean
  /** The rows with these keys have their detail below them. */
  readonly expansion?: {
    readonly keys: ReadonlySet<string | number>
    readonly detailOf: (row: Row) => ReactNode
  }
}

interface Order {
  readonly title: string
  readonly direction: 1 | -1
}

/** As in table.css. */
const ROW_HEIGHT = 40
const DETAIL_HEIGHT = 340
const SHARED_WIDTH_MIN = 140
const PLAIN_ROWS_MAX = 120
const collator = new Intl.Collator('en', { numeric: true })

function sorted<Row>(rows: readonly Row[], value: Column<Row>['value'], direction: number): readonly Row[] {
  if (value === undefined) return rows
  return rows.toSorted((first, second) => {
    const [a, b] = [value(first), value(second)]
    if (a === null || b === null) return Number(a === null) - Number(b === null)
    return direction * (typeof a === 'number' ? a - Number(b) : collator.compare(a, String(b)))
  })
}

function Heading<Row>({
  column,
  order,
  onOrder,
}: {
  readonly column: Column<Row>
  readonly order: Order | null
  readonly onOrder: (order: Order) => void
}) {
  const { title, kind, width, value } = column
  const direction = order?.title === title ? order.direction : null
  const next = (direction === null ? kind === 'number' : direction > 0) ? -1 : 1
  const sort = direction === null ? undefined : direction > 0 ? 'ascending' : 'descending'
  return (
    <th
      scope="col"
      data-kind={kind}
      style={{ width: width && kind === 'code' ? `min(${width}px, 28vw)` : width }}
      aria-sort={sort}
    >
      {value === undefined ? (
        <span className={kind === 'actions' ? 'hidden-label' : undefined}>{title}</span>
      ) : (
        <button type="button" onClick={() => onOrder({ title, direction: next })}>
          {title}
          {direction !== null && (direction > 0 ? <ArrowUp /> : <ArrowDown />)}
        </button>
      )}
    </th>
  )
}

function Cell<Row>({
  column: { cell, value, kind, wraps },
  row,
  hasFixedHeight,
}: {
  readonly column: Column<Row>
  readonly row: Row
  readonly hasFixedHeight: boolean
}) {
  const raw = value?.(row) ?? null
  const text = typeof raw === 'string' ? visible(raw) : undefined
  const content = cell ? cell(row) : typeof raw === 'number' ? count(raw) : text || UNKNOWN
  return (
    <td data-kind={kind} title={text}>
      {wraps ? <div className={hasFixedHeight ? 'two-lines' : 'wrapped'}>{content}</div> : content}
    </td>
  )
}

/** The rows to render, and the heights of those before and after them. */
function useWindow(heights: readonly number[], isVirtual: boolean) {
  const body = useRef<HTMLTableSectionElement>(null)
  const [scrollMargin, setScrollMargin] = useState(0)
  useLayoutEffect(() => {
    if (isVirtual && body.current)
      setScrollMargin(Math.round(body.current.getBoundingClientRect().top + scrollY))
  })
  const options = {
    count: heights.length,
    estimateSize: (index: number) => heights[index] ?? ROW_HEIGHT,
    overscan: 15,
    scrollMargin,
    enabled: isVirtual,
  }
  const virtualizer = useWindowVirtualizer(options)
  const tallRows = heights.flatMap((height, index) => (height > ROW_HEIGHT ? index : [])).join()
  // biome-ignore lint/correctness/useExhaustiveDependencies: the virtualizer caches the heights
  useLayoutEffect(() => virtualizer.measure(), [tallRows])

  const items = virtualizer.getVirtualItems()
  const [start, end] = isVirtual
    ? [items[0]?.index ?? 0, (items.at(-1)?.index ?? -1) + 1]
    : [0, heights.length]
  const total = (some: readonly number[]): number => some.reduce((sum, height) => sum + height, 0)
  return { body, start, end, before: total(heights.slice(0, start)), after: total(heights.slice(end)) }
}

function fitting<Row>(columns: readonly Column<Row>[], available: number): readonly Column<Row>[] {
  const needed = columns.reduce(
    (total, { width, widthMin }) => total + (widthMin ?? width ?? SHARED_WIDTH_MIN),
    0,
  )
  const lowest = Math.min(
    ...columns.filter(({ isOptional }) => isOptional).map(({ priority = 0 }) => priority),
  )
  const last = columns.findLastIndex(({ isOptional, priority = 0 }) => isOptional && priority === lowest)
  return needed <= available || last < 0 ? columns : fitting(columns.toSpliced(last, 1), available)
}

/** The width of an element's parent, and the element's ref. */
function useAvailableWidth() {
  const [width, setWidth] = useState(Number.POSITIVE_INFINITY)
  const ref = useCallback((element: HTMLTableElement) => {
    const parent = element.parentElement as HTMLElement
    const observer = new ResizeObserver(() => setWidth(parent.clientWidth))
    observer.observe(parent)
    setWidth(parent.clientWidth)
    return () => observer.disconnect()
  }, [])
  return [width, ref] as const
}

export function Table<Row>({
  label,
  rows,
  columns: allColumns,
  keyOf,
  empty,
  isPlain,
  expansion,
}: TableProps<Row>) {
  const [order, setOrder] = useState<Order | null>(null)
  const [search] = useParameter('search')
  const [available, table] = useAvailableWidth()
  const columns = fitting(allColumns, available)
  const value = allColumns.find(({ title }) => title === order?.title)?.value
  const ordered = useMemo(() => sorted(rows, value, order?.direction ?? 1), [rows, value, order])
  const isExpanded = (row: Row): boolean => expansion?.keys.has(keyOf(row)) ?? false
  const isVirtual = !isPlain && rows.length > PLAIN_ROWS_MAX
  const heights = ordered.map((row) => ROW_HEIGHT + (isExpanded(row) ? DETAIL_HEIGHT : 0))
  const { body, start, end, before, after } = useWindow(heights, isVirtual)

  if (rows.length === 0) return search === '' ? empty : <Empty title="Nothing matches the search" />
  return (
    <table ref={table} className="table" aria-label={label} aria-rowcount={rows.length + 1}>
      <thead>
        <tr>
          {columns.map((column) => (
            <Heading key={column.id ?? column.title} column={column} order={order} onOrder={setOrder} />
          ))}
        </tr>
      </thead>
      <tbody ref={body}>
        {before > 0 && <tr className="spacer" style={{ height: before }} />}
        {ordered.slice(start, end).map((row, index) => (
          <Fragment key={keyOf(row)}>
            <tr aria-rowindex={start + index + 2}>
              {columns.map((column) => (
                <Cell key={column.id ?? column.title} column={column} row={row} hasFixedHeight={isVirtual} />
              ))}
            </tr>
            {isExpanded(row) && (
              <tr className="detail" data-fixed={isVirtual || undefined}>
                <td colSpan={columns.length}>
                  <div>{expansion?.detailOf(row)}</div>
                </td>
              </tr>
            )}
          </Fragment>
        ))}
        {after > 0 && <tr className="spacer" style={{ height: after }} />}
      </tbody>
    </table>
  )
}
