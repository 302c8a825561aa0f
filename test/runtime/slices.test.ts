import { expect, it } from 'vitest'
import { sortStrings } from '../../src/runtime/scheduling/slices.ts'

it.each([0, 1, 2_049, 20_000])('sorts %i strings in steps', (length) => {
  const strings = Array.from({ length }, (_, index) => String((index * 7_919) % 10_007))
  const sorting = sortStrings(strings)
  let stepCount = 0
  let step = sorting.next()
  for (; !step.done; step = sorting.next()) stepCount++
  expect(step.value).toEqual(strings.toSorted())
  expect(stepCount).toBeGreaterThanOrEqual(Math.floor(length / 2_048))
})
