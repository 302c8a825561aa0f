import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { PartitionMap } from '../../src/common/collections/partition-map.ts'

it('behaves like a Map', async () => {
  const step = fc.tuple(
    fc.constantFrom('set', 'delete', 'get'),
    fc.constantFrom('a', 'b'),
    fc.nat(2),
    fc.nat(),
  )
  const property = fc.property(fc.array(step, { minLength: 40 }), (steps) => {
    const model = new Map()
    const map = new PartitionMap()
    for (const [method, topic, partition, value] of steps) {
      model[method](topic + partition, value)
      map[method](topic, partition, value)
      expect([map.get(topic, partition), map.size]).toEqual([model.get(topic + partition), model.size])
    }
  })
  await fc.assert(property, { seed: 1, numRuns: 20 })
})
