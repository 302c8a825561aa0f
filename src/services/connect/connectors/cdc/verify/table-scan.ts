/** Reads a table through the stream's incremental snapshots, and finds out what the pipeline makes of its events. */

import { abortable } from '../../../../../client/internal.ts'
import { pause } from '../../../../../runtime/scheduling/waiting.ts'
import { type Data, DataError, type SourceRecord } from '../../../api/index.ts'
import type { TableId } from '../common/filters.ts'
import type { Chunk } from '../common/incremental-snapshots.ts'
import type { ListedTable } from '../common/live-stream.ts'
import { type CapturedTable, type Row, UNCHANGED } from '../common/table.ts'
import { columnsOf, hashesOf, imageOf, rowOf, shapeOf } from './row-image.ts'
import type { VerifyContext } from './verify-context.ts'

export interface TableProfile {
  readonly table: CapturedTable<unknown>
  /** After the transforms, as are the following. */
  readonly topic: string
  readonly keyShape: string
  readonly columns: readonly string[]
  /** By column, the hash of what stands for a large value that an update has left unchanged. */
  readonly placeholders: ReadonlyMap<string, number>
  /** The events of a delete that reach the topic, before the transforms. */
  readonly deleteEvents: readonly SourceRecord[]
}

const layoutOf = ({ description: { primaryKey, columns } }: CapturedTable<unknown>): string =>
  JSON.stringify([primaryKey, columns.map(({ name, type }) => [name, type?.schema.type, type?.schema.name])])

export function readChunk(
  { stream, signal }: VerifyContext,
  { namespace, name }: TableId,
  after?: readonly string[],
  isSent?: (identity: string) => boolean,
): Promise<Chunk<unknown>> {
  signal.throwIfAborted()
  const reading = stream.snapshots.scan({ namespace, name, after }, isSent)
  stream.wake()
  return abortable(reading, signal)
}

/** Yields the rows at the requested rate. Those that `isSent` selects also become events, unless the stream has a newer one. */
export async function* scanTable(
  verify: VerifyContext,
  table: CapturedTable<unknown>,
  isSent?: (identity: string) => boolean,
): AsyncGenerator<readonly Row<unknown>[]> {
  const {
    context: { clock },
    request,
    signal,
  } = verify
  for (let after: Chunk<unknown>['lastKey'] | undefined; after !== null; ) {
    const startMs = clock.monotonicMs()
    const chunk: Chunk<unknown> = await readChunk(verify, table.description, after, isSent)
    // With another key, the scan would pass over rows, which would then look deleted.
    if (layoutOf(chunk.table) !== layoutOf(table)) throw new Error(`${table.name} was altered meanwhile`)
    yield chunk.rows
    await pause(
      clock,
      startMs + (chunk.rows.length * 1_000) / request.rowsPerSecond - clock.monotonicMs(),
      signal,
    )
    after = chunk.lastKey
  }
}

async function findPlaceholders(
  { stream, codec }: VerifyContext,
  table: CapturedTable<unknown>,
  row: Row<unknown>,
  value: Data,
): Promise<Map<string, number>> {
  const { description } = table
  const after = description.columns.map(({ name, type }, index) =>
    type?.placeholder === undefined || description.primaryKey.includes(name) ? row[index] : UNCHANGED,
  )
  try {
    const image = await imageOf(
      codec,
      stream.events.sample({ table, op: 'r', before: null, after, source: stream.sourceOf(description) }),
    )
    const columns = columnsOf(value)
    const usual = hashesOf(rowOf(value) ?? {}, columns)
    const marked = hashesOf(rowOf(image?.value ?? value) ?? {}, columns)
    return new Map(
      marked.flatMap((hash, index) => (hash === usual[index] ? [] : [[columns[index] as string, hash]])),
    )
  } catch (error) {
    // A transform refuses the placeholder, so the topic has none.
    if (error instanceof DataError) return new Map()
    throw error
  }
}

/** It uses the table's first row, or one of zeros. Throws if the table cannot be compared. */
export async function profileTable(verify: VerifyContext, id: ListedTable): Promise<TableProfile> {
  // A repair would send the rows that the filter withholds.
  if (id.rowFilter) throw new Error('its publication has a row filter')
  const { stream, codec, config } = verify
  const {
    table,
    rows: [row = []],
  } = await readChunk(verify, id)
  const source = stream.sourceOf(id)
  const image = await imageOf(
    codec,
    stream.events.sample({ table, op: 'r', before: null, after: row, source }),
  )
  if (image?.value == null) throw new Error('a transform drops its events')
  if (image.key === null) throw new Error('its events have no key')

  const deletion = stream.events.sample({ table, op: 'd', before: row, after: null, source })
  const tombstones = config['tombstones.on.delete'] ? [{ ...deletion, value: null, valueSchema: null }] : []
  const deleteEvents = config['skipped.operations'].includes('d') ? [] : [deletion, ...tombstones]
  return {
    table,
    topic: image.topic,
    keyShape: shapeOf(image.key),
    columns: columnsOf(image.value),
    placeholders: await findPlaceholders(verify, table, row, image.value),
    deleteEvents: deleteEvents.filter((event) => codec.transform(event)?.topic === image.topic),
  }
}
