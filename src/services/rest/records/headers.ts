/** The headers of a record to produce: `[{ name, value }]`, with values in base64. */
import type { RecordHeaders } from '../../../client/types.ts'
import type { Fields } from '../input.ts'
import { encodePlain } from './formats.ts'

export function headersOf(record: Fields): RecordHeaders {
  return record.objects('headers').map((header) => ({
    key: header.text('name') ?? header.missing('name'),
    value:
      header.raw('value') === null
        ? null
        : encodePlain('binary', header.raw('value'), header.pathOf('value')),
  }))
}
