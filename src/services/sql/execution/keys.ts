/** In a topology, a key of one column is its value, so that stores order it. A key of several columns is their row. */
import type { Serializer } from '../../../client/index.ts'
import { whenReady, windowedSerializer } from '../../../streams/encoding/windowed.ts'
import type { Windowed } from '../../../streams/record.ts'
import { windows } from '../../../streams/windows.ts'
import type { KeyWindow } from '../catalog/source.ts'
import { EvaluationError } from '../errors.ts'
import type { RowSerializer } from '../formats/format.ts'
import type { Output } from '../planner/plan.ts'
import type { Row, SqlValue } from '../types/sql-types.ts'

export type Key = SqlValue | Windowed<SqlValue>

/**
 * The key of one column that is NULL, because null is the absence of a key. No text in UTF-8 has a lone surrogate. Stores hold it, so it
 * must never change.
 */
export const NULL_GROUP = '\udc00NULL'

export function groupOfRow(row: Row | null): SqlValue {
  return keyOfRow(row) ?? NULL_GROUP
}

export function keyOfRow(row: Row | null): SqlValue {
  return row === null || row.length > 1 ? row : (row[0] ?? null)
}

export function rowOfKey(key: Key, { keyTypes, window }: Pick<Output, 'keyTypes' | 'window'>): Row {
  const inner = (window === null || key === null ? key : (key as Windowed<SqlValue>).key) as SqlValue
  if (inner === null || inner === NULL_GROUP) return keyTypes.map(() => null)
  return keyTypes.length === 1 ? [inner] : (inner as Row)
}

export function boundsOfKey(key: Key): Row {
  const { startMs, endMs } = (key ?? {}) as Partial<Windowed<SqlValue>>
  return startMs === undefined || endMs === undefined ? [null, null] : [BigInt(startMs), BigInt(endMs)]
}

const columnsOfKey = (key: SqlValue, columnCount: number): Row =>
  columnCount === 1 ? [key === NULL_GROUP ? null : key] : (key as Row)

/** `read` makes the key of a deserialized row. */
export function keySerializer(
  rows: RowSerializer,
  columnCount: number,
  window: KeyWindow | null,
  read: typeof keyOfRow = keyOfRow,
): Serializer<Key> {
  const plain: Serializer<SqlValue> = {
    serialize: (key, context) => rows.serialize(columnsOfKey(key, columnCount), context),
    deserialize: (bytes, context) => whenReady(rows.deserialize(bytes, context), read),
  }
  if (window === null) return plain as Serializer<Key>
  return windowedSerializer(
    plain,
    window.sizeMs === null ? windows.session({ gapMs: 0 }) : windows.tumbling({ sizeMs: window.sizeMs }),
  ) as Serializer<Key>
}

/** For `rows` that end with the window's start and end. */
export function windowFieldsSerializer(
  rows: RowSerializer,
  columnCount: number,
  read: typeof keyOfRow,
): Serializer<Key> {
  const keyOf = (row: Row | null): Key => {
    const [startMs, endMs] = row?.slice(columnCount) ?? []
    if (typeof startMs !== 'number' || typeof endMs !== 'number')
      throw new EvaluationError('A windowed key needs the fields WINDOWSTART and WINDOWEND')
    return { key: read((row as Row).slice(0, columnCount)), startMs, endMs }
  }
  return {
    serialize(windowed, context) {
      const { key, startMs, endMs } = windowed as Windowed<SqlValue>
      return rows.serialize([...columnsOfKey(key, columnCount), startMs, endMs], context)
    },
    deserialize: (bytes, context) => whenReady(rows.deserialize(bytes, context), keyOf),
  }
}
