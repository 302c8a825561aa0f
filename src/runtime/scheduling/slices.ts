/** Runs a long computation without stalling the event loop. */
import type { Clock } from '../clock.ts'
import { limits } from '../limits.ts'

/** Resumes the generator until it returns, and lets other work run every few milliseconds. */
export async function runInSlices<Result>(clock: Clock, work: Generator<void, Result>): Promise<Result> {
  let sliceStartMs = clock.monotonicMs()
  for (;;) {
    const step = work.next()
    if (step.done) return step.value
    if (clock.monotonicMs() - sliceStartMs < limits.computationSliceMs) continue
    await new Promise<void>((resolve) => clock.schedule(0, resolve))
    sliceStartMs = clock.monotonicMs()
  }
}
