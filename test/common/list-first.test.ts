import { expect, it } from 'vitest'
import { listFirst } from '../../src/common/list-first.ts'

it.each([
  [[], ''],
  [['a', 'b'], 'a, b'],
  [['a', 'b', 'c'], 'a, b and 1 more'],
])('lists two of %j', (names, text) => {
  expect(listFirst(names, 2)).toBe(text)
})
