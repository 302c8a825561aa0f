import { expect, test } from 'vitest'
import { runTransfers } from './scenarios/transfers.ts'

test('the exactly-once example books each transfer once while nodes and the application are killed', async () => {
  expect(await runTransfers(4, () => {})).toEqual([])
}, 300_000)
