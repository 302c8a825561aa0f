/** Runs before each test file. */
import * as fc from 'fast-check'
import { afterAll, vi } from 'vitest'
import { cpuSecondsWithChildren } from './process-usage.ts'
import { killLeftovers } from './processes.ts'

// A property test fails for the change that is tested, and not for a case that this run happened to draw.
fc.configureGlobal({ seed: Number(process.env.PROPERTY_SEED ?? 20_260) })

// The load of the machine changes a file's CPU time less than its duration.
if (process.env.TEST_DURATIONS && process.platform === 'linux') {
  const before = cpuSecondsWithChildren()
  // biome-ignore lint/correctness/noEmptyPattern: Vitest requires a pattern here.
  afterAll(({}, file) => {
    file.meta.cpuSeconds = cpuSecondsWithChildren() - before
  })
}

afterAll(() => {
  // Vitest ends a worker with a signal, which runs no exit handler.
  killLeftovers()
  process.off('exit', killLeftovers)

  // The next file may run in the same worker. It evaluates the modules in test/ again, with their state and hooks, but not those in src/.
  vi.useRealTimers().clearAllMocks().restoreAllMocks().unstubAllEnvs().resetModules()
})
