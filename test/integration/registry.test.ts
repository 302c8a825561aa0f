/** The registry with other programs: on Apache Kafka, which is skipped without Maven, and through the docs' curl commands. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { startCluster } from '../../src/embedded/testing.ts'
import { runConsoleBlocks } from '../docs/console-blocks.ts'
import { describeRegistryApi } from '../services/registry/api-suite.ts'
import { spawnService } from '../services/support.ts'
import { hasMaven, startKafka } from './client-kafka.ts'

describe.skipIf(!hasMaven)('on Apache Kafka', () => {
  let kafka = null
  let instances = []

  beforeAll(async () => {
    kafka = await startKafka({ 'group.initial.rebalance.delay.ms': 0 })
    instances = await Promise.all(
      [false, true].map((leads) =>
        spawnService('registry', kafka.bootstrap, '--set', `leader.eligibility=${leads}`),
      ),
    )
  }, 180_000)

  afterAll(async () => {
    for (const instance of instances) await instance[Symbol.asyncDispose]()
    await kafka?.close()
  })

  describeRegistryApi(() => instances[0].url)
})

it('responds to the curl examples as documented', async () => {
  await using cluster = await startCluster({ registry: true })
  expect(
    await runConsoleBlocks('schema-registry.md', { 'localhost:8081': new URL(cluster.registryUrl).host }),
  ).toBe(4)
})
