import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { StateWriter } from '../../../src/broker/share/state-writer.ts'
import { SharePartition } from '../../../src/coordination/share/partition/share-partition.ts'
import { errorCode } from '../../../src/protocol/errors.ts'

function setUp() {
  const state = new SharePartition(0, [])
  const writes = []
  const clock = { endOfTurn: queueMicrotask, schedule: (_ms, callback) => setImmediate(callback) }
  const write = ({ stateBatches }) =>
    new Promise((resolve) =>
      writes.push({
        offsets: stateBatches.map(({ firstOffset }) => firstOffset),
        end: (code: number) => resolve({ errorCode: code, errorMessage: null }),
      }),
    )
  const writer = new StateWriter(clock, state, { write, onWritten() {} })
  const results: string[] = []
  const change = async (offset: number): Promise<void> => {
    state.skip(offset, offset)
    void writer.whenDurable().then((error) => results.push(`${offset}: ${error?.errorCode ?? 0}`))
    await nextTurn()
  }
  const end = async (index: number, code: number): Promise<void> => {
    writes[index].end(code)
    await nextTurn()
    await nextTurn()
  }
  return { writer, writes, results, change, end }
}

it('confirms a change only with the write that has it, and batches those that wait', async () => {
  const { writes, results, change, end } = setUp()
  for (const offset of [2, 4, 6]) await change(offset)
  await end(0, 0)
  expect([results, writes.map(({ offsets }) => offsets)]).toEqual([['2: 0'], [[2], [4, 6]]])
})

it('fails the waiting requests without a coordinator, and writes their changes again', async () => {
  const { writer, writes, results, change, end } = setUp()
  for (const offset of [2, 4]) await change(offset)
  await end(0, errorCode.COORDINATOR_NOT_AVAILABLE)
  expect([results, writer.isStalled, writes[1].offsets]).toEqual([['2: 15', '4: 15'], true, [2, 4]])
  await end(1, 0)
  expect([writer.isStalled, writer.isIdle]).toEqual([false, true])
})

it('does not confirm a write that completes after the close', async () => {
  const { writer, results, change, end } = setUp()
  await change(2)
  writer.close({ errorCode: errorCode.NOT_LEADER_OR_FOLLOWER, errorMessage: null })
  await end(0, 0)
  expect(results).toEqual(['2: 6'])
})
