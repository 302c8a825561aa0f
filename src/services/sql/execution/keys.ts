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

export function keyOfRow(row: Row | null): SqlValue {
  return row === null || row.length > 1 ? row : (row[0] ?? null)
}

export function rowOfKey(key: Key, { keyTypes, window }: Pick<Output, 'keyTypes' | 'window'>): Row {
  const inner = (window === null || key === null ? key : (key as Windowed<SqlValue>).key) as SqlValue
  return keyTypes.length === 1 ? [inner] : ((inner ?? keyTypes.map(() => null)) as Row)
}

export function boundsOfKey(key: Key): Row {
  const { startMs, endMs } = (key ?? {}) as Partial<Windowed<SqlValue>>
  return startMs === undefined || endMs === undefined ? [null, null] : [BigInt(startMs), BigInt(endMs)]
}

export function keySerializer(
  rows: RowSerializer,
  columnCount: number,
  window: KeyWindow | null,
): Serializer<Key> {
  const plain: Serializer<SqlValue> = {
    serialize: (key, context) => rows.serialize(columnCount === 1 ? [key] : (key as Row), context),
    deserialize: (bytes, context) => whenReady(rows.deserialize(bytes, context), keyOfRow),
  }
  if (window === null) return plain as Serializer<Key>
  return windowedSerializer(
    plain,
    window.sizeMs === null ? windows.session({ gapMs: 0 }) : windows.tumbling({ sizeMs: window.sizeMs }),
  ) as Serializer<Key>
}

/** For `rows` that end with the window's start and end. */
export function windowFieldsSerializer(rows: RowSerializer, columnCount: number): Serializer<Key> {
  const keyOf = (row: Row | null): Key => {
    const [startMs, endMs] = row?.slice(columnCount) ?? []
    if (typeof startMs !== 'number' || typeof endMs !== 'number')
      throw new EvaluationError('A windowed key needs the fields WINDOWSTART and WINDOWEND')
    return { key: keyOfRow((row as Row).slice(0, columnCount)), startMs, endMs }
  }
  return {
    serialize(windowed, context) {
      const { key, startMs, endMs } = windowed as Windowed<SqlValue>
      const columns = columnCount === 1 ? [key] : (key as Row)
      return rows.serialize([...columns, startMs, endMs], context)
    },
    deserialize: (bytes, context) => whenReady(rows.deserialize(bytes, context), keyOf),
  }
}
