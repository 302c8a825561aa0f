/** The bundles decode in WebAssembly where it is available, and with the other decoders where it is not. */
import { join, resolve } from 'node:path'
import { build } from 'rolldown'
import { afterAll, beforeAll, expect, test } from 'vitest'
import configs from '../../../rolldown.config.js'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import { executeSync } from '../../support/processes.ts'

const OUTCOMES = [true, true, 'corrupt', 'too-large']
const directory = temporaryDirectory('sluice-wasm-')

// Bundled, because Node.js needs WebAssembly to load TypeScript.
beforeAll(async () => {
  const input = join(import.meta.dirname, 'block-decoders-probe.ts')
  for (const config of configs) {
    const { format } = config.output
    await build({
      ...config,
      input,
      output: { format, file: join(directory.path, format === 'cjs' ? 'probe.cjs' : 'probe.mjs') },
    })
  }
})
afterAll(() => directory.remove())

function run(args: readonly string[]): unknown {
  const env = { ...process.env, NODE_PATH: resolve(import.meta.dirname, '../../../node_modules') }
  return JSON.parse(executeSync([process.execPath, ...args], { cwd: directory.path, env }))
}

test.each([
  { args: ['probe.mjs'], usesWasm: true },
  { args: ['probe.cjs'], usesWasm: true },
  { args: ['--jitless', 'probe.mjs'], usesWasm: false },
  // The memory cannot be reserved, as under `ulimit -v`.
  { args: ['--wasm-max-mem-pages=16', 'probe.mjs'], usesWasm: false },
])('node $args', ({ args, usesWasm }) => {
  expect(run(args)).toEqual({ usesWasm, outcomes: [...OUTCOMES, ...OUTCOMES] })
})
