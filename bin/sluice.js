#!/usr/bin/env node
// Checks the Node.js version, then loads the build. Old versions must be able to parse this file.
const [major, minor] = process.versions.node.split('.').map(Number)
if (major < 20 || (major === 20 && minor < 19))
  fail(`Node.js 20.19 or later is required; this is ${process.version}.`)

// Syncs and cold reads run in libuv's pool. With its default of four threads, one slow disk blocks the others.
process.env.UV_THREADPOOL_SIZE = process.env.UV_THREADPOOL_SIZE || '16'

void Promise.all([import('node:fs'), import('node:module')]).then(async ([fs, module]) => {
  const main = new URL('../dist/main.js', import.meta.url)
  if (!fs.existsSync(main)) fail('dist/main.js is missing. Run `npm ci` in the checkout to build it.')
  if (module.enableCompileCache) module.enableCompileCache()
  await import(main.href)
  // Node.js would write the cache at exit, so a server that was killed would start without one.
  if (module.flushCompileCache) module.flushCompileCache()
})

function fail(message) {
  process.stderr.write(`sluice: ${message}\n`)
  process.exit(1)
}
