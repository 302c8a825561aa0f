#!/usr/bin/env node
// Checks the Node.js version, then loads the build. Old versions must be able to parse this file, and to link its imports.
import './node-version.js'
import fs from 'node:fs'
import module from 'node:module'

// Syncs and cold reads run in libuv's pool. With its default of four threads, one slow disk blocks the others.
process.env.UV_THREADPOOL_SIZE = process.env.UV_THREADPOOL_SIZE || '16'

const main = new URL('../dist/main.js', import.meta.url)
if (!fs.existsSync(main)) {
  process.stderr.write('sluice: dist/main.js is missing. Run `npm ci` in the checkout to build it.\n')
  process.exit(1)
}

module.enableCompileCache()
// Node.js would write the cache at exit, so a server that was killed would start without one.
void import(main.href).then(() => module.flushCompileCache())
