/**
 * Appends transaction markers to the partitions that this broker leads, and waits until they have committed.
 *
 * The log rejects a marker from a fenced producer or coordinator. A marker for `__consumer_offsets` goes through the
 * group coordinator, which applies or discards the transaction's pending offsets.
 */
import { errorCode } from '../../../protocol/errors.ts'
import type {
  WriteTxnMarkersRequest,
  WriteTxnMarkersResponse,
} from '../../../protocol/messages/write-txn-markers.ts'
import type { World } from '../../../runtime/world.ts'
import type { PartitionRegistry } from '../../partitions/partition-registry.ts'
import { appendMarker, type Marker } from '../../partitions/transaction-markers.ts'
import { type GroupCoordinators, OFFSETS_TOPIC } from '../groups/group-coordinators.ts'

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
  const topics = entry.topics.map(async ({ name, partitionIndexes }) => {
    const partitions = [...new Set(partitionIndexes)].map(async (partitionIndex) => ({
      partitionIndex,
      errorCode: await new Promise<number>((done) =>
        writeMarker(services, name, partitionIndex, entry, done),
      ),
    }))
    return { name, partitions: await Promise.all(partitions) }
  })
  return { producerId: entry.producerId, topics: await Promise.all(topics) }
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
