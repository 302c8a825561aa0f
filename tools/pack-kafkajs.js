/** Writes kafkajs-2.2.4+sluice.VERSION.tgz: `sluice/kafkajs` in a package that takes kafkajs's place. */
import { mkdirSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { commonJs } from '../rolldown.config.js'
import { licenses } from './bundled-packages.js'
import { writeDeclarations } from './declarations.js'
import { bundle, pack, sluice, usedBy } from './packaging.js'

const INPUT = {
  api: 'src/kafkajs/index.ts',
  errors: 'src/kafkajs/errors.ts',
  internal: 'src/kafkajs/internal.ts',
}

function manifestOf(code) {
  return {
    // Tracers look for this name, and under pnpm an alias would not change the real directory's.
    name: 'kafkajs',
    // Ranges ignore build metadata, so this satisfies even a pin of 2.2.4. A prerelease or another number would not.
    version: `2.2.4+sluice.${sluice.version}`,
    private: true,
    description:
      "Sluice's replacement for kafkajs: the same API on Sluice's client. It is not the kafkajs project.",
    license: sluice.license,
    engines: sluice.engines,
    // An `exports` map would block deep imports.
    type: 'commonjs',
    main: 'index.js',
    types: 'types/index.d.ts',
    // All are native, and only make it faster.
    optionalDependencies: usedBy(code, { ...sluice.dependencies, ...sluice.optionalDependencies }),
  }
}

await pack('kafkajs', async (staging) => {
  const code = await bundle({ ...commonJs, plugins: [licenses] }, INPUT, {
    dir: join(staging, 'dist'),
    entryFileNames: '[name].js',
    chunkFileNames: '[name]-[hash].js',
  })

  const declarations = join(staging, 'declarations')
  writeDeclarations(declarations, ['kafkajs/index'])
  mkdirSync(join(staging, 'types'))
  renameSync(join(declarations, 'kafkajs/index.d.ts'), join(staging, 'types/index.d.ts'))
  rmSync(declarations, { recursive: true })
  return manifestOf(code)
})
