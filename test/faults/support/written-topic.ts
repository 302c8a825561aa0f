/**
 * Tracks and checks the contents of a topic of numbered records.
 *
 * Each comparison reads the new records and passes them to the producers, which know what was acknowledged.
 * Offsets must have no gaps, because the topic has no compaction or retention.
 */
import type { Cluster } from '../../../src/client/cluster.ts'
import { labelOf, type NumberedWriter, parseNumbered } from './numbered-writer.ts'
import { readPartition } from './read-partition.ts'

export class WrittenTopic {
  readonly name: string
  /** The caller may add more. */
  readonly #writers: readonly NumberedWriter[]
  /** By partition, by offset. */
  readonly #labels: readonly string[][]

  constructor(name: string, partitions: number, writers: readonly NumberedWriter[]) {
    this.name = name
    this.#writers = writers
    this.#labels = Array.from({ length: partitions }, () => [])
  }

  get partitions(): number {
    return this.#labels.length
  }

  /** The label read at this offset, if any. */
  labelAt(partition: number, offset: number): string | undefined {
    return this.#labels[partition]?.[offset]
  }

  endOf(partition: number): number {
    return this.#labels[partition]?.length ?? 0
  }

  /** Reads to the current end and checks every producer. No request may be in flight. */
  async compare(cluster: Cluster, violations: string[]): Promise<void> {
    const writers = new Map(this.#writers.map((writer) => [writer.name, writer]))
    for (const [partition, labels] of this.#labels.entries()) {
      const before = labels.length
      const end = await readPartition(cluster, this.name, partition, before, (value) => {
        labels.push(labelOf(value))
        const parsed = parseNumbered(value)
        const writer = writers.get(parsed?.name ?? '')
        if (parsed === null || writer === undefined || writer.partition !== partition)
          violations.push(
            `${this.name}-${partition} holds a record that was never sent to it: ${labels.at(-1)}`,
          )
        else writer.saw(parsed.number, violations)
      })
      if (end < before) violations.push(`${this.name}-${partition} ended at ${before}, now at ${end}`)
      if (end !== labels.length)
        violations.push(`${this.name}-${partition} ends at ${end} with ${labels.length} records`)
    }
    for (const writer of this.#writers) writer.check(violations)
  }

  /** Rereads the whole topic and compares it with the earlier reads. */
  async readAgain(cluster: Cluster, violations: string[]): Promise<void> {
    for (const [partition, labels] of this.#labels.entries()) {
      let offset = 0
      let isSame = true
      await readPartition(cluster, this.name, partition, 0, (value) => {
        if (labels[offset++] !== labelOf(value)) isSame = false
      })
      if (!isSame || offset !== labels.length)
        violations.push(`${this.name}-${partition} no longer holds the records read from it earlier`)
    }
  }
}
