/** AbsentMembers (1019): a group coordinator lists the members that have not found it since it took over their groups. */
import { array, bool, bytes, int16, int32, string, struct, type Value } from '../schema/field.ts'
import { api } from '../schema/message.ts'

export const absentMembers = api({
  key: 1_019,
  name: 'AbsentMembers',
  versions: [0, 0],
  flexibleSince: 0,
  listeners: ['broker'],
  request: {
    brokerId: int32(),
    // Replaces the list of the broker's previous request.
    members: array(
      struct({
        memberId: string(),
        // The leader epoch of the group's partition of `__consumer_offsets`.
        coordinatorEpoch: int32(),
        clientId: string(),
        clientHost: string(),
        // In the consumer protocol's format.
        assignment: bytes(),
        // Every running broker has named the member in its latest response.
        isUnique: bool(),
      }),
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
export type AbsentMember = AbsentMembersRequest['members'][number]
