/** Appends the control batch that ends a producer's transaction in a partition (KIP-98). */
import { buildBatch } from '../../protocol/records/builder.ts'
import { encodeControlRecord } from '../../protocol/records/control.ts'
import { type AppendOutcome, appendFailure } from '../../storage/log/append/append-outcome.ts'
import type { Partition } from './partition.ts'

export interface Marker {
  readonly producerId: bigint
  readonly producerEpoch: number
  /** True for a commit. */
  readonly transactionResult: boolean
  readonly coordinatorEpoch: number
  readonly transactionVersion: number
}

/** Like an acks=all write, a marker is rejected while the ISR is too small. */
export function appendMarker(partition: Partition, marker: Marker, nowMs: number): AppendOutcome {
  const code = partition.leaderError(-1) || partition.acksAllError
  if (code !== 0) return appendFailure(code, 'the partition does not accept writes')
  const { producerId, producerEpoch, coordinatorEpoch, transactionVersion } = marker
  const record = encodeControlRecord({
    type: marker.transactionResult ? 'commit' : 'abort',
    value: { coordinatorEpoch },
  })
  const options = { isControl: true, isTransactional: true, producerId, producerEpoch }
  const batch = buildBatch([{ ...record, timestampMs: nowMs }], options)
  return partition.append(batch, { origin: 'coordinator', nowMs, transactionVersion })
}
