/** Sends the changes of a share group's state to the share coordinators. */
import type { GroupEvent, ShareStateChange } from '../../../coordination/groups/decision.ts'
import { errorCode } from '../../../protocol/errors.ts'
import type { PartitionResult, SharePersister } from '../share/persister.ts'

export interface ShareStateOutcome {
  /** For every partition of the change. */
  readonly results: readonly PartitionResult[]
  /** Reports the outcome to the group. */
  readonly event: GroupEvent
}

export async function sendShareStateChange(
  persister: Pick<SharePersister, 'initialize' | 'delete'>,
  { groupId, stateEpoch, ...change }: ShareStateChange,
): Promise<ShareStateOutcome> {
  const [initializations, deletions] = await Promise.all([
    persister.initialize(
      groupId,
      change.initialize.map((partition) => ({ ...partition, stateEpoch })),
    ),
    persister.delete(groupId, change.delete),
  ])
  // A fenced partition has state from a later epoch.
  const initialized = initializations.filter(
    (result) => result.errorCode === 0 || result.errorCode === errorCode.FENCED_STATE_EPOCH,
  )
  const deletedTopicIds = new Set(deletions.map(({ topicId }) => topicId))
  for (const result of deletions) if (result.errorCode !== 0) deletedTopicIds.delete(result.topicId)
  return {
    results: [...initializations, ...deletions],
    event: { type: 'share-state-changed', groupId, initialized, deletedTopicIds },
  }
}
