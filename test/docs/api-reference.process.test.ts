/** The API reference must match the declarations, and leave no function or method without a description. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, expect, it } from 'vitest'
import { apiReference, type Page, REFERENCE_DIRECTORY } from '../../tools/api-reference.ts'
import { read } from './pages.ts'

let pages: Page[]

beforeAll(() => {
  pages = apiReference()
}, 180_000)

it('has a page for each library that the package exports, and no other', () => {
  const libraries = Object.entries<{ types?: string }>(JSON.parse(read('package.json')).exports)
    // kafkajs has its own manual, and ours lists only the differences.
    .filter(([path, { types }]) => types !== undefined && path !== './kafkajs')
    .map(([path]) => `${path.slice('./'.length)}.md`)
    .sort()
  expect(pages.map(({ file }) => file).sort()).toEqual(libraries)
  expect(readdirSync(REFERENCE_DIRECTORY).sort()).toEqual(libraries)
})

it('is current; if not, run node tools/api-reference.ts', () => {
  for (const { file, markdown } of pages)
    expect(readFileSync(join(REFERENCE_DIRECTORY, file), 'utf8'), file).toBe(markdown)
})

it('finds a doc comment on every public function and method', () => {
  expect(pages.flatMap(({ undocumented }) => undocumented)).toEqual([])
})
