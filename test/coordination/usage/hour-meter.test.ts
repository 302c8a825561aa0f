import { expect, it } from 'vitest'
import { HourMeter, meterLimits, OTHER_PRINCIPALS } from '../../../src/coordination/usage/hour-meter.ts'
import { decodePage, encodePage } from '../../../src/coordination/usage/page.ts'
import { UsageTotals } from '../../../src/coordination/usage/usage-totals.ts'

it('returns running totals, and only of the pages that changed', () => {
  const meter = new HourMeter(3_600_001, 'm')
  for (let index = 0; index <= meterLimits.rowsPerPageMax; index++) meter.addBytesIn(`t${index}`, 'User:a', 1)
  const [first, second] = meter.takeChangedPages()
  meter.addBytesIn('t0', 'User:a', 2)
  const changed = meter.takeChangedPages()
  expect(changed.map(({ id, hourMs, rows }) => [id, hourMs, rows[0].bytesIn])).toEqual([
    [first.id, 3_600_000, 3],
  ])
  expect([first.rows[0].bytesIn, second.rows.length]).toEqual([1, 1])
})

it('bounds the rows without losing bytes', () => {
  const meter = new HourMeter(0, 'm')
  for (let index = 0; index < meterLimits.pairsMax + 500; index++) meter.addBytesOut('t', `User:${index}`, 1)
  const rows = meter.takeChangedPages().flatMap((page) => page.rows)
  expect(rows).toHaveLength(meterLimits.pairsMax + 1)
  expect(rows.at(-1)).toMatchObject({ principal: OTHER_PRINCIPALS, bytesOut: 500 })
})

it('keeps the largest page below 1 MiB', () => {
  const meter = new HourMeter(0, 'm')
  for (let index = 0; index < meterLimits.rowsPerPageMax; index++)
    meter.addBytesIn(String(index).padEnd(249, 't'), '\0'.repeat(meterLimits.principalCharactersMax), 2 ** 52)
  const [page] = meter.takeChangedPages()
  expect(encodePage(page).length).toBeLessThan(1_000_000)
  expect(decodePage(encodePage(page))).toEqual(page)
})

it.each([
  '',
  'null',
  '{"version":1,"hourMs":0,"id":"a","rows":[]}',
  '{"version":0,"hourMs":0,"id":"a","rows":[{}]}',
])('does not take %j for a page', (text) => expect(decodePage(Buffer.from(text))).toBeNull())

it("divides a topic's storage among its producers", () => {
  const totals = new UsageTotals()
  const none = { topic: 't', bytesIn: 0, bytesOut: 0, storedByteHours: 0 }
  totals.add({ ...none, principal: null, storedByteHours: 100 })
  totals.add({ ...none, principal: 'a', bytesIn: 1 })
  totals.add({ ...none, principal: 'b', bytesIn: 3 })
  totals.add({ ...none, principal: 'reader', bytesOut: 9 })
  const rows = [...totals.rowsByTopic()].flat()
  expect(rows.map((row) => [row.principal, row.storedByteHours])).toEqual([
    ['a', 25],
    ['b', 75],
    ['reader', 0],
  ])
})
