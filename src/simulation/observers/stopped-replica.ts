/**
 * Reads a replica's batches, leader epoch checkpoint and producer snapshot from disk after a graceful
 * shutdown.
 */
import {
  baseSequence,
  hasProducerId,
  isControl,
  lastOffset,
  lastOffsetDelta,
  producerEpoch,
  producerId,
} from '../../protocol/records/batch.ts'
import { joinPath } from '../../runtime/disk.ts'
import { decodeEpochStarts, decodePartitionOffsets } from '../../storage/checkpoint-format.ts'
import { LEADER_EPOCH_FILE } from '../../storage/log/metadata-files.ts'
import { sequenceAfter } from '../../storage/producers/producer-entry.ts'
import { decodeProducerSnapshot } from '../../storage/producers/producer-snapshot.ts'
import { segmentFileName } from '../../storage/segment/segment-names.ts'
import type { ProducedBatch, StoppedReplica } from '../history.ts'
import { DATA, type SimulatedNode } from '../simulated-node.ts'
import { contentOf, validBatches } from './replica-tracker.ts'

const LOG_START_FILE = 'log-start-offset-checkpoint'

export function stoppedReplica(
  node: SimulatedNode,
  { topic, partition, isCompacted }: { topic: string; partition: number; isCompacted: boolean },
): StoppedReplica {
  const directory = joinPath(DATA, `${topic}-${partition}`)
  const bytes = node.segmentBytes(topic, partition)
  const batches = [...validBatches(bytes)]
  const endOffset = (batches.at(-1)?.lastOffset ?? -1) + 1
  const epochs = contentOf(node.disk, joinPath(directory, LEADER_EPOCH_FILE))
  const snapshot = contentOf(node.disk, joinPath(directory, segmentFileName(endOffset, 'snapshot')))
  return {
    topic,
    partition,
    node: node.id,
    isCompacted,
    startOffset: startOffsetOf(node, topic, partition) ?? batches[0]?.baseOffset ?? 0,
    batches,
    produced: inNewestEpochs(
      bytes,
      batches.map(({ position }) => position),
    ).map((position) => producedAt(bytes, position)),
    epochs: (epochs === null ? null : decodeEpochStarts(epochs)) ?? [],
    snapshotBatches: ((snapshot === null ? null : decodeProducerSnapshot(snapshot)) ?? []).flatMap((entry) =>
      entry.batches.map((batch) => ({ producerId: entry.producerId, ...batch })),
    ),
  }
}

/** The checkpointed log start offset. There is none if it equals the first segment's base offset. */
function startOffsetOf({ disk }: SimulatedNode, topic: string, partition: number): number | undefined {
  const content = contentOf(disk, joinPath(DATA, LOG_START_FILE))
  const lines = content === null ? null : decodePartitionOffsets(content)
  return lines?.find((line) => line.topic === topic && line.partition === partition)?.offset
}

/** The data batches of each producer's newest epoch. A marker that bumps the epoch clears the older ones. */
function inNewestEpochs(bytes: Buffer, positions: readonly number[]): number[] {
  const produced = positions.filter((position) => hasProducerId(bytes, position))
  const epochs = new Map(
    produced.map((position) => [producerId(bytes, position), producerEpoch(bytes, position)]),
  )
  return produced.filter(
    (position) =>
      !isControl(bytes, position) &&
      producerEpoch(bytes, position) === epochs.get(producerId(bytes, position)),
  )
}

function producedAt(bytes: Buffer, position: number): ProducedBatch {
  return {
    producerId: producerId(bytes, position),
    lastSequence: sequenceAfter(baseSequence(bytes, position), lastOffsetDelta(bytes, position)),
    lastOffset: lastOffset(bytes, position),
  }
}
