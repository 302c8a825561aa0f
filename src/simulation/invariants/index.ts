/** All invariants by name. Each returns a description of every violation in the history. */

import { delayedCommitsOnlyRepeat } from '../delayed-commits.ts'
import type { History } from '../history.ts'
import { corruptionInvariants } from './corruption.ts'
import { noEarlyDelivery } from './delayed-delivery.ts'
import {
  atLeastOnceDelivery,
  committedOffsetsDurable,
  consumersSurvive,
  noGroupRewind,
  noStaleGenerationCommits,
  oneOwnerPerGeneration,
  oneOwnerPerPartition,
  orderlyHandovers,
  rebalancesComplete,
} from './groups.ts'
import { kafkajsGroupInvariants } from './kafkajs-groups.ts'
import { legacyAcksAreTrue, legacyProducersSurvive, legacySendsAreKept } from './kafkajs-sends.ts'
import { kafkajsTransactionInvariants } from './kafkajs-transactions.ts'
import { liveness } from './liveness.ts'
import { snapshotsMatchMetadataLog } from './metadata-snapshots.ts'
import { noAddedRecords } from './no-added-records.ts'
import {
  commitInOwnEpoch,
  committedMetadataDurable,
  linearizableMetadata,
  metadataSyncedBeforeAck,
  noUnsolicitedVotes,
  oneLeaderPerEpoch,
  oneVotePerEpoch,
  votesSyncedBeforeSent,
} from './quorum.ts'
import {
  consistentOffsets,
  monotonicReads,
  noAbortedReads,
  noDirtyReads,
  noDuplicate,
  noLostWrites,
  noPhantom,
  offsetsContiguous,
  producerOrder,
  retryingProducersSucceed,
} from './records.ts'
import { cleanElections } from './replication/clean-elections.ts'
import { isrCompleteness } from './replication/isr-completeness.ts'
import { isrExpansionsProposed } from './replication/isr-expansions-proposed.ts'
import { logMatching } from './replication/log-matching.ts'
import { minIsrDurability } from './replication/min-isr-durability.ts'
import { monotonicHighWatermark } from './replication/monotonic-high-watermark.ts'
import { monotonicLeaderEpochs } from './replication/monotonic-leader-epochs.ts'
import { noCommittedTruncation } from './replication/no-committed-truncation.ts'
import { noStaleLeaderAcks } from './replication/no-stale-leader-acks.ts'
import { proposedIsrCompleteness } from './replication/proposed-isr-completeness.ts'
import { replicasEqual } from './replication/replicas-equal.ts'
import { sameCommittedState } from './replication/same-committed-state.ts'
import { writableDuringFault } from './replication/writable-during-fault.ts'
import { shareInvariants } from './share.ts'
import { checkpointsMatchLog } from './storage/checkpoints-match-log.ts'
import { cleanupBelowHighWatermark } from './storage/cleanup-below-high-watermark.ts'
import { compactionKeepsLatest } from './storage/compaction-keeps-latest.ts'
import { deletedRecordsStayDeleted } from './storage/deleted-records-stay-deleted.ts'
import { dropsFollowUploads } from './storage/drops-follow-uploads.ts'
import { indexesMatchSegments } from './storage/indexes-match-segments.ts'
import { logStartIsJustified } from './storage/log-start-is-justified.ts'
import { noEarlyRetention } from './storage/no-early-retention.ts'
import { timestampLookupsMatch } from './storage/timestamp-lookups-match.ts'
import { transactionInvariants } from './transactions.ts'

type Invariants = Readonly<Record<string, (history: History) => string[]>>

/** These also hold for a run that did not recover. */
export const invariantsWithoutFinalState: Invariants = {
  'a wrong clock deletes no records': noEarlyRetention,
  'writable during a lasting fault': writableDuringFault,
  ...corruptionInvariants,
  liveness,
}

export const invariants: Invariants = {
  'no lost writes': noLostWrites,
  'no phantom records': noPhantom,
  'offsets are consistent': consistentOffsets,
  'offsets are contiguous': offsetsContiguous,
  'producer order is preserved': producerOrder,
  'no duplicates': noDuplicate,
  'no record is stored more often than its client sent it': noAddedRecords,
  'no aborted reads': noAbortedReads,
  'retrying producers succeed': retryingProducersSucceed,
  'resolved sends of kafkajs are kept': legacySendsAreKept,
  'acks to kafkajs are true': legacyAcksAreTrue,
  'kafkajs producers survive faults': legacyProducersSurvive,
  'reads are monotonic and skip nothing': monotonicReads,
  'no delayed record is read early': noEarlyDelivery,
  'no dirty reads': noDirtyReads,
  'high watermarks are monotonic': monotonicHighWatermark,
  'timestamp lookups match the log': timestampLookupsMatch,
  'deleted records stay deleted': deletedRecordsStayDeleted,
  'only retention and DeleteRecords move the log start': logStartIsJustified,
  'compaction keeps the latest value': compactionKeepsLatest,
  'cleanup stays below the high watermark': cleanupBelowHighWatermark,
  'segments are dropped only after their upload': dropsFollowUploads,
  'replicas are equal': replicasEqual,
  'replicas give the same read_committed state': sameCommittedState,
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
  'metadata snapshots match the log': snapshotsMatchMetadataLog,
  'metadata changes are linearizable': linearizableMetadata,
  'committed offsets are durable': committedOffsetsDurable,
  'delayed commits only repeat records': ({ delayed }) => delayedCommitsOnlyRepeat(delayed),
  'one partition owner per generation': oneOwnerPerGeneration,
  'one owner per partition': oneOwnerPerPartition,
  'handovers are orderly': orderlyHandovers,
  'no commits from stale generations': noStaleGenerationCommits,
  'rebalances complete': rebalancesComplete,
  'at-least-once delivery': atLeastOnceDelivery,
  'groups resume at their committed offsets': noGroupRewind,
  'group consumers survive faults': consumersSurvive,
  ...transactionInvariants,
  ...kafkajsTransactionInvariants,
  ...shareInvariants,
  ...kafkajsGroupInvariants,
  ...invariantsWithoutFinalState,
}
