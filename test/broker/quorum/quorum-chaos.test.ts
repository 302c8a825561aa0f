/** The first seeds of `quorum-chaos.long.test.ts`. */
import { it } from 'vitest'
import { expectSafetyUnderChaos } from './chaos.ts'

it('the quorum loses no acknowledged change and has one controller per epoch', () =>
  expectSafetyUnderChaos([1, 2, 3]))
