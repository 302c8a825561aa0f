/** A refactoring must not disable a planted bug in silence. */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { loadBugs, ROOT } from './planting.ts'

it.each(await loadBugs())('$name: matches once, and names its tests', ({ file, from, to, tests }) => {
  expect(readFileSync(join(ROOT, file), 'utf8').split(from)).toHaveLength(2)
  expect(to).not.toBe(from)
  expect(tests).not.toEqual([])
  expect(tests.filter((test) => !existsSync(join(ROOT, test)))).toEqual([])
})
