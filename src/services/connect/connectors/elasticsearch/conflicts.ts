/**
 * Holds the actions that met a higher version, until it is known whether they are outdated.
 *
 * The version is the offset. After a crash, the stored one belongs to a later record of the same document, which is about to be
 * delivered again. But it may also come from a deleted topic of the same name, from another partition, or from a topic that is merged
 * into the index, and would then hide every update. The partition shows which is the case:
 *
 * - If it has a later record of the document, that replaces the held action.
 * - If it ends before the stored version, or is consumed past it, the held action is the newest, and is written with that version.
 */
import { partitionName } from '../../../../client/internal.ts'
import type { PartitionOffset, SinkRecord, SinkTaskContext, TopicPartition } from '../../api/index.ts'
import { type Action, documentOf } from './actions.ts'
import type { Conflict } from './refusals.ts'

/** Beyond either, the actions are written. An outdated one then shows until its successor is delivered. */
const HELD_COUNT_MAX = 10_000
const HELD_LENGTH_MAX = 16 * 1024 * 1024

interface Held extends TopicPartition {
  readonly byDocument: Map<string, Conflict>
  /** The offset up to which the partition has been consumed. */
  position: number
}

export class Conflicts {
  readonly #context: SinkTaskContext
  readonly #partitions = new Map<string, Held>()

  constructor(context: SinkTaskContext) {
    this.#context = context
  }

  hold({ action, version }: Conflict): void {
    const { topic, partition } = action.record.original
    const name = partitionName({ topic, partition })
    const held = this.#partitions.get(name) ?? { topic, partition, byDocument: new Map(), position: 0 }
    this.#partitions.set(name, held)
    held.byDocument.set(documentOf(action), { action, version })
  }

  /** The action has replaced the earlier ones of its document. */
  onWritten(action: Action): void {
    if (this.#partitions.size === 0) return
    this.#partitions.get(partitionName(action.record.original))?.byDocument.delete(documentOf(action))
  }

  /** The records were skipped, or will be delivered again. */
  onReported(records: ReadonlySet<SinkRecord>): void {
    if (records.size === 0) return
    for (const { byDocument } of this.#partitions.values())
      for (const [document, { action }] of byDocument)
        if (records.has(action.record)) byDocument.delete(document)
  }

  /** Returns the offset that may be committed. A restart must deliver the held records again. */
  onConsumed(consumed: PartitionOffset): PartitionOffset {
    const held = this.#partitions.get(partitionName(consumed))
    if (held === undefined) return consumed

    held.position = consumed.offset
    let { offset } = consumed
    for (const { action } of held.byDocument.values()) offset = Math.min(offset, action.record.offset)
    return offset === consumed.offset ? consumed : { topic: held.topic, partition: held.partition, offset }
  }

  /** Returns the conflicts whose actions must be written now. They stay held until they are written or reported. */
  async findDue(): Promise<Conflict[]> {
    for (const [name, { byDocument }] of this.#partitions)
      if (byDocument.size === 0) this.#partitions.delete(name)
    const partitions = [...this.#partitions.values()]
    if (partitions.length === 0) return []

    const all = this.heldFor(partitions)
    const length = all.reduce((sum, { action }) => sum + action.text.length, 0)
    if (all.length > HELD_COUNT_MAX || length > HELD_LENGTH_MAX) return all

    const { client, signal } = this.#context
    const selectors = partitions.map(({ topic, partition }) => ({ topic, partition }))
    const listed = await client.admin.listOffsets(selectors, 'latest', { signal })
    const ends = new Map(listed.map((end) => [partitionName(end), end.offset]))
    return partitions.flatMap((held) => {
      const end = ends.get(partitionName(held)) ?? Infinity
      return [...held.byDocument.values()].filter(({ version }) => version >= end || version < held.position)
    })
  }

  heldFor(partitions: readonly TopicPartition[]): Conflict[] {
    return partitions.flatMap((one) => [
      ...(this.#partitions.get(partitionName(one))?.byDocument.values() ?? []),
    ])
  }

  discard(partition: TopicPartition): void {
    this.#partitions.delete(partitionName(partition))
  }
}
