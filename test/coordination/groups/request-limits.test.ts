/** Limits on the CPU time and memory that one group request can cost. */
import { expect, it } from 'vitest'
import { applyDecision } from '../../../src/coordination/groups/apply.ts'
import { decide } from '../../../src/coordination/groups/decide.ts'
import { requestedGroups } from '../../../src/coordination/groups/describe/offset-fetch.ts'
import { emptyGroups, type GroupsState } from '../../../src/coordination/groups/state.ts'
import { coordinationLimits } from '../../../src/coordination/limits.ts'
import { errorCode } from '../../../src/protocol/errors.ts'
import { ZERO_UUID } from '../../../src/protocol/uuid.ts'
import { StoryHost } from './story-host.ts'

const { context } = new StoryHost({ decided() {}, replied() {}, timerFired() {}, lost() {} })

let nameReads = 0

function join(state: GroupsState, clientId: string, protocolNames: readonly string[], apiVersion = 3) {
  const request = {
    groupId: 'g',
    memberId: '',
    groupInstanceId: null,
    sessionTimeoutMs: 10_000,
    rebalanceTimeoutMs: 10_000,
    protocolType: 'consumer',
    protocols: protocolNames.map((name) => ({
      get name() {
        nameReads++
        return name
      },
      metadata: Buffer.alloc(0),
    })),
    reason: null,
  }
  const asked = { token: 1, apiVersion, clientId, clientHost: '/1.2.3.4', newMemberUuid: clientId }
  const decision = decide(state, { type: 'join-group', ...asked, request }, context)
  return { state: applyDecision(state, decision, 0n), refusal: decision.replies[0]?.body }
}

it('limits the number of protocols per member', () => {
  const names = (prefix: string) => Array.from({ length: 8_000 }, (_, index) => `${prefix}${index}`)
  const first = join(emptyGroups, 'a', names('a'))
  nameReads = 0
  const second = join(first.state, 'b', names('b'))
  // Comparing the two members' lists would read each name thousands of times.
  expect(nameReads).toBeLessThanOrEqual(8_000)
  const refused = { errorCode: errorCode.INCONSISTENT_GROUP_PROTOCOL }
  expect([first.refusal, second.refusal]).toMatchObject([refused, refused])
  expect(join(emptyGroups, 'c', ['range', 'cooperative-sticky']).refusal).toBeUndefined()
})

it('rejects a member id that is too long to encode', () => {
  const longest = 'c'.repeat(32_767)
  expect(join(emptyGroups, longest, ['range']).refusal).toMatchObject({
    errorCode: errorCode.INVALID_REQUEST,
  })
})

it('looks up a repeated partition once', () => {
  const topic = { name: 'orders', topicId: ZERO_UUID }
  const topics = [[0, 1, 0], [1]].map((partitionIndexes) => ({ ...topic, partitionIndexes }))
  const asked = (groups: readonly string[], apiVersion: number) => {
    const member = { memberId: null, memberEpoch: -1 }
    const request = {
      groupId: 'g',
      topics,
      groups: groups.map((groupId) => ({ groupId, ...member, topics })),
      requireStable: false,
    }
    return requestedGroups(request, apiVersion).map((group) =>
      group.topics?.flatMap(({ partitionIndexes }) => partitionIndexes),
    )
  }
  expect(asked([], 7)).toEqual([[0, 1]])
  expect(asked(['g', 'h', 'g'], 9)).toEqual([[0, 1], [0, 1], []])
})

it('limits the number of pending member ids', () => {
  const { pendingMembersPerGroupMax } = coordinationLimits
  let { state } = join(emptyGroups, 'first', ['range'], 9)
  for (let index = 0; index < pendingMembersPerGroupMax; index++)
    state = join(state, `client-${index}`, ['range'], 9).state
  const last = join(state, 'last', ['range'], 9)
  expect(last.refusal).toMatchObject({ errorCode: errorCode.MEMBER_ID_REQUIRED })
  const pending = last.state.groups.get('g')?.pendingMembers
  expect(pending?.size).toBe(pendingMembersPerGroupMax)
  expect(pending?.has('last-last')).toBe(true)
})
