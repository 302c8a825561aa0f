/** The topic of a stream or table, with its serializers. */
import type { Topic } from '../../../client/index.ts'
import { columnsOf, layoutOf, type Source } from '../catalog/source.ts'
import type { RowSerializer } from '../formats/format.ts'
import { noColumns } from '../formats/plain.ts'
import type { SchemaStore } from '../formats/schema-store.ts'
import { openReader, openWriter } from '../formats/serializers.ts'
import type { InsertedRow } from '../planner/insert-values.ts'
import type { Row } from '../types/sql-types.ts'
import { type Key, keyOfRow, keySerializer } from './keys.ts'

export type RowTopic = Topic<Key, Row | null>

function topicOf(source: Source, keys: RowSerializer, value: RowSerializer): RowTopic {
  return {
    name: source.topic,
    key: keySerializer(keys, columnsOf(source, 'key').length, source.window),
    value,
  }
}

/** A source without value columns still tells a record from a tombstone. */
export function readableTopic(source: Source, schemas: SchemaStore): RowTopic {
  const value =
    columnsOf(source, 'value').length === 0
      ? { ...noColumns, deserialize: () => [] }
      : openReader(layoutOf(source, 'value'), schemas)
  return topicOf(source, openReader(layoutOf(source, 'key'), schemas), value)
}

export async function writableTopic(
  source: Source,
  schemas: SchemaStore,
  choice: 'own' | 'latest',
): Promise<RowTopic> {
  return topicOf(
    source,
    await openWriter(layoutOf(source, 'key'), schemas, choice),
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
