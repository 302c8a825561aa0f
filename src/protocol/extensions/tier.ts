/** UpdateTiers (1008): a broker commits what the partitions that it leads have in tiered storage. */
import { array, bool, int16, int32, string, struct, uuid, type Value } from '../schema/field.ts'
import { api } from '../schema/message.ts'

export const updateTiers = api({
  key: 1_008,
  name: 'UpdateTiers',
  versions: [0, 0],
  flexibleSince: 0,
  listeners: ['controller'],
  request: {
    brokerId: int32(),
    // The prefix under which the broker writes. The first request that names one sets it.
    ownerId: string({ nullable: true }),
    // Nothing is left under the prefix.
    releasesOwner: bool(),
    // Replaces the broker's last one.
    problem: string({ nullable: true }),
    changes: array(
      struct({
        topicId: uuid(),
        partition: int32(),
        leaderEpoch: int32(),
        // States as JSON. Null is none.
        before: string({ nullable: true }),
        after: string({ nullable: true }),
      }),
    ),
  },
  response: {
    errorCode: int16(),
    errorMessage: string({ nullable: true }),
    // One for each change.
    errorCodes: array(int16(), { default: [] }),
  },
})

export type UpdateTiersRequest = Value<typeof updateTiers.request>
export type UpdateTiersResponse = Value<typeof updateTiers.response>
