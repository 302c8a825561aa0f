/** Replays the scenario of `npm run interop -- tiering-kafka` against what Kafka responded. */
import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { differencesOf, observeSluice, RECORDING } from '../../interop/support/tiering/comparison.ts'

it('has the offsets and error codes of Kafka in every state of a tiered topic', async () => {
  const kafka = JSON.parse(readFileSync(RECORDING, 'utf8'))
  expect(differencesOf(kafka, await observeSluice()).unexpected).toEqual([])
}, 300_000)
