/**
 * A consume-transform-produce process. It writes one output for each committed record of the ledger, and commits
 * its input offsets in the same transaction.
 *
 * A process either owns fixed partitions, and its transactional id fences its predecessors, or it joins the group,
 * and the generation fences the previous owners of its partitions (KIP-447).
 */

import type { PartitionOffset, ProducerOptions } from '../../../client/index.ts'
import { type Cluster, type ConsumerGroup, committedOffsets } from '../../../client/internal.ts'
import { outputLabel, type TransactionHistory } from '../../transaction-history.ts'
import { ManualMember } from '../manual-member.ts'
import { LEDGER, OUTPUTS } from '../topics.ts'
import { CommittedReader } from './committed-reader.ts'
import { RecordingProducer } from './recording-producer.ts'
import type { ProcessBody } from './supervisor.ts'

const GROUP = 'pipeline'
const MEMBERSHIP = { groupId: GROUP, topics: [LEDGER], sessionTimeoutMs: 1_200, rebalanceTimeoutMs: 2_000 }
const PAUSE_MS_MAX = 400
const WORK_MS_MAX = 150
const ABORT_SHARE = 0.2

/** Waits for pending transactional offsets. A partition without an offset starts at 0. */
export async function pipelineOffsets(
  cluster: Cluster,
  partitions: readonly number[],
): Promise<PartitionOffset[]> {
  const assignment = partitions.map((partition) => ({ topic: LEDGER, partition }))
  const offsets = await committedOffsets(cluster, GROUP, assignment, true)
  return offsets.map(({ topic, partition, offset }) => ({ topic, partition, offset: Math.max(0, offset) }))
}

export class Pipeline {
  readonly #cluster: Cluster
  readonly #producer: RecordingProducer
  readonly #reader: CommittedReader

  constructor(cluster: Cluster, history: TransactionHistory, name: string, options: ProducerOptions) {
    this.#cluster = cluster
    this.#producer = new RecordingProducer(cluster, history, name, options)
    this.#reader = new CommittedReader(cluster, history, name, { maxWaitMs: 200, maxBytes: 64 * 1024 })
  }

  get positions(): readonly PartitionOffset[] {
    return this.#reader.positions
  }

  init(): Promise<void> {
    return this.#producer.init()
  }

  close(): Promise<void> {
    return this.#reader.close()
  }

  async seekToCommitted(partitions: readonly number[]): Promise<void> {
    this.#reader.assign(await pipelineOffsets(this.#cluster, partitions))
  }

  /** Processes one fetch in one transaction. After an abort, it rewinds to the committed offsets. */
  async step(shouldCommit: () => Promise<boolean>, group: ConsumerGroup = { groupId: GROUP }): Promise<void> {
    const inputs = await this.#reader.poll()
    if (inputs.length === 0) return
    const { ends } = await this.#producer.transact(async (transaction) => {
      transaction.reads.push(...inputs.map(({ label }) => label))
      const outputs = inputs.map(({ label }) => ({
        topic: OUTPUTS,
        partition: 0,
        key: null,
        label: outputLabel(label, transaction.name),
      }))
      await this.#producer.send(transaction, outputs)
      await this.#producer.sendOffsets(transaction, group, this.positions)
      return await shouldCommit()
    })
    if (ends.at(-1)?.isCommit !== true)
      await this.seekToCommitted(this.positions.map(({ partition }) => partition))
  }
}

/** With null `partitions`, the process joins the group. */
export function pipeline(
  history: TransactionHistory,
  options: ProducerOptions,
  partitions: readonly number[] | null,
): ProcessBody {
  return async (cluster, name, random) => {
    const stage = new Pipeline(cluster, history, name, options)
    const member = partitions === null ? new ManualMember(cluster, MEMBERSHIP) : null
    const shouldCommit = async (): Promise<boolean> => {
      await cluster.pause(random.between(0, WORK_MS_MAX))
      return !random.chance(ABORT_SHARE)
    }
    await stage.init()
    for (;;) {
      const assigned = (await member?.join())?.map(({ partition }) => partition)
      await stage.seekToCommitted(assigned ?? partitions ?? [])
      const group = {
        groupId: GROUP,
        memberId: member?.memberId ?? '',
        generation: member?.generationId ?? -1,
      }
      do {
        await cluster.pause(random.between(0, PAUSE_MS_MAX))
        await stage.step(shouldCommit, group)
      } while ((await member?.heartbeat()) ?? true)
    }
  }
}
