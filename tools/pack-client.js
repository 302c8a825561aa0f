/** Writes sluice-client-VERSION.tgz: `sluice/client` as a package of its own. Arguments go to `npm pack`. */
import { execFileSync } from 'node:child_process'
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { build } from 'rolldown'
import configs from '../rolldown.config.js'
import { writeDeclarations } from './declarations.js'

const ROOT = resolve(import.meta.dirname, '..')
const sluice = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'))

/** Bundles the client alone, in both module formats, and returns all of its code. */
async function bundleClient(directory) {
  let code = ''
  for (const config of configs) {
    const { output } = await build({
      ...config,
      input: { client: config.input.client },
      output: { ...config.output, dir: directory },
    })
    for (const file of output) if (file.type === 'chunk') code += file.code
  }
  return code
}

/** Searches the code for package names, because the bundler does not see the codecs that load through `createRequire`. */
function usedBy(code, dependencies) {
  const specifiers = [...code.matchAll(/(?:from |import |\()"((?:@[\w.-]+\/)?[\w.-]+)["/]/g)]
  const names = new Set(specifiers.map(([, name]) => name))
  return Object.fromEntries(Object.entries(dependencies).filter(([name]) => names.has(name)))
}

function clientManifest(code) {
  const entry = sluice.exports['./client']
  return {
    name: 'sluice-client',
    version: sluice.version,
    description: 'A producer, a consumer and an admin client for Sluice and Apache Kafka',
    license: sluice.license,
    type: sluice.type,
    engines: sluice.engines,
    // For resolvers that ignore `exports`, such as TypeScript's with `--module commonjs`.
    main: entry.require,
    types: entry.types,
    exports: { '.': entry, './package.json': './package.json' },
    dependencies: usedBy(code, sluice.dependencies),
    optionalDependencies: usedBy(code, sluice.optionalDependencies),
    peerDependencies: usedBy(code, sluice.peerDependencies),
    peerDependenciesMeta: usedBy(code, sluice.peerDependenciesMeta),
  }
}

const npm = process.env.npm_execpath
if (npm === undefined) {
  console.error('Run this script with `npm run pack:client`.')
  process.exit(1)
}

const staging = mkdtempSync(join(tmpdir(), 'sluice-client-'))
try {
  const code = await bundleClient(join(staging, 'dist'))
  writeDeclarations(join(staging, 'dist/types'), ['client/index'])
  writeFileSync(join(staging, 'package.json'), `${JSON.stringify(clientManifest(code), null, 2)}\n`)
  copyFileSync(join(ROOT, 'LICENSE'), join(staging, 'LICENSE'))
  copyFileSync(join(ROOT, 'tools/client-package/README.md'), join(staging, 'README.md'))

  execFileSync(process.execPath, [npm, 'pack', staging, ...process.argv.slice(2)], { stdio: 'inherit' })
} finally {
  rmSync(staging, { recursive: true })
}
