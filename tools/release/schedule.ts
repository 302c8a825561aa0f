/** Runs steps side by side where they do not disturb each other, and at most one for each core. */
import { availableParallelism } from 'node:os'
import type { Step } from './steps.ts'

function disturbEachOther(one: Step, other: Step): boolean {
  if (one.isFinal || other.isFinal) return true
  // A background step takes all the time that is left, so a second one would only keep a scenario from its turn.
  if (one.runs === 'background' || other.runs === 'background') return one.runs === other.runs
  if (one.runs === 'alone' || other.runs === 'alone') return true
  return one.uses?.some((resource) => other.uses?.includes(resource)) ?? false
}

/** `run` resolves with whether the step has passed. A failure stops only the final steps. Resolves with the steps that failed. */
export async function runSteps(
  steps: readonly Step[],
  run: (step: Step) => Promise<boolean>,
  cores: number = availableParallelism(),
): Promise<Step[]> {
  const waiting = new Set(steps)
  const running = new Map<Step, Promise<void>>()
  const failed: Step[] = []

  for (;;) {
    for (const step of waiting) {
      if (running.size === cores || (step.isFinal && failed.length > 0)) break
      if (running.keys().some((other) => disturbEachOther(step, other))) continue
      waiting.delete(step)
      const onEnded = (hasPassed: boolean): void => {
        running.delete(step)
        if (!hasPassed) failed.push(step)
      }
      running.set(step, run(step).then(onEnded))
    }
    if (running.size === 0) return failed
    await Promise.race(running.values())
  }
}
