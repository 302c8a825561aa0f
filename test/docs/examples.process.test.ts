/** Compiles every TypeScript example of the Markdown files in one run of tsc, against the source. */
import { symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { tryExecuteSync } from '../support/processes.ts'
import { testDirectory } from '../support/test-directory.ts'
import { EXAMPLE_CONTEXTS } from './example-contexts.ts'
import { PAGES, ROOT, read } from './pages.ts'

/** The blocks of the API reference are signatures that tsc wrote. */
const EXAMPLES = PAGES.filter((page) => !page.startsWith('docs/reference/api/')).flatMap((page) => {
  const markdown = read(page)
  return [...markdown.matchAll(/^ *```(?:ts|typescript)\n(.*?)^ *```$/gms)].map((match) => ({
    page,
    line: markdown.slice(0, match.index).split('\n').length,
    code: match[1],
  }))
})

const IMPORT = /^ *import [^']*'[^']*'$/gm

/** The example becomes a function's body, so that it can declare a name of its context again. */
function moduleOf(page: string, code: string): string {
  const imports = code.match(IMPORT) ?? []
  const imported = new Set(imports.flatMap((line) => line.split(' from ')[0].match(/\w+/g)))
  const context = (EXAMPLE_CONTEXTS[page] ?? '')
    .split('\n')
    .filter((line) => !imported.has(/^ *declare const (\w+)/.exec(line)?.[1]))
  const body = code.replace(IMPORT, '').replace(/^ *export /gm, '')
  return [...imports, ...context, 'export async function example() {', body, '}'].join('\n')
}

it('has a context only for pages with examples', () => {
  expect(EXAMPLES.map(({ page }) => page)).toEqual(expect.arrayContaining(Object.keys(EXAMPLE_CONTEXTS)))
})

it('compiles every TypeScript example', () => {
  const path = testDirectory()
  symlinkSync(join(ROOT, 'node_modules'), join(path, 'node_modules'))
  // NestJS is not installed, and its example uses nothing of Sluice's API.
  const files = EXAMPLES.filter(({ code }) => !code.includes("from '@nestjs/")).map(
    ({ page, line, code }) => {
      const file = `${page.replaceAll('/', '-')}-line-${line}.mts`
      writeFileSync(join(path, file), moduleOf(page, code))
      return file
    },
  )
  // The examples compile under `strict`. The project's own source has further checks, which users need not turn on.
  const compilerOptions = {
    noUncheckedIndexedAccess: false,
    noUnusedLocals: false,
    noUnusedParameters: false,
  }
  const config = { extends: join(ROOT, 'tsconfig.json'), compilerOptions, include: [], files }
  writeFileSync(join(path, 'tsconfig.json'), JSON.stringify(config))

  const compiler = join(ROOT, 'node_modules/typescript/bin/tsc')
  const { stdout, stderr, code } = tryExecuteSync([process.execPath, compiler], { cwd: path })
  expect(stdout + stderr).toBe('')
  expect(code).toBe(0)
}, 180_000)
