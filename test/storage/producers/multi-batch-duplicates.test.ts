/** An append with several batches of an idempotent producer, some of which are duplicates. */
import { expect, it } from 'vitest'
import { testBatch } from '../support/batches.ts'
import { ManagedWorld } from '../support/managed-world.ts'

const OPTIONS = { origin: 'client', leaderEpoch: 0, nowMs: 0 } as const

function batch(baseSequence: number): Buffer {
  return testBatch({ producerId: 7n, producerEpoch: 0, baseSequence })
}

it('acknowledges several duplicate batches only if all are in the log', async () => {
  const world = await ManagedWorld.started()
  const log = world.create()
  log.append(Buffer.concat([batch(0), batch(1)]), OPTIONS)
  const again = log.append(Buffer.concat([batch(0), batch(1)]), OPTIONS)
  expect(again).toMatchObject({ ok: true, duplicate: true, baseOffset: 0, lastOffset: 1 })
  const withNew = log.append(Buffer.concat([batch(1), batch(2)]), OPTIONS)
  expect([withNew.ok, log.logEndOffset]).toEqual([false, 2])
  expect(log.append(batch(2), OPTIONS)).toMatchObject({ ok: true, baseOffset: 2 })
})
