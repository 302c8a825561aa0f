/** The registry and the REST Proxy with other programs: on Apache Kafka, which is skipped without Maven, and through the docs' curl commands. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { startCluster } from '../../src/embedded/testing.ts'
import { runConsoleBlocks } from '../docs/console-blocks.ts'
import { describeRegistryApi } from '../services/registry/api-suite.ts'
import { describeRestApi } from '../services/rest/api-suite.ts'
import { spawnService } from '../services/support.ts'
import { hasMaven, startKafka } from './client-kafka.ts'

describe.skipIf(!hasMaven)('on Apache Kafka', () => {
  let kafka = null
  let instances = []

  beforeAll(async () => {
    kafka = await startKafka({
      'group.initial.rebalance.delay.ms': 0,
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ANONYMOUS',
    })
    instances = await Promise.all(
      [false, true].map((leads) =>
        spawnService('registry', kafka.bootstrap, '--set', `leader.eligibility=${leads}`),
      ),
    )
    instances.push(await spawnService('rest', kafka.bootstrap, '--registry', instances[0].url))
  }, 180_000)

  afterAll(async () => {
    for (const instance of instances) await instance[Symbol.asyncDispose]()
    await kafka?.close()
  })

  describeRegistryApi(() => instances[0].url)
  describeRestApi(() => ({ url: instances[2].url, registryUrl: instances[0].url, headers: {} }))
})

it('responds to the curl examples as documented', async () => {
  await using cluster = await startCluster({ registry: true })
  expect(
    await runConsoleBlocks('services/schema-registry.md', {
      'localhost:8081': new URL(cluster.registryUrl).host,
    }),
  ).toBe(4)
  await using proxy = await spawnService('rest', cluster.bootstrap)
  expect(
    await runConsoleBlocks('services/rest-proxy.md', { 'localhost:8082': new URL(proxy.url).host }),
  ).toBe(6)
})
