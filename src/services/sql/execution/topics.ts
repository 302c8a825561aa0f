/** The topic of a stream or table, with its serializers. */
import type { Topic } from '../../../client/index.ts'
import { columnsOf, layoutOf, type Source, WINDOW_COLUMNS } from '../catalog/source.ts'
import type { RowSerializer } from '../formats/format.ts'
import { lacksNulls, withNullKeys } from '../formats/null-keys.ts'
import { noColumns } from '../formats/plain.ts'
import type { SchemaStore } from '../formats/schema-store.ts'
import { type Layout, openReader, openWriter } from '../formats/serializers.ts'
import { openTableReader } from '../formats/truncates.ts'
import type { InsertedRow } from '../planner/insert-values.ts'
import { type Row, TIMESTAMP } from '../types/sql-types.ts'
import { groupOfRow, type Key, keyOfRow, keySerializer, windowFieldsSerializer } from './keys.ts'

export type RowTopic = Topic<Key, Row | null>

/** Connect's converters cannot read the bytes of a window after a key, so in their format the bounds are fields. */
const hasWindowFields = ({ keyFormat, window }: Source): boolean =>
  window !== null && keyFormat.name === 'JSON_CONNECT'

function keyLayoutOf(source: Source): Layout {
  const layout = layoutOf(source, 'key')
  if (!hasWindowFields(source)) return layout
  const bounds = WINDOW_COLUMNS.map(({ name }) => ({ name, type: TIMESTAMP }))
  return { ...layout, fields: [...layout.fields, ...bounds] }
}

/** Only a query writes the NULL group. In another topic, a key that reads as NULL has more likely not matched its column. */
export function mayHaveNullGroup(source: Source): boolean {
  const { kind, isDerived, keyFormat } = source
  return kind === 'TABLE' && (isDerived || keyFormat.name === 'KAFKA') && !lacksNulls(layoutOf(source, 'key'))
}

function topicOf(source: Source, keyRows: RowSerializer, value: RowSerializer): RowTopic {
  const columnCount = columnsOf(source, 'key').length
  const keys = withNullKeys(keyRows, source.keyFormat)
  const read = columnCount === 1 && mayHaveNullGroup(source) ? groupOfRow : keyOfRow
  const key = hasWindowFields(source)
    ? windowFieldsSerializer(keys, columnCount, read)
    : keySerializer(keys, columnCount, source.window, read)
  return { name: source.topic, key, value }
}

/** A source without value columns still tells a record from a tombstone. */
export function readableTopic(source: Source, schemas: SchemaStore): RowTopic {
  const openValues = source.kind === 'TABLE' ? openTableReader : openReader
  const value =
    columnsOf(source, 'value').length === 0
      ? { ...noColumns, deserialize: () => [] }
      : openValues(layoutOf(source, 'value'), schemas)
  return topicOf(source, openReader(keyLayoutOf(source), schemas), value)
}

export async function writableTopic(
  source: Source,
  schemas: SchemaStore,
  choice: 'own' | 'latest',
): Promise<RowTopic> {
  return topicOf(
    source,
    await openWriter(keyLayoutOf(source), schemas, choice),
    await openWriter(layoutOf(source, 'value'), schemas, choice),
  )
}

/** A single column that is written as itself has no other way to be null than a null value. */
export function recordValue({ valueFormat }: Source, row: Row | null): Row | null {
  return valueFormat.isUnwrapped && valueFormat.name !== 'DELIMITED' && row?.[0] === null ? null : row
}

export interface EncodedRow {
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly timestampMs: number | undefined
}

export async function rowEncoder(
  source: Source,
  schemas: SchemaStore,
): Promise<(row: InsertedRow) => EncodedRow> {
  const { name: topic, ...format } = await writableTopic(source, schemas, 'latest')
  return (row) => {
    const key = keyOfRow(row.key)
    const value = recordValue(source, row.value)
    return {
      key: key === null ? null : (format.key.serialize(key, { topic, field: 'key' }) as Buffer),
      value: value && (format.value.serialize(value, { topic, field: 'value' }) as Buffer),
      timestampMs: row.timestampMs,
    }
  }
}
