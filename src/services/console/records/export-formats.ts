/** The files that an export writes. */

import type { ConsumerRecord } from '../../../client/index.ts'
import { csvLine } from '../../../formats/csv.ts'
import { headersJson, printRecord } from '../../../formats/record-json.ts'
import { HttpError } from '../../common/http/errors.ts'
import type { Payloads } from './payloads.ts'

interface ExportFormat {
  readonly type: string
  readonly header: string
  linesOf(records: readonly ConsumerRecord[], payloads: Payloads): Promise<string>
}

/** The stored bytes, as `sluice consume -o jsonl` prints them. */
async function jsonLines(records: readonly ConsumerRecord[], payloads: Payloads): Promise<string> {
  if (records.some((record) => payloads.isMasked(record)))
    throw new HttpError(403, 'The records have masked fields, so their bytes cannot be exported. Use CSV.')
  return records.map((record) => `${printRecord(record)}\n`).join('')
}

/** The contents as the page shows them. */
async function csvLines(records: readonly ConsumerRecord[], payloads: Payloads): Promise<string> {
  const keys = await payloads.texts(records, 'key')
  const values = await payloads.texts(records, 'value')
  const headersOf = (record: ConsumerRecord): ConsumerRecord['headers'] =>
    payloads.isMasked(record)
      ? payloads
          .headerTexts(record)
          .map(([key, text]) => ({ key, value: text === null ? null : Buffer.from(text) }))
      : record.headers
  const lines = records.map((record, index) =>
    csvLine([
      record.partition,
      record.offset,
      new Date(record.timestampMs).toJSON(),
      keys[index],
      values[index],
      JSON.stringify(headersJson(headersOf(record))),
    ]),
  )
  return lines.join('')
}

export const EXPORT_FORMATS: Readonly<Record<'jsonl' | 'csv', ExportFormat>> = {
  jsonl: {
    type: 'application/x-ndjson',
    header: '',
    linesOf: jsonLines,
  },
  csv: {
    type: 'text/csv; charset=utf-8',
    header: 'partition,offset,timestamp,key,value,headers\n',
    linesOf: csvLines,
  },
}
