/**
 * Records removed by DeleteRecords do not reappear in fetches or in the log start offset.
 *
 * There are two exceptions, as in Kafka. The log start offset is checkpointed periodically
 * (log.flush.start.offset.checkpoint.interval.ms), so a restart may undo a deletion. The leader also waits only
 * for the replicas that it sees as unfenced (KIP-107). Any other broker may still serve its old log as a stale
 * leader, also one that a reassignment has removed.
 */
import { topicByName } from '../../../coordination/metadata/image/image.ts'
import type { History, RecordDeletion, StartRead } from '../../history.ts'

/** A fetch response that was in flight during the deletion arrives within this time. */
const IN_FLIGHT_MS = 5_000
/** The maximum delay between a broker's restart and its new epoch appearing in the metadata log. */
const REGISTRATION_DELAY_MS = 100

export function deletedRecordsStayDeleted(history: History): string[] {
  const restarts = restartTimes(history)
  return history.deletions.flatMap((deletion) => {
    const { topic, partition, offset, confirmedMs } = deletion
    const endMs =
      (restarts.find((seenMs) => seenMs > confirmedMs) ?? Number.POSITIVE_INFINITY) - REGISTRATION_DELAY_MS
    const reachedAllBrokers = waitedForAll(history, deletion)
    const isSame = (one: { topic: string; partition: number }): boolean =>
      one.topic === topic && one.partition === partition
    const staleStart = history.startReads.find(
      (one) =>
        reachedAllBrokers &&
        isSame(one) &&
        one.startOffset < offset &&
        one.invokedMs > confirmedMs &&
        one.endedMs < endMs &&
        !isFromFormerReplica(history, one),
    )
    const staleRead = history.reads.find(
      (one) =>
        reachedAllBrokers &&
        isSame(one) &&
        one.offset < offset &&
        one.atMs > confirmedMs + IN_FLIGHT_MS &&
        one.atMs < endMs,
    )
    const log = endMs === Number.POSITIVE_INFINITY ? history.finalLogs.find(isSame) : undefined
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

/** The times at which a new broker epoch first appeared. */
function restartTimes({ metadataStates }: History): readonly number[] {
  const epochs = new Map<number, bigint>()
  return metadataStates.flatMap(({ image, seenMs }) => {
    const fresh = [...image.brokers.values()].filter(({ id, epoch }) => epochs.get(id) !== epoch)
    for (const { id, epoch } of fresh) epochs.set(id, epoch)
    return fresh.length === 0 ? [] : [seenMs]
  })
}
