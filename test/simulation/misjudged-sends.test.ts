/** The exemption for a send that crosses the close of an idle connection covers no other send. */
import { expect, it } from 'vitest'
import { MisjudgedSends } from '../../src/simulation/workload/kafkajs/misjudged-sends.ts'

it.each([
  { hasGateway: false, idleMs: 300, mayRepeat: true },
  { hasGateway: false, idleMs: 299, mayRepeat: false },
  { hasGateway: true, idleMs: 300, mayRepeat: false },
])('a closed request may be repeated, and never lost: %j', ({ hasGateway, idleMs, mayRepeat }) => {
  let nowMs = 0
  const sends = new MisjudgedSends({ monotonicMs: () => nowMs }, hasGateway)
  sends.onSent(1, ['earlier'], false)
  sends.onAcknowledged(1)
  nowMs += idleMs
  sends.onSent(1, ['closed'], false)
  sends.onClosed(1, ['closed'])

  expect({
    earlier: sends.hasCrossedClose(['earlier']),
    mayRepeat: sends.hasCrossedClose(['closed']),
    mayLose: sends.includes(['closed']),
  }).toEqual({ earlier: false, mayRepeat, mayLose: false })
})
