/** Shows a Sluice coordinator that a member reads on without commits, so that its group no longer returns to its start offsets. */
import { bestEffort } from '../../common/errors.ts'
import { reportPositions as api } from '../../protocol/extensions/groups/commitless-reads.ts'
import type { Cluster } from '../cluster.ts'
import type { GroupMetadata } from '../types.ts'
import { coordinatorError } from './coordinator-link.ts'

const TIMEOUT_MS = 1_000

interface ReadPartition {
  readonly topicId: string | null
  readonly partition: number
  readonly firstRecordOffset: number | null
  readonly finishedOffset: number
  readonly committedOffset: number
}

/** Call periodically, and before the member gives up partitions. Never rejects: without the report, the group only repeats records. */
export async function reportPositions(
  cluster: Cluster,
  { groupId, memberId }: GroupMetadata,
  partitions: readonly ReadPartition[],
): Promise<void> {
  // An application that commits each record passes markers without a commit too, so only a finished record counts.
  const positions = partitions.flatMap(
    ({ topicId, partition, firstRecordOffset, finishedOffset, committedOffset }) =>
      topicId === null ||
      firstRecordOffset === null ||
      finishedOffset <= firstRecordOffset ||
      committedOffset >= 0
        ? []
        : { topicId, partition, offset: BigInt(finishedOffset) },
  )
  if (positions.length === 0 || memberId === '') return

  const attempt = (): Promise<void> =>
    cluster.atCoordinator(groupId, async (node) => {
      const connection = await cluster.connection(node)
      if (connection.versionOf(api) === null) return
      const body = { groupId, memberId, positions }
      const { errorCode } = await connection.request(api, body, { timeoutMs: TIMEOUT_MS })
      if (errorCode !== 0) throw coordinatorError(cluster, groupId, errorCode)
    })
  // The second attempt finds a coordinator that has moved.
  await bestEffort(attempt().catch(attempt))
}
