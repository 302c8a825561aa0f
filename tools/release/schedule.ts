/** Runs steps side by side where they do not disturb each other. */
import type { Step } from './steps.ts'

/** The fault scenarios wait for much of their time, so three fit on two cores. */
const FOREGROUND_STEPS_MAX = 3

function mayStart(step: Step, running: readonly Step[]): boolean {
  if (running.length === 0) return true
  if (step.isFinal || [step, ...running].some(({ runs }) => runs === 'alone')) return false
  if (running.some(({ uses }) => uses?.some((resource) => step.uses?.includes(resource)))) return false
  const foreground = running.filter(({ runs }) => runs !== 'background')
  return step.runs === 'background' || foreground.length < FOREGROUND_STEPS_MAX
}

/** `run` resolves with whether the step has passed. A failure stops only the final steps. Resolves with the steps that failed. */
export async function runSteps(
  steps: readonly Step[],
  run: (step: Step) => Promise<boolean>,
): Promise<Step[]> {
  const waiting = new Set(steps)
  const running = new Map<Step, Promise<void>>()
  const failed: Step[] = []

  for (;;) {
    for (const step of waiting) {
      if (step.isFinal && failed.length > 0) break
      if (!mayStart(step, [...running.keys()])) continue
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
