/**
 * Fails for an import that does not resolve or names a missing export: `node tools/check-imports.ts DIRECTORY...`.
 *
 * It covers the code that has no type check, much of which never runs in CI. Biome's `noUnresolvedImports` rejects valid imports
 * of CommonJS packages. Computed specifiers, `require`, members of a namespace and the types of packages are not checked.
 */
import { globSync, readFileSync, statSync } from 'node:fs'
import { join, relative, resolve } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { parseSync } from 'rolldown/utils'
import tsconfig from '../tsconfig.json' with { type: 'json' }

interface Binding {
  readonly name: string
  readonly isType: boolean
}

interface Import {
  readonly specifier: string
  readonly bindings: readonly Binding[]
}

const ROOT = resolve(import.meta.dirname, '..')
/** The two files are copied into another project or package, and their imports resolve only there. */
const EXCLUDED = ['**/node_modules', 'test/integration/kafkajs/strict-program.ts', 'tools/kafkajs-entry.d.ts']

function memoize<T>(compute: (key: string) => T): (key: string) => T {
  const results = new Map<string, T>()
  return (key) => {
    if (!results.has(key)) results.set(key, compute(key))
    return results.get(key) as T
  }
}

/** `* as name` has no binding to check. */
function toBindings({ kind, name }: { kind: string; name: string | null }, isType: boolean): Binding[] {
  return kind === 'Name' || kind === 'Default' ? [{ name: name ?? 'default', isType }] : []
}

const parseModule = memoize((file) => {
  const text = readFileSync(file, 'utf8')
  const { staticImports, staticExports, dynamicImports } = parseSync(file, text).module
  const exports = staticExports.flatMap(({ entries }) => entries)
  const imports: Import[] = staticImports.map(({ moduleRequest, entries }) => ({
    specifier: moduleRequest.value,
    bindings: entries.flatMap(({ importName, isType }) => toBindings(importName, isType)),
  }))

  // The parser also reports `import a from 'b'; export { a }` as a re-export, with the position of the import.
  const importStarts = staticImports.map(({ moduleRequest }) => moduleRequest.start)
  for (const { moduleRequest, importName, isType } of exports)
    if (moduleRequest && !importStarts.includes(moduleRequest.start))
      imports.push({ specifier: moduleRequest.value, bindings: toBindings(importName, isType) })

  for (const { start, moduleRequest } of dynamicImports) {
    const specifier = /^'([^']+)'$/.exec(text.slice(moduleRequest.start, moduleRequest.end))?.[1]
    const destructured = /\{([\w\s,:]*)\} = await $/.exec(text.slice(0, start))?.[1] ?? ''
    const names = destructured.replace(/:\s*\w+/g, '').match(/\w+/g) ?? []
    if (specifier) imports.push({ specifier, bindings: names.map((name) => ({ name, isType: false })) })
  }
  return { imports, exports }
})

/** Returns a URL. A library's entry point, by name or in `dist`, resolves to its source, so that the check needs no build. */
function resolveImport(specifier: string, importer: string): string {
  const path = specifier.startsWith('.') ? fileURLToPath(new URL(specifier, pathToFileURL(importer))) : null
  const alias = path === null ? specifier : relative(ROOT, path).replace(/^dist[/\\](\w+)\.js$/, 'sluice/$1')
  const source = tsconfig.compilerOptions.paths[alias]?.[0]
  const file = source === undefined ? path : join(ROOT, source)
  if (file === null) return import.meta.resolve(specifier)
  if (!statSync(file, { throwIfNoEntry: false })?.isFile()) throw new Error('no such file')
  return pathToFileURL(file).href
}

const isPackage = (url: string) => url.startsWith('node:') || url.includes('/node_modules/')

/** Loads a package, because only Node.js knows the exports of CommonJS. The project's own files are parsed, and never run. */
const loadExports = memoize(async (url): Promise<Binding[]> => {
  if (url.endsWith('.json')) return [{ name: 'default', isType: false }]
  if (isPackage(url)) return Object.keys(await import(url)).map((name) => ({ name, isType: false }))

  const file = fileURLToPath(url)
  const bindings: Binding[] = []
  for (const { exportName, moduleRequest, isType } of parseModule(file).exports) {
    bindings.push(...toBindings(exportName, isType))
    if (exportName.kind !== 'None' || !moduleRequest) continue
    for (const inner of await loadExports(resolveImport(moduleRequest.value, file)))
      if (inner.name !== 'default') bindings.push({ name: inner.name, isType: isType || inner.isType })
  }
  return bindings
})

async function checkImport({ specifier, bindings }: Import, importer: string): Promise<string[]> {
  const url = resolveImport(specifier, importer)
  if (url.endsWith('.cjs') && !isPackage(url)) return []
  const exports = await loadExports(url)
  return bindings.flatMap(({ name, isType }) => {
    if (isType && isPackage(url)) return []
    const matches = exports.filter((binding) => binding.name === name)
    if (matches.length === 0) return [`has no export named ${name}`]
    return isType || matches.some((binding) => !binding.isType) ? [] : [`exports ${name} only as a type`]
  })
}

const patterns = process.argv.slice(2).map((directory) => `${directory}/**/*.{ts,tsx,js,mjs}`)
const files = globSync(patterns, { exclude: EXCLUDED })
if (files.length === 0) throw new Error('No files to check. Usage: node tools/check-imports.ts DIRECTORY...')

for (const file of files) {
  for (const imported of parseModule(resolve(file)).imports) {
    const problems = await checkImport(imported, file).catch((error) => [
      `does not resolve: ${error.message}`,
    ])
    for (const problem of problems) console.error(`${file}: '${imported.specifier}' ${problem}`)
    if (problems.length > 0) process.exitCode = 1
  }
}
