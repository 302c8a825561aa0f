/** Stops a table at the truncate event of a captured table. That event has no key, so the table would drop it and keep all its rows. */
import { blameOf } from '../../../common/failures.ts'
import { EvaluationError } from '../errors.ts'
import { type Row, STRING, structType } from '../types/sql-types.ts'
import type { RowSerializer } from './format.ts'
import type { SchemaStore } from './schema-store.ts'
import { type Layout, openReader } from './serializers.ts'

const CHANGE_FORMATS = /^(JSON|AVRO|PROTOBUF$)/
const EVENT_FIELDS = [
  { name: 'OP', type: STRING },
  { name: 'SOURCE', type: structType([{ name: 'CONNECTOR', type: STRING }]) },
]

type Read = Row | null | Promise<Row | null>

const whenRead = (read: Read, next: (row: Row | null) => Read): Read =>
  read instanceof Promise ? read.then(next) : next(read)

const isTruncate = (event: Row | null): boolean => event?.[0] === 't' && event[1] !== null

function refuse(): never {
  throw new EvaluationError(
    'The captured table was truncated, which a SQL table cannot apply. Skip this record, and delete the old rows with: sluice connector verify CAPTURE --repair',
  )
}

/** The reader of a table's values. A table over change events declares `after`, and often not `op`, so that is read separately. */
export function openTableReader(layout: Layout, schemas: SchemaStore): RowSerializer {
  const reader = openReader(layout, schemas)
  const afterIndex = layout.fields.findIndex(({ name }) => name.toUpperCase() === 'AFTER')
  if (afterIndex < 0 || layout.format.isUnwrapped || !CHANGE_FORMATS.test(layout.format.name)) return reader

  const events = openReader({ ...layout, fields: EVENT_FIELDS, timeColumn: undefined }, schemas)
  return {
    serialize: reader.serialize,
    deserialize: (bytes, context) =>
      whenRead(reader.deserialize(bytes, context), (row) => {
        if (row === null || row[afterIndex] !== null) return row
        let event: Read
        try {
          event = events.deserialize(bytes, context)
        } catch (error) {
          // Its `op` or `source` has another type, so the record is no change event.
          if (blameOf(error, 'record') === 'record') return row
          throw error
        }
        return whenRead(event, (fields) => (isTruncate(fields) ? refuse() : row))
      }),
  }
}
