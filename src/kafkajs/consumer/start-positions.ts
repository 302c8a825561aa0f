/**
 * Chooses where a partition without a valid offset starts.
 *
 * Without `fromBeginning`, the application wants the records from its start on. Looking up the end of the log at any later
 * time would skip some of them. A Sluice coordinator stores the group's start. With Kafka, only this consumer's memory has it.
 */
import { EARLIEST, type PartitionState, type ResetReason, type SeekTarget } from '../../client/internal.ts'

export class StartPositions {
  readonly #fromBeginning: ReadonlyMap<string, boolean>
  /** Of each topic, when the consumer first saw it or found it missing. */
  readonly #firstSeen = new Map<
    string,
    { readonly topicId: string | undefined; readonly partitionCount: number }
  >()
  /** Only of the previous assignment: another member has read on in the partitions of earlier ones. */
  #previous = new Map<string, PartitionState>()

  constructor(fromBeginning: ReadonlyMap<string, boolean>) {
    this.#fromBeginning = fromBeginning
  }

  onTopic(topic: string, topicId: string | undefined, partitionCount: number): void {
    if (!this.#firstSeen.has(topic)) this.#firstSeen.set(topic, { topicId, partitionCount })
  }

  onRevoked(states: readonly PartitionState[]): void {
    const known = (state: PartitionState): PartitionState =>
      (state.finishedOffset < 0 && this.#previous.get(state.name)) || state
    this.#previous = new Map(states.map((state) => [state.name, known(state)]))
  }

  choose(state: PartitionState, reason: ResetReason): SeekTarget {
    if (this.#fromBeginning.get(state.topic) || reason === 'recreated') return 'earliest'
    if (reason === 'out-of-range') return 'latest'
    // `admin.resetOffsets` stores this.
    if (state.committedOffset === Number(EARLIEST)) return 'earliest'

    const previous = this.#previous.get(state.name)
    if (previous?.topicId === state.topicId && previous.finishedOffset >= 0) return previous.finishedOffset
    const first = this.#firstSeen.get(state.topic)
    const isNew =
      first !== undefined && (state.partition >= first.partitionCount || state.isReplaced(first.topicId))
    if (isNew) return 'earliest'
    return state.startOffset >= 0 ? state.startOffset : 'latest'
  }
}
