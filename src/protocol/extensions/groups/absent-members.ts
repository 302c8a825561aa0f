/** AbsentMembers (1019): a group coordinator lists the kafkajs members that it is waiting for. */
import { array, bool, bytes, int16, int32, int64, string, struct, type Value } from '../../schema/field.ts'
import { api } from '../../schema/message.ts'

/** In a member's positions: the group would resume wherever the member has got to. */
export const ANY_OFFSET = -1n

const member = {
  memberId: string(),
  // The leader epoch of the group's partition of `__consumer_offsets`.
  coordinatorEpoch: int32(),
  clientId: string(),
  clientHost: string(),
  // In the consumer protocol's format.
  assignment: bytes(),
  // Every running broker has named the member in its latest response.
  isUnique: bool(),
}

export const absentMembers = api({
  key: 1_019,
  name: 'AbsentMembers',
  versions: [0, 1],
  flexibleSince: 0,
  listeners: ['broker'],
  // Both lists replace those of the broker's previous request.
  request: {
    brokerId: int32(),
    // They have not found the coordinator since it took over their group.
    members: array(struct(member)),
    // They have not rejoined since a rebalance began.
    rebalancing: array(
      struct({
        ...member,
        generation: int32(),
        // Where the group would resume each partition of the assignment.
        positions: array(struct({ topic: string(), partition: int32(), offset: int64() })),
      }),
      { since: 1, ignorable: true },
    ),
  },
  response: {
    errorCode: int16(),
    // The members whose fetches cannot be confused with those of a present member of this broker's groups.
    uniqueMemberIds: array(string()),
  },
})

export type AbsentMembersRequest = Value<typeof absentMembers.request>
export type AbsentMembersResponse = Value<typeof absentMembers.response>
export type RebalancingMember = AbsentMembersRequest['rebalancing'][number]
export type AbsentMember = AbsentMembersRequest['members'][number] | RebalancingMember
