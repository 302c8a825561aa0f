/** Every advertised API and version without rights, with exact rights and with a DENY. `main.ts` runs this on Kafka. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { apiByKey } from '../../../../src/protocol/messages/index.ts'
import type { BrokerProcess } from '../../../cluster/support/broker-process.ts'
import { Matrix, rows, titleOf } from './matrix.ts'
import { startAuthorizingBroker } from './support.ts'

let broker: BrokerProcess
let matrix: Matrix
beforeAll(async () => {
  broker = await startAuthorizingBroker()
  matrix = await Matrix.open(`127.0.0.1:${broker.port}`)
})
afterAll(async () => {
  matrix.close()
  await broker.close()
})

it('has a row for every advertised API and version', () => {
  const uncovered = [...matrix.advertised].flatMap(([key, { minVersion, maxVersion }]) => {
    const covered = rows.filter(({ api }) => api.key === key).flatMap((row) => matrix.versionsOf(row))
    const min = Math.max(minVersion, apiByKey(key)?.versions.min ?? 0)
    return Array.from({ length: maxVersion - min + 1 }, (_, index) => min + index)
      .filter((version) => !covered.includes(version))
      .map((version) => `${apiByKey(key)?.name} v${version}`)
  })
  expect(uncovered).toEqual([])
})

it.each(rows.map((row) => [titleOf(row), row] as const))('%s', async (_title, row) => {
  const cells = await matrix.run(row)
  const lines = (outcome: 'actual' | 'expected') =>
    cells.map((cell) => `v${cell.version}, ${cell.situation}: ${cell[outcome]}`)
  expect(cells).not.toEqual([])
  expect(lines('actual')).toEqual(lines('expected'))
})
