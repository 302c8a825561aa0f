import { execFileSync } from 'node:child_process'
import { copyFileSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join, resolve } from 'node:path'
import { flattenDeclarations } from './flat-declarations.js'

const ROOT = resolve(import.meta.dirname, '..')
const IMPORT = /(?:from|import\()\s*['"](\.[^'"]+)\.ts['"]/g

function flattenKafkajs(directory) {
  const entry = join(directory, 'kafkajs/entry.d.ts')
  copyFileSync(join(ROOT, 'tools/kafkajs-entry.d.ts'), entry)
  writeFileSync(join(directory, 'kafkajs/index.d.ts'), flattenDeclarations(entry))
}

/** Writes the declarations of `entries`, which are paths in src/ without an extension, and of what their public types import. */
export function writeDeclarations(directory, entries) {
  const compiler = join(dirname(createRequire(import.meta.url).resolve('typescript/package.json')), 'bin/tsc')
  execFileSync(process.execPath, [compiler, '-p', 'tsconfig.types.json', '--outDir', directory], {
    cwd: ROOT,
    stdio: 'inherit',
  })
  flattenKafkajs(directory)

  const needed = new Set(entries.map((entry) => join(directory, `${entry}.d.ts`)))
  for (const file of needed)
    for (const [, path] of readFileSync(file, 'utf8').matchAll(IMPORT))
      needed.add(resolve(dirname(file), `${path}.d.ts`))

  for (const entry of readdirSync(directory, { recursive: true, withFileTypes: true })) {
    const file = join(entry.parentPath, entry.name)
    if (entry.isFile() && !needed.has(file)) rmSync(file)
  }

  // Both module systems can import CommonJS declarations, so one set serves `import` and `require`.
  writeFileSync(join(directory, 'package.json'), '{ "type": "commonjs" }\n')
}
