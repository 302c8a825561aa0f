/** What has happened to records on their way, in one query or in a chain. A decision that rests on it is the same for both. */
import { inputsOf, isOrderedAggregate, type Step } from '../planner/plan.ts'

export interface Lineage {
  /** A query has replaced the key of the stream's records. */
  readonly hasNewKey: boolean
  /** They result from a foreign key join or a stream's join. */
  readonly isIndirect: boolean
  /** The table aggregates a stream in the order of time, so a row did not exist before its first version. */
  readonly isRunning: boolean
}

/** Such a join waits for other tasks. */
export function isIndirectJoin({ kind, isTable }: Step): boolean {
  return kind === 'foreign-key-join' || (kind === 'join' && !isTable)
}

export function mergeLineages(all: readonly (Lineage | undefined)[]): Lineage {
  return {
    hasNewKey: all.some((one) => one?.hasNewKey),
    isIndirect: all.some((one) => one?.isIndirect),
    isRunning: all.some((one) => one?.isRunning) && all.every((one) => one?.isRunning !== false),
  }
}

/** `written` has the lineage of each topic that queries write. */
export function lineageOf(step: Step, written: ReadonlyMap<string, Lineage>): Lineage {
  const { hasNewKey, isIndirect, isRunning } = mergeLineages(
    step.kind === 'source'
      ? [written.get(step.source.topic)]
      : inputsOf(step).map((input) => lineageOf(input, written)),
  )
  return {
    hasNewKey: !step.isTable && (hasNewKey || step.kind === 'rekey'),
    isIndirect: isIndirect || isIndirectJoin(step),
    isRunning:
      step.kind === 'aggregate' && !step.input.isTable
        ? isOrderedAggregate(step)
        : step.isTable && isRunning && !isIndirectJoin(step),
  }
}
