/** Reads from a replica's files what a read_committed consumer of a compacted partition would end up with. */

import { decodeRecordSet } from '../../client/internal.ts'
import type { TopicPartition } from '../../common/partitions.ts'
import { batchSizeBytes, isControl, isTransactional, producerId } from '../../protocol/records/batch.ts'
import { readTransactionMarker } from '../../storage/producers/transaction-marker.ts'
import { replicaNodesOf } from '../final-state.ts'
import type { CommittedState } from '../history.ts'
import type { SimulatedNode } from '../simulated-node.ts'
import { validBatches } from './replica-tracker.ts'

export function committedStates(
  nodes: readonly SimulatedNode[],
  partitions: readonly TopicPartition[],
): CommittedState[] {
  return partitions.flatMap(({ topic, partition }) =>
    replicaNodesOf(nodes, topic, partition).map((node) => ({
      topic,
      partition,
      node: node.id,
      ...committedStateOf(node.segmentBytes(topic, partition)),
    })),
  )
}

export function committedStateOf(log: Buffer): Pick<CommittedState, 'values' | 'openProducers'> {
  const committed: Buffer[] = []
  const open = new Map<bigint, Buffer[]>()
  for (const { position } of validBatches(log)) {
    const batch = log.subarray(position, position + batchSizeBytes(log, position))
    const producer = producerId(batch, 0)
    const pending = open.get(producer) ?? []
    if (isControl(batch, 0)) {
      const marker = readTransactionMarker(batch, 0)
      if (marker?.isAbort === false) committed.push(...pending)
      if (marker !== null) open.delete(producer)
    } else if (isTransactional(batch, 0)) open.set(producer, [...pending, batch])
    else committed.push(batch)
  }

  const values = new Map<string, string>()
  const records = committed.flatMap((batch) => decodeRecordSet(batch, 0).records)
  for (const { key, value } of records.sort((one, other) => one.offset - other.offset)) {
    // The transaction log's records are binary, and UTF-8 would decode different ones alike.
    const name = key?.toString('latin1') ?? ''
    if (value === null) values.delete(name)
    else values.set(name, value.toString('latin1'))
  }
  return { values, openProducers: [...open.keys()].sort() }
}
