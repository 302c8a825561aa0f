/** Writes the declarations of the package's exports to dist/types, and removes those that their public types do not import. */
import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join, resolve } from 'node:path'

const ROOT = resolve(import.meta.dirname, '..')
const TYPES = resolve(ROOT, 'dist/types')
const IMPORT = /(?:from|import\()\s*['"](\.[^'"]+)\.ts['"]/g

const compiler = createRequire(import.meta.url).resolve('typescript/package.json')
execFileSync(process.execPath, [join(dirname(compiler), 'bin/tsc'), '-p', 'tsconfig.types.json'], {
  cwd: ROOT,
  stdio: 'inherit',
})

const needed = new Set()
const need = (file) => {
  if (needed.has(file)) return
  needed.add(file)
  for (const [, path] of readFileSync(file, 'utf8').matchAll(IMPORT))
    need(resolve(dirname(file), `${path}.d.ts`))
}
need(join(TYPES, 'client/index.d.ts'))
need(join(TYPES, 'services/connect/api/index.d.ts'))
need(join(TYPES, 'serde/index.d.ts'))
need(join(TYPES, 'streams/index.d.ts'))
need(join(TYPES, 'embedded/testing.d.ts'))

for (const entry of readdirSync(TYPES, { recursive: true, withFileTypes: true })) {
  const file = join(entry.parentPath, entry.name)
  if (entry.isFile() && !needed.has(file)) rmSync(file)
}

// Both module systems can import CommonJS declarations, so one set serves `import` and `require`.
writeFileSync(join(TYPES, 'package.json'), '{ "type": "commonjs" }\n')
