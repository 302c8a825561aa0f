/** A short run of the chaos script. */
import { expect, test } from 'vitest'
import { runChaos } from './scenarios/chaos.ts'

test('three brokers lose no data under kills, pauses, shutdowns and a wiped disk', async () => {
  const report = await runChaos({ minutes: 2, rounds: 2, seed: 4 }, (line) => console.log(line))
  expect(report.violations).toEqual([])
}, 240_000)
