/** Finds a text in keys, values and headers, as the page shows them, and ignoring case. */
import type { ConsumerRecord } from '../../../client/index.ts'
import type { Payloads } from './payloads.ts'

export async function searchText(
  records: readonly ConsumerRecord[],
  search: string,
  payloads: Payloads,
): Promise<ConsumerRecord[]> {
  const wanted = search.toLowerCase()
  const matches = (text: string | null | undefined): boolean => text?.toLowerCase().includes(wanted) ?? false
  const keys = await payloads.texts(records, 'key')
  const values = await payloads.texts(records, 'value')
  return records.filter(
    (record, index) =>
      matches(keys[index]) || matches(values[index]) || payloads.headerTexts(record).flat().some(matches),
  )
}
