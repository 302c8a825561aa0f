import { isBuiltin } from 'node:module'
import { defineConfig } from 'rolldown'
import { MAJOR, MINOR, OLDEST_NODE } from './bin/node-version.js'
import { isInstalled, licenses } from './tools/bundled-packages.js'

/** They share chunks, so that a simulated cluster's errors are instances of the classes that the client exports. */
const EXPORTS = {
  client: 'src/client/index.ts',
  connect: 'src/services/connect/api/index.ts',
  kafkajs: 'src/kafkajs/index.ts',
  serde: 'src/serde/index.ts',
  streams: 'src/streams/index.ts',
  testing: 'src/embedded/testing.ts',
}

/** Editors read the doc comments from the declarations, so the bundles omit them. */
const comments = { jsdoc: false }

/**
 * A library cannot exit, so it throws on an older Node.js. Each chunk checks, because any of them may be the first to run.
 * A chunk may declare a `process` of its own. Bun and Deno report a version of Node.js that says little about their features.
 */
const intro = `if (globalThis.process.versions.node.split(".", 2).reduce((major, minor) => major * 1000 + +minor) < ${MAJOR * 1000 + MINOR} && !globalThis.process.versions.bun && !globalThis.process.versions.deno) throw new Error(\`Sluice needs Node.js ${OLDEST_NODE} or later; this is \${globalThis.process.version}.\`);`

const shared = {
  platform: 'node',
  logLevel: 'warn',
  external: isInstalled,
  transform: { target: `node${OLDEST_NODE}` },
}

const esModules = {
  ...shared,
  // The CommonJS build has a subset of these packages.
  plugins: [licenses],
  input: {
    main: 'src/main.ts',
    'filter-process': 'src/admin-tools/node/filter-process.ts',
    'transfer-thread': 'src/broker/object-store/transfer-thread.ts',
    ...EXPORTS,
    kafkajs: 'src/kafkajs/es-module.ts',
  },
  output: {
    dir: 'dist',
    format: 'esm',
    comments,
    intro,
    chunkFileNames: '[name]-[hash].js',
    cleanDir: true,
  },
}

/** Jest before version 27 does not know the prefix. */
function withoutNodePrefix(specifier) {
  const name = specifier.replace(/^node:/, '')
  return isBuiltin(name) ? name : specifier
}

/** Without flags, jest can load neither an ES module nor a dynamic import. */
export const commonJs = {
  ...shared,
  input: EXPORTS,
  // The broker imports some modules lazily for `sluice start`, which is not in this build.
  checks: { ineffectiveDynamicImport: false },
  output: {
    dir: 'dist',
    format: 'cjs',
    comments,
    intro,
    strict: true,
    entryFileNames: '[name].cjs',
    chunkFileNames: '[name]-[hash].cjs',
    dynamicImportInCjs: false,
    paths: withoutNodePrefix,
  },
}

export default defineConfig([esModules, commonJs])
