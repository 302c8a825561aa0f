import { availableParallelism } from 'node:os'
import { matchesGlob } from 'node:path'
import { fileURLToPath } from 'node:url'
import { defineConfig } from 'vitest/config'
import { BaseSequencer, type TestSpecification } from 'vitest/node'
import { durationReporter } from './test/support/duration-reporter.ts'
import { filesBySuite, type Suite } from './test/support/suites.ts'

const pathOf = (relative: string) => fileURLToPath(new URL(relative, import.meta.url))

/**
 * The other files of `unit` and `cluster` share their workers, because loading and compiling the broker takes longer than most files run.
 * These change the state of their process for good, or measure its heap or its handles.
 */
const ISOLATED_TESTS = [
  'test/embedded/{cleanup,fake-timers/*}.test.ts',
  // Other tests register codecs in kafkajs, and this one compares with kafkajs as it is installed.
  'test/kafkajs/producer/compression.test.ts',
  'test/broker/object-store/{s3,thread}.test.ts',
  'test/protocol/{hostile,fuzz/*}.test.ts',
  'test/runtime/{node,tracing}/**/*.test.ts',
]
/**
 * Simulated disks allocate many buffers, and V8 would collect the whole heap after each 64 MB of them. That is slow in a worker
 * that has run many files. With these flags it waits until the heap and the buffers together have doubled.
 */
const SHARED_WORKER_FLAGS = [
  '--external-memory-accounted-in-global-limit',
  '--heap-growing-percent=100',
  '--min-semi-space-size=64',
]
/** One more worker than cores, because the tests with sockets mostly wait. Vitest needs a group for each count. */
const UNIT_WORKERS = { maxWorkers: availableParallelism() + 1, sequence: { groupOrder: 1 } }
/** At CI's low priority, a simulation can get almost no CPU for many minutes. */
const SIMULATION_TIMEOUT_MS = 3_600_000

/** Vitest starts the largest files first. These are the slowest, and would leave one worker idle at the end. */
const SLOW_TESTS =
  /(install|platforms|drop-in|compose-page|upgrade|connectors|seeds|(seeds|faults|crash-points|year)\.long)\.test\.ts$/

class SlowFirstSequencer extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rankOf = ({ moduleId }: TestSpecification) => (SLOW_TESTS.test(moduleId) ? 0 : 1)
    return (await super.sort(files)).sort((a, b) => rankOf(a) - rankOf(b))
  }
}

const files = filesBySuite()
const durationsPath = process.env.TEST_DURATIONS

const project = (name: string, include: string[] = [], options = {}) => ({
  extends: true as const,
  test: { name, include, ...options },
})

function withSharedWorkers(suite: Suite) {
  const { shared, isolated } = Object.groupBy(files[suite] ?? [], (file) =>
    ISOLATED_TESTS.some((pattern) => matchesGlob(file, pattern)) ? 'isolated' : 'shared',
  )
  return [
    project(suite, shared, { ...UNIT_WORKERS, isolate: false, execArgv: SHARED_WORKER_FLAGS }),
    project(`${suite}-isolated`, isolated, UNIT_WORKERS),
  ]
}

// The workers, and the processes that tests start, then strip and compile each source file only once.
process.env.NODE_COMPILE_CACHE ??= pathOf('node_modules/.cache/node')

export default defineConfig({
  // The examples import what users import.
  resolve: {
    alias: {
      'sluice/client': pathOf('src/client/index.ts'),
      'sluice/connect': pathOf('src/services/connect/api/index.ts'),
      'sluice/kafkajs': pathOf('src/kafkajs/es-module.ts'),
      'sluice/serde': pathOf('src/serde/index.ts'),
      'sluice/streams': pathOf('src/streams/index.ts'),
      'sluice/testing': pathOf('src/embedded/testing.ts'),
    },
  },
  test: {
    testTimeout: 60_000,
    hookTimeout: 60_000,
    // The summary of `.ci/run` keeps only the message of a failure, which Chai would shorten to "[ Array(1) ]".
    chaiConfig: { truncateThreshold: 1000 },
    pool: 'forks',
    // The default leaves one core to the main process, which is nearly idle.
    maxWorkers: availableParallelism(),
    setupFiles: ['test/support/setup.ts'],
    ...(durationsPath && { reporters: ['default', durationReporter(durationsPath)] }),
    sequence: { sequencer: SlowFirstSequencer },
    // Node.js loads the source itself. Vite's module runner makes every call between modules slower.
    server: { deps: { external: [new RegExp(`^${RegExp.escape(pathOf('src/'))}`)] } },
    projects: [
      ...withSharedWorkers('unit'),
      ...withSharedWorkers('cluster'),
      project('processes', files.processes),
      project('simulation', files.simulation, {
        isolate: false,
        execArgv: SHARED_WORKER_FLAGS,
        testTimeout: SIMULATION_TIMEOUT_MS,
        hookTimeout: SIMULATION_TIMEOUT_MS,
      }),
      project('integration', files.integration),
      // Some of its files are also in `integration`, and need fixed ports. So it never runs beside that.
      project('nightly', files.nightly, { env: { TEST_SUITE: 'nightly' }, sequence: { groupOrder: 2 } }),
    ],
  },
})
