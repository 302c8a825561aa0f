/** An idempotent producer of librdkafka or sarama that sends numbers, and a count of what the log made of them. */
import type { Cluster } from '../../../src/client/cluster.ts'
import { fetch } from '../../../src/protocol/messages/fetch.ts'
import { type BatchInfo, nextOffsetOf, readBatchInfo } from '../../../src/storage/segment/batch-info.ts'
import { createTopic } from '../../client/admin-calls.ts'
import { librdkafka, sarama } from '../../interop/support/programs.ts'
import { type Command, type Launched, launch } from '../../support/processes.ts'
import { within } from '../../support/wait.ts'
import { readPartition } from './read-partition.ts'

/** Each builds its program on first use. */
export const FOREIGN_CLIENTS: Readonly<Record<string, () => Command>> = {
  librdkafka: () => librdkafka('librdkafka-numbers.py'),
  sarama,
}

const PARTITIONS = 3
const FLUSH_MS_MAX = 60_000

/** The header of the batch that holds `offset`. */
async function fetchBatch(
  cluster: Cluster,
  topic: string,
  partition: number,
  offset: number,
): Promise<BatchInfo> {
  const partitions = [{ partition, fetchOffset: BigInt(offset), partitionMaxBytes: 1 }]
  const request = { maxWaitMs: 0, minBytes: 0, topics: [{ topic, partitions }] }
  const { responses } = await cluster.atLeader(topic, partition, (leader) =>
    cluster.request(leader, fetch, request, { versionMax: 12 }),
  )
  return readBatchInfo(responses[0].partitions[0].records, 0)
}

export class ForeignProducer {
  /** Also the name of its topic. */
  readonly name: string
  readonly #process: Launched
  readonly #acknowledged: number[] = []
  readonly #failures: string[] = []

  private constructor(name: string, process: Launched) {
    this.name = name
    this.#process = process
    process.lines().on('line', (line) => {
      const [outcome, number, ...reason] = line.split(' ')
      if (outcome === 'acknowledged') this.#acknowledged.push(Number(number))
      else this.#failures.push(reason.join(' ').replace(/[\d.:]{4,}/g, '…'))
    })
  }

  static async start(
    name: string,
    command: Command,
    cluster: Cluster,
    bootstrap: string,
  ): Promise<ForeignProducer> {
    await createTopic(cluster, { name, partitions: PARTITIONS, replicationFactor: 3 })
    const producer = new ForeignProducer(name, launch([...command, bootstrap, name, String(PARTITIONS)]))
    await producer.#process.line(/^acknowledged/, FLUSH_MS_MAX)
    return producer
  }

  /** The client's own log. */
  get logged(): string {
    return this.#process.stderr()
  }

  /** Stops the producer, and returns lines that describe the log. Only a lost record is a violation. */
  async finish(cluster: Cluster, violations: string[]): Promise<string[]> {
    this.#process.child.stdin?.end()
    const { code, signal } = await within(this.#process.exited, FLUSH_MS_MAX).catch(() => this.kill())

    const stored = new Set<number>()
    const duplicates: string[] = []
    let stepsBack = 0
    for (let partition = 0; partition < PARTITIONS; partition++) {
      const numbers: number[] = []
      await readPartition(cluster, this.name, partition, 0, (value) => numbers.push(Number(String(value))))
      for (const [offset, number] of numbers.entries()) {
        if (number < numbers[offset - 1]) stepsBack++
        stored.add(number)
      }
      duplicates.push(...(await this.#classifyDuplicates(cluster, partition, numbers)))
    }

    const lost = this.#acknowledged.filter((number) => !stored.has(number))
    if (lost.length > 0)
      violations.push(`${this.name} lost ${lost.length} acknowledged records, the first ${lost[0]}`)
    const tally = (reasons: readonly string[]): string[] =>
      [...Map.groupBy(reasons, String)].map(([reason, { length }]) => `  ${length} × ${reason}`)
    return [
      `${this.name}: ${this.#acknowledged.length} acknowledged, ${lost.length} lost, ${duplicates.length} duplicates, ${stepsBack} steps out of order, ${this.#failures.length} failed`,
      ...tally([...duplicates, ...this.#failures]),
      ...(code === 0 ? [] : [`  the client did not finish its sends, and ended with ${code ?? signal}`]),
    ]
  }

  kill(): Launched['exited'] {
    return this.#process.kill('SIGKILL')
  }

  /** A broker can recognize a retry only if the client sent it with the same producer id, epoch and sequence number. */
  async #classifyDuplicates(
    cluster: Cluster,
    partition: number,
    numbers: readonly number[],
  ): Promise<string[]> {
    const batches: BatchInfo[] = []
    const identify = async (offset: number) => {
      const known = batches.find((batch) => batch.baseOffset <= offset && offset < nextOffsetOf(batch))
      const batch = known ?? (await fetchBatch(cluster, this.name, partition, offset))
      if (known === undefined) batches.push(batch)
      const sequence = batch.baseSequence + offset - batch.baseOffset
      return { producer: `${batch.producerId}/${batch.producerEpoch}`, sequence }
    }

    const causes: string[] = []
    for (const offsets of Map.groupBy(numbers.keys(), (offset) => numbers[offset]).values())
      for (let copy = 1; copy < offsets.length; copy++) {
        const earlier = await identify(offsets[copy - 1])
        const later = await identify(offsets[copy])
        if (earlier.producer !== later.producer) causes.push('sent again with another producer id or epoch')
        else if (earlier.sequence !== later.sequence) causes.push('sent again with another sequence number')
        else causes.push('stored twice with the same producer id, epoch and sequence number')
      }
    return causes
  }
}
