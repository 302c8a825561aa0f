import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { mapGroupBy, objectGroupBy, promiseWithResolvers } from '../../src/runtime/es2024-fallbacks.ts'

it('groups like the built-in functions', async () => {
  const keyOf = (item: string | number, index: number) => (index % 3 === 0 ? index : item)
  await fc.assert(
    fc.property(fc.array(fc.constantFrom('__proto__', 'a', '1', 1)), (items) => {
      expect([...mapGroupBy(items, keyOf)]).toEqual([...Map.groupBy(items, keyOf)])
      expect(Object.entries(objectGroupBy(items, keyOf))).toEqual(
        Object.entries(Object.groupBy(items, keyOf)),
      )
    }),
  )
})

it('settles a promise from outside', async () => {
  const [kept, broken] = [promiseWithResolvers<number>(), promiseWithResolvers<number>()]
  kept.resolve(1)
  broken.reject('no')
  expect(await Promise.allSettled([kept.promise, broken.promise])).toMatchObject([
    { value: 1 },
    { reason: 'no' },
  ])
})
