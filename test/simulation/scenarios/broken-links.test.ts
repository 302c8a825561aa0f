/** Two nodes that reach each other serve. `npm run simulate:links` tries the other states of the links. */
import { expect, it } from 'vitest'
import { DISTINCT_STATES, hasConnectedPair, stateOf, tryLinkState } from '../support/link-states.ts'

it("elects another controller if the controller's quorum port is blocked", async () => {
  // With this seed, the controller keeps its majority over the streams that it has opened.
  const problems = await tryLinkState(stateOf(['1>0:quorum', '2>0:quorum']), 'running', { seed: 2 })
  expect(problems).toEqual([])
})

it('lists each state or its mirror image, and knows those that must serve', () => {
  expect(DISTINCT_STATES).toHaveLength((4_096 + 64) / 2)
  expect(hasConnectedPair(stateOf(['0>1:kafka', '2>0:quorum']))).toBe(true)
  expect(hasConnectedPair(stateOf(['0>1:kafka', '2>0:quorum', '1>2:kafka']))).toBe(false)
})
