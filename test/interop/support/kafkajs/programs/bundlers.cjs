/** Minifies the workload with the bundler that its argument names, and runs it where no node_modules can be found. */
const assert = require('node:assert/strict')
const { dirname, join } = require('node:path')
const { promisify } = require('node:util')
const { report } = require('./support.cjs')

const entry = require.resolve('./workload.cjs')
const directory = dirname(process.env.RESULT_FILE)

async function esbuild(name, options) {
  const outfile = join(directory, name)
  const { warnings } = await require('esbuild').build({
    entryPoints: [entry],
    outfile,
    bundle: true,
    minify: true,
    platform: 'node',
    ...options,
  })
  return { file: outfile, warnings }
}

const BUNDLERS = {
  esbuild: () => esbuild('bundle.cjs'),
  // The usual banner, which kafkajs needs too.
  'esbuild-esm': () =>
    esbuild('bundle.mjs', {
      format: 'esm',
      banner: {
        js: 'import { createRequire } from "node:module"; const require = createRequire(import.meta.url);',
      },
    }),
  async webpack() {
    const output = { path: directory, filename: 'bundle.cjs', library: { type: 'commonjs2' } }
    const { compilation } = await promisify(require('webpack'))({
      entry,
      output,
      mode: 'production',
      target: 'node',
    })
    return {
      file: join(directory, output.filename),
      warnings: [...compilation.errors, ...compilation.warnings].map(String),
    }
  },
}

report(async () => {
  const { file, warnings } = await BUNDLERS[process.argv[2]]()
  assert.deepEqual(warnings, [])
  const { default: workload } = await import(file)
  return workload()
})
