/**
 * Each planted bug must match its source file exactly once, so that a refactoring cannot silently disable it.
 */
import { readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { expect, it } from 'vitest'
import { invariants } from '../../src/simulation/invariants/index.ts'
import { mutations } from './mutations.ts'

const ROOT = resolve(import.meta.dirname, '../..')

it.each(mutations)('$name: matches once in $file', ({ file, from, to }) => {
  expect(readFileSync(join(ROOT, file), 'utf8').split(from).length).toBe(2)
  expect(to).not.toBe(from)
})

it('names only invariants that exist', () => {
  expect(Object.keys(invariants)).toEqual(
    expect.arrayContaining(mutations.flatMap(({ invariant }) => invariant ?? [])),
  )
})

it('no two planted bugs have the same name', () => {
  expect(new Set(mutations.map(({ name }) => name)).size).toBe(mutations.length)
})
