/** The group's side of changes to share state, when the share coordinators fail or the group coordinator reloads. */
import { expect, it } from 'vitest'
import { sendShareStateChange } from '../../../../src/broker/coordinators/groups/group-coordinators.ts'
import { errorCode } from '../../../../src/protocol/errors.ts'
import { idOf, TestCoordinator } from '../consumer/coordinator.ts'

const RETRY_MS = 30_000

class ShareCoordinator extends TestCoordinator {
  join(memberId = 'a', memberEpoch = 0) {
    const request = { memberId, memberEpoch, rackId: null, subscribedTopicNames: ['jobs'] }
    return this.request('share-group-heartbeat', 1, request).assignment?.topicPartitions.flatMap(
      ({ partitions }) => partitions,
    )
  }

  change(type: string, fields) {
    return this.request(type, 0, {}, { groupId: 'g', ...fields })
  }

  /** `codes` are the share coordinators' results, by partition. The `missing` partitions have no state. */
  async complete(change, codes = {}, missing = []) {
    const respond = async (_groupId, partitions) =>
      partitions.map((id) => ({ ...id, errorCode: codes[id.partition] ?? 0 }))
    const findMissing = async (_groupId, partitions) =>
      partitions.filter((id) => missing.includes(id.partition))
    const persister = { initialize: respond, delete: respond, findMissing }
    this.execute((await sendShareStateChange(persister, change)).event)
  }

  get pendingChange() {
    return this.lastDecision.shareStateChange
  }
}

async function initialized() {
  const coordinator = new ShareCoordinator({ jobs: 2 })
  coordinator.join()
  await coordinator.complete(coordinator.pendingChange)
  coordinator.join('a', -1)
  return coordinator
}

it('assigns a partition only once it is initialized, and retries the others', async () => {
  const coordinator = new ShareCoordinator({ jobs: 2 })
  expect(coordinator.join()).toEqual([])
  await coordinator.complete(coordinator.pendingChange, { 1: errorCode.COORDINATOR_NOT_AVAILABLE })
  expect(coordinator.join()).toEqual([0])
  expect(coordinator.pendingChange).toBeUndefined()
  coordinator.advance(RETRY_MS)
  expect(coordinator.pendingChange.initialize).toEqual([
    { topicId: idOf('jobs'), partition: 1, startOffset: -1n },
  ])
  await coordinator.complete(coordinator.pendingChange)
  expect(coordinator.join()).toEqual([0, 1])
})

it('resumes an initialization after a reload, and expires the silent member', async () => {
  const coordinator = new ShareCoordinator({ jobs: 2 })
  coordinator.join()
  coordinator.reload()
  coordinator.advance(0)
  await coordinator.complete(coordinator.pendingChange)
  expect(coordinator.join()).toEqual([0, 1])
  coordinator.reload()
  coordinator.advance(45_000)
  expect(coordinator.state.shareGroups.get('g').members.size).toBe(0)
})

const startOffsets = ({ initialize }) =>
  initialize.map(({ partition, startOffset }) => `${partition}@${startOffset}`)

it('starts only added partitions at offset 0, also when it resumes after a reload', async () => {
  const coordinator = new ShareCoordinator({ jobs: 2 })
  coordinator.join()
  await coordinator.complete(coordinator.pendingChange, { 1: errorCode.COORDINATOR_NOT_AVAILABLE })
  coordinator.setTopic('jobs', 4)
  coordinator.join()
  expect(startOffsets(coordinator.pendingChange)).toEqual(['2@0', '3@0'])
  coordinator.reload()
  coordinator.advance(0)
  expect(startOffsets(coordinator.pendingChange)).toEqual(['1@-1', '2@0', '3@0'])
})

it('does not take the partitions that a reset left out for added ones', async () => {
  const coordinator = new ShareCoordinator({ jobs: 2 })
  const offsets = [{ topicId: idOf('jobs'), partition: 0, startOffset: 7n }]
  await coordinator.complete(coordinator.change('reset-share-state', { offsets }))
  coordinator.reload()
  coordinator.join()
  expect(startOffsets(coordinator.pendingChange)).toEqual(['1@-1'])
})

it('initializes with a higher epoch than a deletion that was resumed while it had members', async () => {
  const coordinator = await initialized()
  coordinator.change('delete-share-state', { topicIds: null })
  coordinator.join()
  coordinator.advance(RETRY_MS)
  const deletion = coordinator.pendingChange
  await coordinator.complete(deletion)
  coordinator.join()
  expect(coordinator.pendingChange.stateEpoch).toBeGreaterThan(deletion.stateEpoch)
})

it.each([
  ['initializes a partition again whose state is missing', false, ['1@-1']],
  ['ignores missing state that was found in an earlier epoch', true, undefined],
])('%s', async (_, isOvertaken, expected) => {
  const coordinator = await initialized()
  coordinator.join()
  coordinator.advance(RETRY_MS)
  const verification = coordinator.pendingChange
  if (isOvertaken) coordinator.join('b')
  await coordinator.complete(verification, {}, [1])
  coordinator.join()
  expect(coordinator.pendingChange && startOffsets(coordinator.pendingChange)).toEqual(expected)
})

it('resets with a higher state epoch, and never resumes a failed reset without its offset', async () => {
  const coordinator = await initialized()
  const { epoch } = coordinator.state.shareGroups.get('g')
  const offsets = [{ topicId: idOf('jobs'), partition: 0, startOffset: 7n }]
  expect(coordinator.change('reset-share-state', { offsets })).toMatchObject({
    stateEpoch: epoch + 1,
    initialize: offsets,
  })
  coordinator.advance(RETRY_MS)
  expect(coordinator.pendingChange).toBeUndefined()
})

it('finishes an interrupted deletion before it initializes the topic again or deletes the group', async () => {
  const coordinator = await initialized()
  const deleteGroup = () => coordinator.change('delete-groups', { groupIds: ['g'] }).results[0].errorCode
  await coordinator.complete(coordinator.change('delete-share-state', { topicIds: null }), {
    0: errorCode.COORDINATOR_NOT_AVAILABLE,
  })
  expect(deleteGroup()).toBe(errorCode.NON_EMPTY_GROUP)
  expect([coordinator.join(), coordinator.pendingChange]).toEqual([[], undefined])
  coordinator.join('a', -1)
  coordinator.reload()
  coordinator.advance(0)
  expect(coordinator.pendingChange.delete).toHaveLength(2)
  await coordinator.complete(coordinator.pendingChange)
  expect(deleteGroup()).toBe(0)
  coordinator.reload()
  expect(coordinator.state.shareGroups.size).toBe(0)
})

it('ignores an initialization that a deletion has overtaken', async () => {
  const coordinator = new ShareCoordinator({ jobs: 1 })
  coordinator.join()
  const late = coordinator.pendingChange
  coordinator.join('a', -1)
  await coordinator.complete(coordinator.change('delete-share-state', { topicIds: null }))
  await coordinator.complete(late)
  expect(coordinator.join()).toEqual([])
  expect(coordinator.pendingChange.initialize).toHaveLength(1)
})
