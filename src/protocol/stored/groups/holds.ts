/** Sluice's own record in `__consumer_offsets`: what an operator keeps from a group's members. Kafka and earlier releases skip its type. */
import { array, bool, int32, int64, string, struct, type Value } from '../../schema/field.ts'
import { message } from '../../schema/message.ts'

export const pause = struct({
  /** Null for every topic, also those that the group subscribes to later. */
  topic: string({ nullable: true }),
  principal: string(),
  clientHost: string(),
  sinceMs: int64(),
  /** -1 if only an operator ends it. */
  untilMs: int64(),
})

export const groupHoldsKey = message({
  name: 'GroupHoldsKey',
  versions: [0, 0],
  fields: { groupId: string() },
})

export const groupHoldsValue = message({
  name: 'GroupHoldsValue',
  versions: [0, 0],
  flexibleSince: 0,
  fields: {
    pauses: array(pause),
    moved: array(struct({ topic: string(), partitions: array(int32()) })),
    needsRebalance: bool(),
  },
})
export type GroupHoldsValue = Value<typeof groupHoldsValue>
export type Pause = GroupHoldsValue['pauses'][number]
