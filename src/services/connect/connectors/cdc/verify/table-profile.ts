/** What the pipeline makes of a table's events. */

import { DataError } from '../../../api/index.ts'
import { snapshotQueryOf } from '../common/config.ts'
import { tombstoneOf } from '../common/events.ts'
import type { ListedTable } from '../common/live-stream.ts'
import { type CapturedTable, type Row, UNCHANGED } from '../common/table.ts'
import { findOrigin, type Origin } from './origin.ts'
import { findVolatileFields } from './probes.ts'
import { columnsOf, hashesOf, type Image, imageOf, shapeOf } from './row-image.ts'
import { readChunk } from './table-scan.ts'
import type { VerifyContext } from './verify-context.ts'

export interface TableProfile {
  readonly table: CapturedTable<unknown>
  /** The query of its snapshot. A repair sends only the rows that it returns, and as it returns them. */
  readonly query: string | undefined
  /** After the transforms, as are the following. */
  readonly topic: string
  readonly keyShape: string
  readonly origin: Origin
  /** Without those that depend on the time of the event. */
  readonly columns: readonly string[]
  /** The fields that do, which are not compared. */
  readonly volatileFields: readonly string[]
  /** By column, the hash of what stands for a large value that an update has left unchanged. */
  readonly placeholders: ReadonlyMap<string, number>
  /** Which events of a delete reach the topic: the one that Debezium calls a delete, and its tombstone. */
  readonly deleteEvents: readonly ('delete' | 'tombstone')[]
  /** The transforms make a null value of one of them. */
  readonly hasTombstones: boolean
}

async function findPlaceholders(
  { stream, codec }: VerifyContext,
  table: CapturedTable<unknown>,
  row: Row<unknown>,
  usualImage: Image,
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
    const columns = columnsOf(usualImage.value)
    const usual = hashesOf(usualImage, columns) ?? []
    const marked = (image && hashesOf(image, columns)) ?? usual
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
  const { stream, codec, config, context } = verify
  const {
    table,
    rows: [row = []],
  } = await readChunk(verify, id)
  const source = stream.sourceOf(id)
  const event = stream.events.sample({ table, op: 'r', before: null, after: row, source })
  if (codec.reaches(event, /\bEventRouter\b/))
    throw new Error('it is an outbox, whose topics hold events and not the state of a table')
  const image = await imageOf(codec, event)
  if (image?.value == null) throw new Error('a transform drops its events')
  if (image.key === null) throw new Error('its events have no key')

  const deletion = stream.events.sample({ table, op: 'd', before: row, after: null, source })
  const kinds = config['skipped.operations'].includes('d') ? [] : (['delete', 'tombstone'] as const)
  const deletes = kinds.flatMap((kind) => {
    if (kind === 'tombstone' && !config['tombstones.on.delete']) return []
    const record = codec.transform(kind === 'delete' ? deletion : tombstoneOf(deletion))
    return record?.topic === image.topic ? { kind, isNull: record.value === null } : []
  })
  const volatile = findVolatileFields(codec, event)
  return {
    table,
    query: snapshotQueryOf(config, context.properties, table.name)?.replace(/[\s;]+$/, ''),
    topic: image.topic,
    keyShape: shapeOf(image.key),
    origin: await findOrigin(verify, event, image),
    columns: columnsOf(image.value).filter((name) => !volatile.includes(name)),
    volatileFields: volatile,
    placeholders: await findPlaceholders(verify, table, row, image),
    deleteEvents: deletes.map(({ kind }) => kind),
    hasTombstones: deletes.some(({ isNull }) => isNull),
  }
}
