/** Joins a streams group as Kafka Streams would, so that there is one to describe. */
import { streamsGroupHeartbeat } from '../../../src/protocol/messages/streams-group-heartbeat.ts'
import { RawConnection } from '../../cluster/support/raw-connection.ts'
import { streamsJoin, subtopology } from '../../cluster/support/typical/streams-groups.ts'
import { until } from '../../support/wait.ts'

/** `address` is the only broker, and its coordinator must be loaded. Resolves when the member has tasks. */
export async function joinStreamsGroup(address: string, groupId: string, topic: string): Promise<void> {
  const raw = await RawConnection.open(Number(address.split(':')[1]))
  let request = streamsJoin(groupId, [subtopology('0', { sourceTopics: [topic] })], 'member')
  await until('an assignment', 30_000, async () => {
    const response = await raw.request(streamsGroupHeartbeat, 0, request)
    if (response.errorCode === 0)
      request = {
        groupId,
        memberId: 'member',
        memberEpoch: response.memberEpoch,
        endpointInformationEpoch: 0,
      }
    return response.activeTasks?.length > 0
  }).finally(() => raw.close())
}
