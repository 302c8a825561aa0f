/** Converts one partition of a Fetch response or of a push for the follower's state machine. */
import type { LeaderResponse } from '../../coordination/replication/follower-events.ts'
import type { FetchResponse } from '../../protocol/messages/fetch.ts'
import { hasReachedEpoch, type LogRestart, readPurgeMark, readRestart } from '../fetch/follower-tags.ts'

type FetchedPart = FetchResponse['responses'][number]['partitions'][number]

/** A push has neither an error nor a diverging epoch. */
export type PartitionResponse = Partial<Pick<FetchedPart, 'errorCode' | 'divergingEpoch'>> &
  Pick<
    FetchedPart,
    'highWatermark' | 'lastStableOffset' | 'logStartOffset' | 'records' | '_unknownTaggedFields'
  >

export function leaderResponseOf(
  part: PartitionResponse,
): LeaderResponse & { readonly restart: LogRestart | null } {
  const { errorCode = 0, divergingEpoch: diverging } = part
  const hasDiverged = diverging !== undefined && diverging.endOffset >= 0n
  return {
    errorCode,
    highWatermark: Number(part.highWatermark),
    isHighWatermarkCurrent: part.lastStableOffset >= 0n,
    logStartOffset: Number(part.logStartOffset),
    divergingEpoch: hasDiverged ? { epoch: diverging.epoch, endOffset: Number(diverging.endOffset) } : null,
    hasRecords: part.records !== null && part.records.length > 0,
    hasReachedEpoch: hasReachedEpoch(part._unknownTaggedFields),
    purgeMark: readPurgeMark(part._unknownTaggedFields),
    restart: readRestart(part._unknownTaggedFields),
  }
}
