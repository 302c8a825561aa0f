/**
 * After a graceful shutdown, the leader epoch checkpoint and the producer snapshot match the log. The
 * snapshot holds each producer's last batch, and no batch that the log lacks.
 */
import type { History, StoppedReplica } from '../../history.ts'

export function checkpointsMatchLog({ stoppedReplicas, corruption }: History): string[] {
  return stoppedReplicas.flatMap((replica) => {
    const name = `${replica.topic}-${replica.partition}`
    // A running node does not read these files, so a flipped bit stays until its next start. It must be detectable.
    const isUnreadable = (suffix: string, entries: readonly unknown[]): boolean =>
      entries.length === 0 &&
      corruption.alteredFiles.some(
        ({ node, path }) => node === replica.node && path.includes(`/${name}/`) && path.endsWith(suffix),
      )
    return [
      ...(isUnreadable('leader-epoch-checkpoint', replica.epochs) ? [] : epochMismatches(replica)),
      ...extraSnapshotEntries(replica),
      ...(isUnreadable('.snapshot', replica.snapshotBatches) ? [] : missingSnapshotEntries(replica)),
    ].map((violation) => `${name} on node ${replica.node} ${violation}`)
  })
}

function epochMismatches({ startOffset, batches, epochs }: StoppedReplica): string[] {
  const wrong = batches.find(({ baseOffset, lastOffset, leaderEpoch }) => {
    if (lastOffset < startOffset) return false
    const known = epochs.findLast((one) => one.startOffset <= Math.max(baseOffset, startOffset))
    return known?.epoch !== leaderEpoch
  })
  if (wrong === undefined) return []
  const known = epochs.map((one) => `${one.epoch} from offset ${one.startOffset}`).join(', ')
  return [
    `has offset ${wrong.baseOffset} in epoch ${wrong.leaderEpoch}, but its checkpointed epochs are ${known || 'none'}`,
  ]
}

/** Finds snapshot entries that lie within an uncompacted log but match no batch. */
function extraSnapshotEntries({ batches, produced, snapshotBatches, isCompacted }: StoppedReplica): string[] {
  if (isCompacted) return []
  const startOffset = batches[0]?.baseOffset ?? Number.POSITIVE_INFINITY
  const inLog = new Set(produced.map(keyOf))
  return snapshotBatches
    .filter((batch) => batch.lastOffset >= startOffset && !inLog.has(keyOf(batch)))
    .map(
      ({ producerId, lastSequence, lastOffset }) =>
        `has sequence ${lastSequence} of producer ${producerId} at offset ${lastOffset} in its snapshot but not in its log`,
    )
}

/** Finds producers whose last batch is missing from the snapshot. */
function missingSnapshotEntries({ produced, snapshotBatches }: StoppedReplica): string[] {
  const known = new Set(snapshotBatches.map(keyOf))
  const last = new Map(produced.map((batch) => [batch.producerId, batch]))
  return [...last.values()]
    .filter((batch) => !known.has(keyOf(batch)))
    .map(
      ({ producerId, lastSequence, lastOffset }) =>
        `lacks sequence ${lastSequence} of producer ${producerId} at offset ${lastOffset} in its snapshot`,
    )
}

function keyOf({ producerId, lastSequence, lastOffset }: StoppedReplica['produced'][number]): string {
  return `${producerId} ${lastSequence}@${lastOffset}`
}
