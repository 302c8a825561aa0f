/** Finds what keeps a stage's time from advancing: a partition upstream whose task has work, and has committed nothing for long. */
import type { TopicPartition } from '../../client/index.ts'
import { partitionName } from '../../client/internal.ts'
import type { Round } from './round.ts'
import { type Stage, stagesBehind } from './stages.ts'

export interface Blocker {
  readonly stage: Stage
  readonly partition: TopicPartition
  /** What its task has committed. */
  readonly offset: number
  /** `no-end`: its end cannot be listed. `unread`: its task has not read it. `held`: its task has not emitted what is due. */
  readonly kind: 'no-end' | 'unread' | 'held'
  /** Its task is reading another input first, such as the table of a join. */
  readonly isBusy: boolean
}

export class Blockers {
  /** The farthest come first, because the others may only be waiting for them. */
  readonly #stages: readonly Stage[]
  #since = new Map<string, number>()

  constructor(own: Stage) {
    this.#stages = [...new Set([own, ...stagesBehind(own.inputs)])].reverse()
  }

  /** Returns those that have not changed for `limitMs`. */
  onRound(round: Round, nowMs: number, limitMs: number): Blocker[] {
    const previous = this.#since
    this.#since = new Map()
    const blockers: Blocker[] = []
    const hasLasted = (...facts: readonly unknown[]): boolean => {
      const key = facts.join(' ')
      const sinceMs = previous.get(key) ?? nowMs
      this.#since.set(key, sinceMs)
      return nowMs - sinceMs >= limitMs
    }
    for (const stage of this.#stages)
      for (const partition of stage.inputs.flatMap(({ partitions }) => partitions)) {
        const { offset, watermarkMs } = round.commitOf(stage, partition)
        const end = round.ends.get(partitionName(partition))
        const kind = end === undefined ? 'no-end' : offset < end ? 'unread' : 'held'
        if (kind === 'held' && watermarkMs >= round.dueMsOf(stage, partition)) continue

        const place = [stage.application.applicationId, partitionName(partition), kind]
        const offsets = stage.inputs.map(({ topic }) => round.commitOf(stage, { ...partition, topic }).offset)
        const isBusy = kind === 'unread' && !hasLasted(...place, 'task', ...offsets)
        if (hasLasted(...place, kind === 'held' ? watermarkMs : offset))
          blockers.push({ stage, partition, offset, kind, isBusy })
      }
    return blockers
  }
}
