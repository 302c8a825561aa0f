/** Has the brokers validate and execute the steps of a plan, many in each request. */

import { type BatchOutcomes, isRefusal, sendInBatches } from '../../admin-tools/batches.ts'
import type { Admin } from '../../client/internal.ts'
import { describeError } from '../context.ts'
import { countOf } from '../output.ts'
import type { BatchItem, Step } from './section.ts'

type BatchStep = Step & BatchItem

export function countChanges(steps: Iterable<Step>): number {
  return [...steps].reduce((count, { changes }) => count + changes.length, 0)
}

function isBatched(step: Step): step is BatchStep {
  return 'call' in step
}

/** The steps of one call run in the place of the first. */
function byCall(steps: readonly Step[]): Iterable<Step[]> {
  return Map.groupBy(steps, (step) => (isBatched(step) ? step.call : step)).values()
}

/** The steps share their call. */
function send(
  admin: Admin,
  steps: readonly BatchStep[],
  validateOnly: boolean,
  outcomes: BatchOutcomes<BatchStep>,
): Promise<void> {
  const byItem = new Map(steps.map((step) => [step.item as never, step]))
  const stepOf = (item: never): BatchStep => byItem.get(item) as BatchStep
  return sendInBatches(
    [...byItem.keys()],
    (items) => (steps[0] as BatchStep).call(admin, items, { validateOnly }),
    {
      onDone: (item) => outcomes.onDone?.(stepOf(item)),
      onFailed: (item, error) => outcomes.onFailed(stepOf(item), error),
    },
  )
}

/** Reports each refusal as a mistake in the file. */
export async function validate(admin: Admin, steps: readonly Step[]): Promise<void> {
  const onFailed = ({ source }: BatchStep, error: unknown): void => {
    if (!isRefusal(error)) throw error
    source.report(describeError(error))
  }
  for (const alike of byCall(steps)) await send(admin, alike.filter(isBatched), true, { onFailed })
}

/** Stops at the first failure. `done` receives the steps that completed. */
export async function execute(admin: Admin, steps: readonly Step[], done: Set<Step>): Promise<void> {
  const outcomes: BatchOutcomes<Step> = {
    onDone: (step) => done.add(step),
    onFailed: (_, error) => Promise.reject(error),
  }
  try {
    for (const alike of byCall(steps)) {
      const first = alike[0] as Step
      if (isBatched(first)) await send(admin, alike.filter(isBatched), false, outcomes)
      else await first.run().then(() => done.add(first))
    }
  } catch (error) {
    const progress = `${countChanges(done)} of ${countOf(countChanges(steps), 'change')}`
    const advice = `Stopped after ${progress}. Fix the cause and repeat the command, which continues from there.`
    throw new Error(`${describeError(error)}\n${advice}`, { cause: error })
  }
}
