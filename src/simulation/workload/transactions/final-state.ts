/** Waits for the last transactions to end, drains the pipeline, and records the final state of the transactions. */

import { ClientError, type PartitionOffset } from '../../../client/index.ts'
import { type Cluster, decodeRecordSet, LATEST, lookUpOffset, Producer } from '../../../client/internal.ts'
import type { TopicPartition } from '../../../common/partitions.ts'
import {
  BATCH_HEADER_BYTES,
  batchSizeBytes,
  isControl,
  producerEpoch,
  producerId,
  recordCount,
} from '../../../protocol/records/batch.ts'
import { controlTypeOf } from '../../../protocol/records/control.ts'
import { decodeRecords } from '../../../protocol/records/record.ts'
import { replicaNodesOf } from '../../final-state.ts'
import { validBatches } from '../../observers/replica-tracker.ts'
import type { Simulation } from '../../simulation.ts'
import {
  FINAL_READER,
  type OpenTransaction,
  type TransactionHistory,
  type TransactionLogEntry,
} from '../../transaction-history.ts'
import { labelOf } from '../numbered-producer.ts'
import { LEDGER, LEDGER_PARTITIONS, OFFSETS, partitionsOf, TRANSACTIONAL_TOPICS } from '../topics.ts'
import { CommittedReader } from './committed-reader.ts'
import { Pipeline, pipelineOffsets } from './pipeline.ts'
import { producerOptions } from './transactional-workloads.ts'
import { TRANSACTION_TIMEOUT_MS } from './writer.ts'

export const ABORT_INTERVAL_MS = 500
/** Covers requests that are still delayed in the network, and the retries of markers. */
const MARGIN_MS = 10_000
const POLL_MS = 200

async function openTransactions(admin: Cluster): Promise<OpenTransaction[]> {
  const open: OpenTransaction[] = []
  for (const { topic, partition } of partitionsOf([...TRANSACTIONAL_TOPICS, OFFSETS])) {
    const highWatermark = await lookUpOffset(admin, topic, partition, LATEST)
    const lastStableOffset = await lookUpOffset(admin, topic, partition, LATEST, true)
    if (lastStableOffset < highWatermark) open.push({ topic, partition, lastStableOffset, highWatermark })
  }
  return open
}

/** Waits for the coordinators to end the transactions of the killed producers, and records those that remain. */
export async function awaitTimeouts(admin: Cluster, history: TransactionHistory): Promise<void> {
  const { clock } = admin.world
  const deadlineMs = clock.monotonicMs() + TRANSACTION_TIMEOUT_MS + ABORT_INTERVAL_MS + MARGIN_MS
  let open = await openTransactions(admin)
  while (open.length > 0 && clock.monotonicMs() < deadlineMs) {
    await admin.pause(POLL_MS)
    open = await openTransactions(admin)
  }
  history.stillOpen.push(...open)
}

/** Fences every writer, so that a delayed request cannot open another transaction. */
export async function fenceProducers(admin: Cluster, history: TransactionHistory): Promise<void> {
  for (const transactionalId of new Set(history.transactions.map((one) => one.transactionalId)))
    await new Producer(admin, { transactionalId }).initTransactions()
}

/** Runs one more pipeline process until it has processed the whole ledger. Its predecessors must be fenced. */
export async function drainPipeline(admin: Cluster, history: TransactionHistory): Promise<void> {
  const ends = await fetchEnds(
    admin,
    LEDGER_PARTITIONS.map((partition) => ({ topic: LEDGER, partition })),
  )
  for (let attempt = 0; ; attempt++) {
    const stage = new Pipeline(
      admin,
      history,
      `drain-${attempt}`,
      producerOptions('pipeline', attempt + LEDGER_PARTITIONS.length),
    )
    try {
      await stage.init()
      await stage.seekToCommitted(LEDGER_PARTITIONS)
      while (isBehind(stage.positions, ends)) await stage.step(async () => true)
      return
    } catch (error) {
      // A delayed response or a late leader change can still let a transaction time out.
      if (!(error instanceof ClientError)) throw error
      await admin.pause(POLL_MS)
    } finally {
      await stage.close()
    }
  }
}

/** The last stable offsets. */
async function fetchEnds(admin: Cluster, partitions: readonly TopicPartition[]): Promise<PartitionOffset[]> {
  const ends: PartitionOffset[] = []
  for (const { topic, partition } of partitions)
    ends.push({ topic, partition, offset: await lookUpOffset(admin, topic, partition, LATEST, true) })
  return ends
}

function isBehind(positions: readonly PartitionOffset[], ends: readonly PartitionOffset[]): boolean {
  return positions.some(({ topic, partition, offset }) =>
    ends.some((end) => end.topic === topic && end.partition === partition && offset < end.offset),
  )
}

/** Reads every partition with read_committed, and records the pipeline's offsets and each replica's log. */
export async function recordTransactions(
  { nodes }: Simulation,
  admin: Cluster,
  history: TransactionHistory,
): Promise<void> {
  const partitions = partitionsOf(TRANSACTIONAL_TOPICS)
  for (const { partition, offset } of await pipelineOffsets(admin, LEDGER_PARTITIONS))
    history.finalOffsets.set(partition, offset)
  const reader = new CommittedReader(admin, history, FINAL_READER, { maxWaitMs: POLL_MS, maxBytes: 2_000 })
  reader.assign(partitions.map((partition) => ({ ...partition, offset: 0 })))
  const ends = await fetchEnds(admin, partitions)
  while (isBehind(reader.positions, ends)) await reader.poll()
  await reader.close()
  for (const { topic, partition } of partitions)
    for (const node of replicaNodesOf(nodes, topic, partition))
      history.logs.push({
        topic,
        partition,
        node: node.id,
        entries: entriesOf(node.wholeLog(topic, partition)),
      })
}

export function entriesOf(log: Buffer): TransactionLogEntry[] {
  return [...validBatches(log)].flatMap(({ position, baseOffset }): TransactionLogEntry[] => {
    const batch = log.subarray(position, position + batchSizeBytes(log, position))
    const producer = { producerId: producerId(batch, 0), producerEpoch: producerEpoch(batch, 0) }
    if (!isControl(batch, 0))
      return decodeRecordSet(batch, 0).records.map(({ offset, value }) => ({
        ...producer,
        offset,
        kind: 'record',
        label: labelOf(value),
      }))
    const markers = decodeRecords(batch.subarray(BATCH_HEADER_BYTES), recordCount(batch, 0))
    const key = markers.ok ? markers.value[0]?.key : null
    const kind = key == null ? null : controlTypeOf(key)
    return kind === 'commit' || kind === 'abort' ? [{ ...producer, offset: baseOffset, kind, label: '' }] : []
  })
}
