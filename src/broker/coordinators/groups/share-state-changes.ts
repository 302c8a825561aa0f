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

/** A fenced partition has state from a later epoch, so repeating the change would not help. */
function isSettled(result: PartitionResult): boolean {
  return result.errorCode === 0 || result.errorCode === errorCode.FENCED_STATE_EPOCH
}

export async function sendShareStateChange(
  persister: Pick<SharePersister, 'initialize' | 'delete' | 'findMissing'>,
  { groupId, stateEpoch, ...change }: ShareStateChange,
): Promise<ShareStateOutcome> {
  const atEpoch = <Partition>(partition: Partition) => ({ ...partition, stateEpoch })
  const [initializations, deletions, missing] = await Promise.all([
    persister.initialize(groupId, change.initialize.map(atEpoch)),
    persister.delete(groupId, change.delete.map(atEpoch)),
    persister.findMissing(groupId, change.verify ?? []),
  ])

  const initialized = initializations.filter(isSettled)
  const deletedTopicIds = new Set(deletions.map(({ topicId }) => topicId))
  for (const result of deletions) if (!isSettled(result)) deletedTopicIds.delete(result.topicId)
  return {
    results: [...initializations, ...deletions],
    event: { type: 'share-state-changed', groupId, initialized, deletedTopicIds, missing, stateEpoch },
  }
}
