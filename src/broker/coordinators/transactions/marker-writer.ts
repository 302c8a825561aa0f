/**
 * Appends transaction markers to the partitions that this broker leads, and waits until they have committed.
 *
 * The log rejects a marker from a fenced producer or coordinator. A marker for `__consumer_offsets` goes through the
 * group coordinator, which applies or discards the transaction's pending offsets.
 */

import { OFFSETS_TOPIC } from '../../../coordination/metadata/topic-name.ts'
import { errorCode } from '../../../protocol/errors.ts'
import type {
  WriteTxnMarkersRequest,
  WriteTxnMarkersResponse,
} from '../../../protocol/messages/write-txn-markers.ts'
import { runInSlices } from '../../../runtime/scheduling/slices.ts'
import type { World } from '../../../runtime/world.ts'
import type { PartitionRegistry } from '../../partitions/partition-registry.ts'
import { appendMarker, type Marker } from '../../partitions/transaction-markers.ts'
import type { GroupCoordinators } from '../groups/group-coordinators.ts'

export type MarkerEntry = WriteTxnMarkersRequest['markers'][number]
export type MarkerResult = WriteTxnMarkersResponse['markers'][number]

export interface MarkerWriterServices {
  readonly world: Pick<World, 'clock'>
  readonly partitions: Pick<PartitionRegistry, 'byName'>
  readonly groups: Pick<GroupCoordinators, 'at'>
}

export async function writeMarkers(
  services: MarkerWriterServices,
  entry: MarkerEntry,
): Promise<MarkerResult> {
  const [result] = await writeAllMarkers(services, [entry])
  return result as MarkerResult
}

/** Returns a result for each entry, in order. Many markers are appended in slices. */
export async function writeAllMarkers(
  services: MarkerWriterServices,
  entries: readonly MarkerEntry[],
): Promise<MarkerResult[]> {
  const results: MarkerResult[] = []
  let pending = 0
  let onSettled = (): void => {}

  function* appendAll(): Generator<void, void> {
    for (const entry of entries) {
      const topics: MarkerResult['topics'][number][] = []
      results.push({ producerId: entry.producerId, topics })
      for (const { name, partitionIndexes } of entry.topics) {
        const indexes = [...new Set(partitionIndexes)]
        const partitions = indexes.map((partitionIndex) => ({ partitionIndex, errorCode: 0 }))
        topics.push({ name, partitions })
        for (const partition of partitions) {
          pending++
          writeMarker(services, name, partition.partitionIndex, entry, (code) => {
            partition.errorCode = code
            if (--pending === 0) onSettled()
          })
          yield
        }
      }
    }
  }

  await runInSlices(services.world.clock, appendAll())
  if (pending > 0)
    await new Promise<void>((resolve) => {
      onSettled = resolve
    })
  return results
}

function writeMarker(
  { world, partitions, groups }: MarkerWriterServices,
  topic: string,
  index: number,
  marker: Marker,
  done: (code: number) => void,
): void {
  const partition = partitions.byName(topic, index)
  if (typeof partition === 'number') done(partition)
  else if (marker.producerId < 0n || marker.producerEpoch < 0) done(errorCode.INVALID_PRODUCER_EPOCH)
  else if (topic === OFFSETS_TOPIC) {
    const coordinator = groups.at(index)
    if (typeof coordinator === 'number') done(errorCode.NOT_LEADER_OR_FOLLOWER)
    else coordinator.endTransaction(marker, done)
  } else {
    const outcome = appendMarker(partition, marker, world.clock.wallMs())
    if (outcome.ok) partition.whenCommitted({ endOffset: outcome.lastOffset + 1, settle: done })
    else done(outcome.errorCode)
  }
}
