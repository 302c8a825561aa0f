/**
 * Evens out one kind of load by moving it from the most to the least loaded broker that can take it.
 *
 * It acts only if a difference above `startAbove` can be reduced, and then continues down to `stopAt`. That gap keeps
 * small changes of the load from causing moves. Every step must lower the sum of the squared loads, so it ends.
 */
import type { ClusterModel, ModelBroker } from '../model.ts'

export interface Levelling {
  loadOf(broker: ModelBroker): number
  /** Orders brokers of equal load. The one with more gives first, and the one with less takes first. */
  tieBreak?(broker: ModelBroker): number
  readonly startAbove: number
  readonly stopAt: number
  /** Returns false if no load can move between the two. */
  step(from: ModelBroker, to: ModelBroker): boolean
}

export function* level(
  model: ClusterModel,
  { loadOf, tieBreak = () => 0, startAbove, stopAt, step }: Levelling,
): Generator<void, void> {
  const brokers = [...model.available]
  /** Trying a pair scans a broker's replicas, so one that has failed is skipped. The planner runs the goal again. */
  const failed = new Map<ModelBroker, Set<ModelBroker>>()
  function* stepOnce(threshold: number): Generator<void, boolean> {
    brokers.sort((a, b) => loadOf(b) - loadOf(a) || tieBreak(b) - tieBreak(a))
    for (const from of brokers) {
      for (let index = brokers.length - 1; index > 0; index--) {
        const to = brokers[index] as ModelBroker
        if (loadOf(from) - loadOf(to) <= threshold) break
        if (failed.get(from)?.has(to)) continue
        yield
        if (step(from, to)) return true
        failed.set(from, (failed.get(from) ?? new Set<ModelBroker>()).add(to))
      }
    }
    return false
  }
  let threshold = Math.max(startAbove, stopAt)
  while (yield* stepOnce(threshold)) threshold = stopAt
}
