/** A short run of the flipped bits script. */
import { expect, test } from 'vitest'
import { flipBits } from './scenarios/flipped-bits.ts'

test('kafkajs reads every record unchanged, and the replicas repair each other', {
  timeout: 120_000,
}, async () => {
  expect((await flipBits({ flips: 30, pauseMs: 150, seed: 2 })).violations).toEqual([])
})
