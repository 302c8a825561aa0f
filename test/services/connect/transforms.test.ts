/** Replays what Kafka's converters, transforms and predicates returned. `node test/interop/connect/transforms.ts --record` records it. */
import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { JAVA, printSnapshot, resultsInSluice, SNAPSHOT } from '../../interop/connect/transform-results.ts'

it("returns Java's values and refuses what Java refuses, apart from the known differences", async () => {
  const recorded = readFileSync(SNAPSHOT, 'utf8').replace(new RegExp(`${JAVA}.*`, 'g'), '')
  expect(printSnapshot(await resultsInSluice())).toBe(recorded)
})
