/** A coordinator loads the whole log or nothing. */
import { expect, it } from 'vitest'
import { groupStateMachine } from '../../../../src/broker/coordinators/groups/group-state-machine.ts'
import { type LoadResult, loadState } from '../../../../src/broker/coordinators/runtime/loader.ts'
import { committedOffset, type GroupsState } from '../../../../src/coordination/groups/state.ts'
import { buildBatch } from '../../../../src/protocol/records/builder.ts'
import { encodeGroupRecord } from '../../../../src/protocol/stored/groups.ts'
import { StoryHost } from '../../../coordination/groups/story-host.ts'
import { sizedBatch } from '../../../storage/support/batches.ts'
import { ManagedWorld } from '../../../storage/support/managed-world.ts'

const { context } = new StoryHost({ decided() {}, replied() {}, timerFired() {}, lost() {} })

function loaded(world: ManagedWorld): LoadResult<GroupsState> | null {
  let outcome: LoadResult<GroupsState> | null = null
  loadState(
    world.log(),
    world.clock,
    groupStateMachine(() => context),
    (found) => {
      outcome = found
    },
  )
  world.settle()
  return outcome
}

it('fails on a corrupt log instead of rolling offsets back', async () => {
  const world = await ManagedWorld.started()
  world.create()
  expect(loaded(world)).toMatchObject({ ok: true })
  world.log().append(sizedBatch(400), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
  await world.stop()
  // Overwrite the batch length.
  world.disk.corrupt('/data/t-0/00000000000000000000.log', 8, Buffer.alloc(4))
  await world.start()
  expect(world.log().logEndOffset).toBe(1)
  expect(loaded(world)).toMatchObject({ ok: false, isRetriable: true })
})

it('skips records of retired and future types', async () => {
  const world = await ManagedWorld.started()
  world.create()
  const value = { offset: 5n, metadata: '', commitTimestamp: 1n, expireTimestamp: -1n }
  const committed = encodeGroupRecord(
    { type: 'OffsetCommit', key: { group: 'g', topic: 'orders', partition: 0 }, value },
    1,
  )
  // Type 18 held the partitions of Streams groups before their release.
  const left = { key: Buffer.from('0012026700', 'hex'), value: Buffer.from('00000100', 'hex') }
  const batch = buildBatch([left, committed].map((record) => ({ ...record, timestampMs: 0 })))
  world.log().append(batch, { origin: 'client', leaderEpoch: 0, nowMs: 0 })
  world.settle()
  const outcome = loaded(world)
  expect(outcome).toMatchObject({ ok: true })
  expect(outcome?.ok && committedOffset(outcome.state, 'g', 'orders', 0)?.offset).toBe(5n)
})
