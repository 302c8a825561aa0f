/** Appends a line for each test file: seconds, CPU seconds, tests, project and path. `.ci/run` prints the slowest. */
import { appendFileSync } from 'node:fs'
import type { Reporter, TestModule } from 'vitest/node'

declare module 'vitest' {
  interface TaskMeta {
    /** Set by `setup.ts`. */
    cpuSeconds?: number
  }
}

export function durationReporter(path: string): Reporter {
  return {
    onTestModuleEnd(file: TestModule) {
      const { setupDuration, collectDuration, duration } = file.diagnostic()
      const seconds = (setupDuration + collectDuration + duration) / 1_000
      const columns = [
        seconds.toFixed(1),
        file.meta().cpuSeconds?.toFixed(1) ?? '-',
        [...file.children.allTests()].length,
        file.project.name,
        file.relativeModuleId,
      ]
      appendFileSync(path, `${columns.join('\t')}\n`)
    },
  }
}
