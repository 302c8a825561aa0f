import { availableParallelism } from 'node:os'
import { fileURLToPath } from 'node:url'
import { defineConfig } from 'vitest/config'
import { BaseSequencer, type TestSpecification } from 'vitest/node'

const pathOf = (relative: string) => fileURLToPath(new URL(relative, import.meta.url))

/** Exhaustive simulation runs and long real-process fault runs. They are too slow for `npm test`. */
const LONG_TESTS = 'test/**/*.long.test.ts'
/** They start processes, which mostly wait in real time. */
const PROCESS_TESTS = ['{test,examples}/**/*.process.test.ts', 'test/{cluster,docs,faults}/**/*.test.ts']
/** These files share a worker, because loading the broker takes longer than most of them run. They must not change global state. */
const SHARED_WORKER_TESTS =
  'test/{acls,broker,client,common,consumer-groups,coordination,explain,security,serde,share,simulation,storage}/**/*.test.ts'

/** Vitest starts the largest files first. These are the slowest, and would leave one worker idle at the end. */
const SLOW_TESTS = /(install|drop-in|\.long)\.test\.ts$/

class SlowFirstSequencer extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rankOf = ({ moduleId }: TestSpecification) => (SLOW_TESTS.test(moduleId) ? 0 : 1)
    return (await super.sort(files)).sort((a, b) => rankOf(a) - rankOf(b))
  }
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
    pool: 'forks',
    // The default leaves one core to the main process, which is nearly idle.
    maxWorkers: availableParallelism(),
    setupFiles: ['test/support/setup.ts'],
    sequence: { sequencer: SlowFirstSequencer },
    // Node.js loads the source itself. Vite's module runner makes every call between modules slower.
    server: { deps: { external: [new RegExp(`^${RegExp.escape(pathOf('src/'))}`)] } },
    projects: [
      // These three need only Node.js. `npm test` runs the first two.
      {
        extends: true,
        test: {
          name: 'unit',
          include: ['{test,examples}/**/*.test.ts'],
          exclude: ['test/integration/**', LONG_TESTS, ...PROCESS_TESTS, SHARED_WORKER_TESTS],
        },
      },
      {
        extends: true,
        test: {
          name: 'unit-shared',
          include: [SHARED_WORKER_TESTS],
          exclude: [LONG_TESTS, ...PROCESS_TESTS],
          isolate: false,
        },
      },
      { extends: true, test: { name: 'processes', include: PROCESS_TESTS, exclude: [LONG_TESTS] } },
      // These tests are slow, or need Docker, Java, the npm registry or another server.
      {
        extends: true,
        test: { name: 'integration', include: ['test/integration/**/*.test.ts', LONG_TESTS] },
      },
    ],
  },
})
