/** Shows that the invariants of kafkajs transactions fail on hand-made histories, and accept what the manual allows. */
import { expect, it } from 'vitest'
import { History } from '../../../src/simulation/history.ts'
import { kafkajsTransactionInvariants } from '../../../src/simulation/invariants/kafkajs-transactions.ts'
import { violated } from './valid-history.ts'

const [WHOLE, GO_ON] = Object.keys(kafkajsTransactionInvariants)
const COMMITTED = {
  application: 'shop',
  labels: [],
  hasOffset: false,
  isExact: true,
  outcome: 'committed',
  phase: 'faults',
  error: null,
}

/** A transaction with the records `a` and `b`, and then one that commits. */
function historyOf(first, visible: string, offset = -1): History {
  const history = new History()
  history.kafkajs.transactions.push(
    { ...COMMITTED, serial: 0, labels: ['a', 'b'], ...first },
    { ...COMMITTED, serial: 1 },
  )
  history.kafkajs.committedLabels.push(...visible)
  history.kafkajs.committedOffsets.set('shop', offset)
  return history
}

it.each([
  ['committed', 'ab', []],
  ['committed', 'a', [WHOLE]],
  ['committed', '', [WHOLE]],
  ['committed', 'abb', [WHOLE]],
  ['aborted', '', []],
  ['aborted', 'ab', [WHOLE]],
  ['unknown', '', []],
  ['unknown', 'ab', []],
  ['unknown', 'b', [WHOLE]],
])('judges a transaction that is %s and shows "%s"', (outcome, visible, violations) => {
  expect(violated(historyOf({ outcome }, visible))).toEqual(violations)
})

it('allows a repeated record only if kafkajs itself can repeat it', () => {
  expect(violated(historyOf({ isExact: false }, 'abb'))).toEqual([])
  expect(violated(historyOf({ isExact: false }, 'bb'))).toEqual([WHOLE])
})

it('demands that the offset has the outcome of the records', () => {
  const first = { outcome: 'unknown', hasOffset: true }
  expect(violated(historyOf(first, 'ab', 0))).toEqual([])
  expect(violated(historyOf(first, 'ab', -1))).toEqual([WHOLE])
  expect(violated(historyOf(first, '', 0))).toEqual([WHOLE])
})

it('reports a failure in a planned move, and an application that never commits again', () => {
  const failed = { outcome: 'aborted', error: 'NOT_COORDINATOR' }
  expect(violated(historyOf({ ...failed, phase: 'planned moves' }, ''))).toEqual([GO_ON])

  const history = historyOf(failed, '')
  expect(violated(history)).toEqual([])
  history.kafkajs.transactions.pop()
  expect(violated(history)).toEqual([GO_ON])
})
