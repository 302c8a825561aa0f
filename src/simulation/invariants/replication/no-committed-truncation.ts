/**
 * A replica never loses a committed record that it has synced, even if it could fetch the record again.
 *
 * A replica that a reassignment removed or a fault shortened is exempt until it rejoins the ISR. One outside the ISR that ends below what another has purged
 * may have missed a tombstone, and may restart from an empty log. The leader epochs of the final log identify the
 * committed records, since a deposed leader must truncate its divergent ones.
 */
import { partitionName } from '../../../common/partitions.ts'
import { topicByName } from '../../../coordination/metadata/image/image.ts'
import { LEADER_EPOCH_FILE } from '../../../storage/log/metadata-files.ts'
import type { Alteration } from '../../corruption-history.ts'
import { endOf, type History, type MetadataState, type ReplicaObservation } from '../../history.ts'
import { committedAt, committedByPartition } from '../committed.ts'
import { afterAlteration, afterLoss, afterRemoval } from '../exemptions.ts'
import { batchAt, metadataAt } from '../lookups.ts'

export function noCommittedTruncation(history: History): string[] {
  const violations: string[] = []
  const hasLoss = afterLoss(history)
  const committed = committedByPartition(
    history.sends,
    history.reads,
    history.keyedSends,
    history.highWatermarks,
  )
  const epochs = new EpochStarts(history)
  const isRemoved = afterRemoval(history)
  const { alterations } = history.corruption
  const isAltered = afterAlteration(history, alterations)
  const hasLostEpochs = afterAlteration(
    history,
    alterations.filter((one) => overlapsEpochFlip(history, one)),
  )

  /** The committed end offset that each disk has held. */
  const kept = new Map<string, number>()
  const purged = new Map<string, number>()
  const previous = new Map<
    string,
    { readonly replica: ReplicaObservation; readonly state: MetadataState | undefined }
  >()
  const stateAt = metadataAt(history.metadataStates)

  for (const { atMs, replicas } of history.observations) {
    const state = stateAt(atMs)
    for (const replica of replicas.filter(({ purgedOffset }) => purgedOffset !== undefined)) {
      purged.set(
        partitionName(replica),
        Math.max(purged.get(partitionName(replica)) ?? 0, replica.purgedOffset ?? 0),
      )
      epochs.observe(replica)
    }
    for (const replica of replicas) {
      const { node, directoryId, isIntact } = replica
      const key = partitionName(replica)
      const disk = `${key} on node ${node} (${directoryId})`
      if (hasLoss(replica, atMs) || isRemoved(replica, atMs)) {
        kept.delete(disk)
        continue
      }
      if (directoryId === null || !isIntact) continue
      const before = kept.get(disk) ?? 0
      const endOffset = endOf(replica)
      const last = previous.get(disk)
      previous.set(disk, { replica, state })
      const isNewCopy =
        endOffset < before &&
        (before < (purged.get(key) ?? 0) ||
          (isAltered(replica, atMs) && replica.purgedOffset !== undefined) ||
          hasLostEpochs(replica, atMs)) &&
        (replica.count === 0 || replica.firstFileId !== last?.replica.firstFileId) &&
        !(isInIsr(state, replica) && isInIsr(last?.state, replica))
      if (endOffset < before && !isNewCopy)
        violations.push(`${disk} held offset ${before - 1} but ended at ${endOffset} at ${atMs} ms`)
      const known = Math.min(endOffset, committedAt(committed.get(key) ?? [], atMs))
      if (endOffset < before || epochs.hasFinal(replica, known - 1)) kept.set(disk, known)
    }
  }
  return violations
}

/**
 * Like a compacted log with an altered batch, a log that has lost its epoch checkpoint too may be set aside. If an epoch began in the
 * destroyed batches, nothing shows that the other replicas' are the same.
 */
function overlapsEpochFlip({ corruption }: History, { node, topicPartition, atMs }: Alteration): boolean {
  return corruption.alteredFiles.some(
    (file) =>
      file.node === node &&
      file.untilMs > atMs &&
      file.path.endsWith(`/${topicPartition}/${LEADER_EPOCH_FILE}`),
  )
}

function isInIsr(state: MetadataState | undefined, { topic, partition, node }: ReplicaObservation): boolean {
  return (
    state !== undefined &&
    topicByName(state.image, topic)?.partitions.get(partition)?.isr.includes(node) === true
  )
}

/**
 * Where each leader epoch began, by the final replicas. Compaction may have removed an epoch's first records before all of
 * them were copied, so the batches that a compacted partition held earlier count too.
 */
class EpochStarts {
  /** By partition and epoch. */
  readonly #starts = new Map<string, Map<number, number>>()

  constructor({ stoppedReplicas }: History) {
    for (const replica of stoppedReplicas)
      for (const { epoch, startOffset } of replica.epochs)
        this.#add(partitionName(replica), epoch, startOffset)
  }

  observe(replica: ReplicaObservation): void {
    let previous = -1
    for (const { leaderEpoch, baseOffset } of replica.batches.slice(0, replica.count)) {
      if (leaderEpoch !== previous) this.#add(partitionName(replica), leaderEpoch, baseOffset)
      previous = leaderEpoch
    }
  }

  /** Whether the replica's record at `offset` is the one in the final log. */
  hasFinal(replica: ReplicaObservation, offset: number): boolean {
    let latest = -1
    for (const [epoch, startOffset] of this.#starts.get(partitionName(replica)) ?? [])
      if (startOffset <= offset) latest = Math.max(latest, epoch)
    return batchAt(replica.batches, offset, replica.count)?.leaderEpoch === latest
  }

  #add(key: string, epoch: number, offset: number): void {
    const starts = this.#starts.get(key) ?? new Map<number, number>()
    this.#starts.set(key, starts.set(epoch, Math.min(starts.get(epoch) ?? offset, offset)))
  }
}
