/** All invariants by name. Each returns a description of every violation in the history. */
import type { History } from '../history.ts'
import { metadataSyncedBeforeAck } from './accepted-metadata-is-on-disk.ts'
import { minIsrDurability } from './acknowledged-on-enough-disks.ts'
import { liveness } from './comes-about-in-time.ts'
import { committedOffsetsDurable } from './committed-offsets-stay.ts'
import { compactionKeepsLatest } from './compaction-keeps-the-last.ts'
import { linearizableMetadata } from './confirmed-metadata-stays.ts'
import { deletedRecordsStayDeleted } from './deleted-stays-deleted.ts'
import { noStaleLeaderAcks } from './deposed-leaders-acknowledge-nothing.ts'
import { noCommittedTruncation } from './disks-keep-what-is-committed.ts'
import { cleanElections } from './elections-are-clean.ts'
import { monotonicHighWatermark } from './ends-never-step-back.ts'
import { atLeastOnceDelivery } from './groups-miss-nothing.ts'
import { noGroupRewind } from './groups-never-step-back.ts'
import { indexesMatchSegments } from './indexes-agree.ts'
import { monotonicLeaderEpochs } from './leader-epochs-grow.ts'
import { commitInOwnEpoch } from './leaders-commit-their-own-epoch.ts'
import { isrExpansionsProposed } from './newcomers-were-proposed.ts'
import { noLostWrites } from './no-acked-loss.ts'
import { noDuplicate } from './no-duplicate.ts'
import { noPhantom } from './no-phantom.ts'
import { offsetsContiguous } from './offsets-contiguous.ts'
import { consistentOffsets } from './offsets-name-one-record.ts'
import { logMatching } from './one-batch-at-a-place.ts'
import { oneLeaderPerEpoch } from './one-leader-in-a-term.ts'
import { oneOwnerPerGeneration } from './one-owner-in-a-generation.ts'
import { oneVotePerEpoch } from './one-vote-in-a-term.ts'
import { cleanupBelowHighWatermark } from './only-what-is-committed-goes.ts'
import { noUnsolicitedVotes } from './only-who-is-asked-votes.ts'
import { retryingProducersSucceed } from './patient-producers-succeed.ts'
import { producerOrder } from './producer-order.ts'
import { proposedIsrCompleteness } from './proposed-are-complete.ts'
import { committedMetadataDurable } from './quorum-keeps-what-it-committed.ts'
import { consumersSurvive } from './readers-go-on.ts'
import { noDirtyReads } from './reads-are-kept.ts'
import { monotonicReads } from './reads-in-order.ts'
import { rebalancesComplete } from './rebalances-end.ts'
import { noAbortedReads } from './refused-is-not-there.ts'
import { replicasEqual } from './replicas-equal.ts'
import { isrCompleteness } from './replicas-in-sync-are-complete.ts'
import { noStaleGenerationCommits } from './stale-members-commit-nothing.ts'
import { timestampLookupsMatch } from './times-find-their-records.ts'
import { votesSyncedBeforeSent } from './votes-are-recorded.ts'
import { checkpointsMatchLog } from './what-is-derived-agrees.ts'

export const invariants: Readonly<Record<string, (history: History) => string[]>> = {
  'no lost writes': noLostWrites,
  'no phantom records': noPhantom,
  'offsets are consistent': consistentOffsets,
  'offsets are contiguous': offsetsContiguous,
  'producer order is preserved': producerOrder,
  'no duplicates': noDuplicate,
  'no aborted reads': noAbortedReads,
  'retrying producers succeed': retryingProducersSucceed,
  'reads are monotonic and skip nothing': monotonicReads,
  'no dirty reads': noDirtyReads,
  'high watermarks are monotonic': monotonicHighWatermark,
  'timestamp lookups match the log': timestampLookupsMatch,
  'deleted records stay deleted': deletedRecordsStayDeleted,
  'compaction keeps the latest value': compactionKeepsLatest,
  'cleanup stays below the high watermark': cleanupBelowHighWatermark,
  'replicas are equal': replicasEqual,
  'ISR members have all committed records': isrCompleteness,
  'proposed ISR members have all committed records': proposedIsrCompleteness,
  'ISR expansions were proposed': isrExpansionsProposed,
  'log matching': logMatching,
  'leader epochs are monotonic': monotonicLeaderEpochs,
  'checkpoints and snapshots match the log': checkpointsMatchLog,
  'indexes match their segments': indexesMatchSegments,
  'acknowledged records are on min.insync.replicas disks': minIsrDurability,
  'no truncation of committed records': noCommittedTruncation,
  'no unclean elections': cleanElections,
  'no acks from stale leaders': noStaleLeaderAcks,
  'one vote per epoch': oneVotePerEpoch,
  'votes are synced before they are sent': votesSyncedBeforeSent,
  'metadata is synced before it is acknowledged': metadataSyncedBeforeAck,
  'quorum leaders commit in their own epoch': commitInOwnEpoch,
  'no unsolicited votes': noUnsolicitedVotes,
  'one quorum leader per epoch': oneLeaderPerEpoch,
  'committed metadata is durable': committedMetadataDurable,
  'metadata changes are linearizable': linearizableMetadata,
  'committed offsets are durable': committedOffsetsDurable,
  'one partition owner per generation': oneOwnerPerGeneration,
  'no commits from stale generations': noStaleGenerationCommits,
  'rebalances complete': rebalancesComplete,
  'at-least-once delivery': atLeastOnceDelivery,
  'groups resume at their committed offsets': noGroupRewind,
  'group consumers survive faults': consumersSurvive,
  liveness: liveness,
}
