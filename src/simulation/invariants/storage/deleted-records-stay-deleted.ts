/**
 * Records removed by DeleteRecords do not reappear in fetches or in the log start offset.
 *
 * There are two exceptions. As in Kafka, the leader waits only for the replicas that it sees as unfenced (KIP-107). Any other
 * broker may still serve its old log, also one that a reassignment has removed. And a fault that puts an older copy of a
 * replica in place also restores that replica's log start offset.
 */
import { topicByName } from '../../../coordination/metadata/image/image.ts'
import type { History, RecordDeletion, StartRead } from '../../history.ts'

/** A fetch response that was in flight during the deletion arrives within this time. */
const IN_FLIGHT_MS = 5_000

export function deletedRecordsStayDeleted(history: History): string[] {
  return history.deletions.flatMap((deletion) => {
    const { topic, partition, offset, invokedMs, confirmedMs } = deletion
    const reachedAllBrokers = waitedForAll(history, deletion)
    const isSame = (one: { topic: string; partition: number }): boolean =>
      one.topic === topic && one.partition === partition
    const losses = history.losses.filter(
      ({ topicPartition, atMs }) => topicPartition === `${topic}-${partition}` && atMs > invokedMs,
    )

    const staleStart = history.startReads.find(
      (one) =>
        reachedAllBrokers &&
        isSame(one) &&
        one.startOffset < offset &&
        one.invokedMs > confirmedMs &&
        !losses.some(({ node, atMs }) => node === one.leader && atMs < one.endedMs) &&
        !isFromFormerReplica(history, one),
    )
    // The history does not say which broker served a fetch.
    const staleRead = history.reads.find(
      (one) =>
        reachedAllBrokers &&
        isSame(one) &&
        one.offset < offset &&
        one.atMs > confirmedMs + IN_FLIGHT_MS &&
        !losses.some(({ atMs }) => atMs < one.atMs),
    )
    // A broker that the leader did not wait for learns of the deletion as a follower, but a restart can undo that.
    const isFinal = losses.length === 0 && (reachedAllBrokers || !hasRestartAfter(history, confirmedMs))
    const log = isFinal ? history.finalLogs.find(isSame) : undefined

    const place = `${topic}-${partition}, deleted below offset ${offset},`
    return [
      ...(staleStart === undefined
        ? []
        : [`${place} had log start offset ${staleStart.startOffset} at ${staleStart.endedMs} ms`]),
      ...(staleRead === undefined
        ? []
        : [`${place} served offset ${staleRead.offset} at ${staleRead.atMs} ms`]),
      ...(log === undefined || log.startOffset >= offset
        ? []
        : [`${place} has final log start offset ${log.startOffset}`]),
    ]
  })
}

/** Whether the leader saw every broker unfenced and in its current epoch for the whole request. */
function waitedForAll({ brokerViews, metadataStates }: History, deletion: RecordDeletion): boolean {
  const { leader, invokedMs, confirmedMs } = deletion
  const known = brokerViews.filter(({ node, atMs }) => node === leader && atMs <= confirmedMs)
  const first = known.findLastIndex(({ atMs }) => atMs <= invokedMs)
  const seen = metadataStates.findLast(({ seenMs }) => seenMs <= confirmedMs)
  const registered = [...(seen?.image.brokers.values() ?? [])]
  return known.slice(Math.max(0, first)).every(({ brokers }) =>
    registered.every(({ id, epoch }) => {
      const broker = brokers.get(id)
      return broker !== undefined && broker.epoch === epoch && !broker.fenced
    }),
  )
}

function isFromFormerReplica({ metadataStates }: History, read: StartRead): boolean {
  const image = metadataStates.findLast(({ seenMs }) => seenMs <= read.endedMs)?.image
  const assigned = image && topicByName(image, read.topic)?.partitions.get(read.partition)
  return assigned !== undefined && !assigned.replicas.includes(read.leader)
}

function hasRestartAfter({ metadataStates }: History, atMs: number): boolean {
  const before = metadataStates.findLast(({ seenMs }) => seenMs <= atMs)?.image.brokers
  const brokers = [...(metadataStates.at(-1)?.image.brokers.values() ?? [])]
  return brokers.some(({ id, epoch }) => before?.get(id)?.epoch !== epoch)
}
