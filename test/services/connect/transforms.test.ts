/** Replays what Kafka's converters, transforms and predicates returned. `npm run interop -- transforms --record` records it. */

import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { schemas } from '../../../src/services/connect/api/index.ts'
import { cached } from '../../../src/services/connect/converters/values.ts'
import { Plugins } from '../../../src/services/connect/plugins/plugins.ts'
import {
  JAVA,
  printSnapshot,
  resultsInSluice,
  SNAPSHOT,
} from '../../interop/support/connect/transform-results.ts'

it("returns Java's values and refuses what Java refuses, apart from the known differences", async () => {
  const recorded = readFileSync(SNAPSHOT, 'utf8').replace(new RegExp(`${JAVA}.*`, 'g'), '')
  expect(printSnapshot(await resultsInSluice())).toBe(recorded)
})

it('returns one schema object for all records of a shape, because converters cache by identity', async () => {
  const hoist = (await new Plugins().load('transformation', 'HoistField$Value')).create({ field: 'a' })
  const record = { topic: 't', value: 1, valueSchema: schemas.int8() }
  expect(hoist(record).valueSchema).toBe(hoist({ ...record, value: 2 }).valueSchema)
})

it('caches at most 1,000 results for keys that come from records', () => {
  const cache = new Map()
  for (let key = 0; key < 1_000; key++) cached(cache, key, () => 'first')
  expect([cached(cache, 0, () => 'second'), cache.size]).toEqual(['first', 1_000])
  expect([cached(cache, 1_000, () => 'second'), cache.size]).toEqual(['second', 1])
})
