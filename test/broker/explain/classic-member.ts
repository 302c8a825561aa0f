/** A member of a classic group, for tests that stage rebalances and lag. */
import { ClassicMember } from '../../../src/client/group/classic-member.ts'
import { encodeToBuffer } from '../../../src/protocol/codec/compile.ts'
import {
  consumerProtocolAssignment,
  consumerProtocolSubscription,
} from '../../../src/protocol/consumer-protocol.ts'

const encoded = (schema, value) =>
  Buffer.concat([Buffer.alloc(2), encodeToBuffer(schema, 0, { userData: null, ...value })])

/** It does only what the test tells it to. As the leader, it assigns `partitions` to itself. */
export function classicMember(cluster, options = {}) {
  const timeouts = { sessionTimeoutMs: 600_000, rebalanceTimeoutMs: 20_000 }
  const member = new ClassicMember(cluster, { groupId: 'g', instanceId: null, ...timeouts, ...options })
  const join = (topics = ['orders'], partitions = [0, 1], names = ['range']) =>
    cluster.retrying(() =>
      member.join({
        type: 'consumer',
        protocols: () =>
          names.map((name) => ({ name, metadata: encoded(consumerProtocolSubscription, { topics }) })),
        assign: async () =>
          new Map([
            [
              member.metadata.memberId,
              encoded(consumerProtocolAssignment, { assignedPartitions: [{ topic: topics[0], partitions }] }),
            ],
          ]),
      }),
    )
  return { member, join }
}
