/**
 * Lets the tasks that feed one watermark read their backlog in the order of time. If partition 0 has a record an hour and partition 1
 * a thousand, the first task would be a month ahead when the second has read an hour. That month's windows would all stay open. No result
 * depends on the order.
 */
import type { ActiveTask } from '../runtime/active-task.ts'
import { connectedSets, type SubTopology } from '../topology/sub-topology.ts'

/** A task waits this long for its next turn at most, and one that has had no record for this long holds up no other. */
const PATIENCE_MS = 500

const timeOf = ({ processor }: ActiveTask): number => processor?.streamTimeMs ?? -1

export class Pacer {
  readonly #groups: readonly ReadonlySet<SubTopology>[]
  readonly #lastTurnMs = new WeakMap<ActiveTask, number>()

  /** Each list has the writers of one sub-topology's streams. */
  constructor(writers: readonly (readonly SubTopology[])[]) {
    this.#groups = connectedSets(writers)
  }

  /** The tasks that need not wait for an earlier one. */
  select(tasks: readonly ActiveTask[], nowMs: number): readonly ActiveTask[] {
    let selected = tasks
    for (const group of this.#groups) {
      const recent = tasks.filter((task) => group.has(task.subTopology) && this.#isRecent(task, nowMs))
      const busy = recent.filter(
        ({ queues, processor }) => processor?.acceptsInput && queues.some(({ hasUnread }) => hasUnread),
      )
      const earliestMs = Math.min(...busy.map(timeOf))
      const ahead = new Set(recent.filter((task) => timeOf(task) > earliestMs))
      selected = selected.filter((task) => !ahead.has(task))
    }
    return selected
  }

  onTurn(task: ActiveTask, nowMs: number): void {
    this.#lastTurnMs.set(task, nowMs)
  }

  #isRecent(task: ActiveTask, nowMs: number): boolean {
    if (!this.#lastTurnMs.has(task)) this.onTurn(task, nowMs)
    return nowMs - (this.#lastTurnMs.get(task) as number) < PATIENCE_MS
  }
}
