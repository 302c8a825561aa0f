import { defineConfig } from 'vitest/config'

/** Exhaustive simulation runs and long real-process fault runs. They are too slow for `npm test`. */
const LONG_TESTS = 'test/**/*.long.test.ts'

export default defineConfig({
  // The examples import what users import.
  resolve: {
    alias: {
      'sluice/client': new URL('./src/client/index.ts', import.meta.url).pathname,
      'sluice/connect': new URL('./src/services/connect/api/index.ts', import.meta.url).pathname,
      'sluice/serde': new URL('./src/serde/index.ts', import.meta.url).pathname,
      'sluice/streams': new URL('./src/streams/index.ts', import.meta.url).pathname,
      'sluice/testing': new URL('./src/embedded/testing.ts', import.meta.url).pathname,
    },
  },
  test: {
    testTimeout: 60_000,
    hookTimeout: 60_000,
    pool: 'forks',
    maxWorkers: 2,
    projects: [
      // `npm test` needs only Node.js.
      {
        extends: true,
        test: {
          name: 'unit',
          include: ['{test,examples}/**/*.test.ts'],
          exclude: ['test/integration/**', LONG_TESTS],
        },
      },
      // These tests are slow, or need Docker, Java, the npm registry or another server.
      {
        extends: true,
        test: { name: 'integration', include: ['test/integration/**/*.test.ts', LONG_TESTS] },
      },
    ],
  },
})
