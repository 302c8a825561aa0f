import { describe, expect, it } from 'vitest'
import { type StartOptions, startCluster, startSimulation } from '../../src/embedded/testing.ts'

describe.each([
  { name: 'startCluster', start: startCluster },
  { name: 'startSimulation', start: startSimulation },
])('$name', ({ start }) => {
  it.each<[unknown, string]>([
    [{ brokers: 3 }, 'options.brokers is not an option. Did you mean "nodes"?'],
    [{ topic: ['a'] }, 'Did you mean "topics"?'],
    [{ image: 'kafka' }, 'Valid options: nodes, topics,'],
    [{ configs: { 'num.partitons': '3' } }, 'is not a broker config. Did you mean "num.partitions"?'],
    [{ configs: [] }, 'options.configs must be an object, not an array'],
    [
      { topics: [{ name: 'a', numPartitions: 3 }] },
      'topics[0].numPartitions is not an option. Did you mean "partitions"?',
    ],
    [{ topics: 'orders' }, 'options.topics must be an array, not "orders"'],
    [{ topics: [{ topic: 'a' }] }, 'options.topics[0].topic is not an option. Did you mean "name"?'],
    [{ topics: [{}] }, 'options.topics[0].name must be a string, not undefined'],
    [
      { records: { a: [{ value: 1 }] } },
      "options.records['a'][0].value must be a string, a Buffer or null, not 1",
    ],
    [{ storage: 'disk' }, 'options.storage must be "memory" or "directory", not "disk"'],
    [3, 'options must be an object, not 3'],
  ])('rejects %j', async (options, message) => {
    await expect(start(options as StartOptions)).rejects.toThrow(message)
  })

  it("accepts undefined options, Sluice's own configs and a vendor's", async () => {
    const options: unknown = {
      nodes: undefined,
      configs: { 'log.level': 'warn', 'vendor.feature.enable': false },
    }
    await using cluster = await start(options as StartOptions)
    expect(cluster.nodes).toEqual([1])
  })
})
