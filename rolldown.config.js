import { fileURLToPath } from 'node:url'
import { defineConfig } from 'rolldown'

const FALLBACKS = fileURLToPath(new URL('src/runtime/es2024-fallbacks.ts', import.meta.url))
const TESTING = 'src/embedded/testing.ts'

const shared = {
  platform: 'node',
  logLevel: 'warn',
  // Dependencies are not bundled: some are native.
  external: [/^node:/, /^[a-z@][^:]*$/],
  transform: {
    target: 'node20.19',
    inject: {
      'Map.groupBy': [FALLBACKS, 'mapGroupBy'],
      'Object.groupBy': [FALLBACKS, 'objectGroupBy'],
      'Promise.withResolvers': [FALLBACKS, 'promiseWithResolvers'],
    },
  },
}

export default defineConfig([
  {
    ...shared,
    input: { main: 'src/main.ts', testing: TESTING },
    output: {
      dir: 'dist',
      format: 'esm',
      sourcemap: true,
      chunkFileNames: '[name]-[hash].js',
      cleanDir: true,
    },
  },
  // Without flags, jest can load neither an ES module nor a dynamic import.
  {
    ...shared,
    input: TESTING,
    output: {
      file: 'dist/testing.cjs',
      format: 'cjs',
      strict: true,
      codeSplitting: false,
      dynamicImportInCjs: false,
    },
  },
])
