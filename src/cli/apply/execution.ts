/** Has the brokers validate and execute the steps of a plan, many in each request. */

import { AdminError, ClientError } from '../../client/index.ts'
import type { Admin } from '../../client/internal.ts'
import { describeError } from '../context.ts'
import { countOf } from '../output.ts'
import type { BatchItem, Step } from './section.ts'

type BatchStep = Step & BatchItem

const STEPS_PER_REQUEST = 100

export function countChanges(steps: Iterable<Step>): number {
  return [...steps].reduce((count, { changes }) => count + changes.length, 0)
}

function isBatched(step: Step): step is BatchStep {
  return 'call' in step
}

function isRefusal(error: unknown): boolean {
  return error instanceof ClientError && !error.retriable
}

/** A batch runs in the place of its first step. */
function batchesOf(steps: readonly Step[]): Step[][] {
  return [...Map.groupBy(steps, (step) => (isBatched(step) ? step.call : step)).values()].flatMap((alike) =>
    Array.from({ length: Math.ceil(alike.length / STEPS_PER_REQUEST) }, (_, index) =>
      alike.slice(index * STEPS_PER_REQUEST, (index + 1) * STEPS_PER_REQUEST),
    ),
  )
}

function send(admin: Admin, steps: readonly BatchStep[], validateOnly: boolean): Promise<unknown> {
  const items = steps.map(({ item }) => item as never)
  return (steps[0] as BatchStep).call(admin, items, { validateOnly })
}

/**
 * Sends a batch of several steps, and returns those that are left to send alone. A refusal may concern the request as a whole,
 * such as its number of partitions. `done` receives the steps that succeeded.
 */
async function sendTogether<One extends Step>(
  admin: Admin,
  batch: readonly One[],
  validateOnly: boolean,
  done: Set<Step>,
): Promise<One[]> {
  const steps = batch.filter((step) => isBatched(step))
  if (steps.length < 2) return [...batch]
  try {
    await send(admin, steps, validateOnly)
    for (const step of steps) done.add(step)
  } catch (error) {
    const succeeded = new Set(error instanceof AdminError ? error.succeeded.map(({ item }) => item) : [])
    for (const step of steps) if (succeeded.has(step.item)) done.add(step)
    if (!isRefusal(error)) throw error
  }
  return batch.filter((step) => !done.has(step))
}

/** Reports each refusal as a mistake in the file. */
export async function validate(admin: Admin, steps: readonly Step[]): Promise<void> {
  for (const batch of batchesOf(steps))
    for (const step of await sendTogether(admin, batch.filter(isBatched), true, new Set()))
      await send(admin, [step], true).catch((error: unknown) => {
        if (!isRefusal(error)) throw error
        step.source.report(describeError(error))
      })
}

/** Stops at the first failure. `done` receives the steps that completed. */
export async function execute(admin: Admin, steps: readonly Step[], done: Set<Step>): Promise<void> {
  try {
    for (const batch of batchesOf(steps))
      for (const step of await sendTogether(admin, batch, false, done)) {
        await (isBatched(step) ? send(admin, [step], false) : step.run())
        done.add(step)
      }
  } catch (error) {
    const progress = `${countChanges(done)} of ${countOf(countChanges(steps), 'change')}`
    const advice = `Stopped after ${progress}. Fix the cause and repeat the command, which continues from there.`
    throw new Error(`${describeError(error)}\n${advice}`, { cause: error })
  }
}
