/**
 * The image as it ships, three times: stock kafkajs apps on this machine and in a container lose nothing while each node is
 * killed and started again. Without a Docker engine these tests are skipped, and say so.
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { Client } from '../../../src/client/client.ts'
import { kafkaOf } from '../../cluster/support/kafkajs-client.ts'
import { NumberedLoad, numbersTo, valuesOf, whole } from '../../cluster/support/numbered-load.ts'
import { expectWorkingConsole } from '../console/smoke.ts'
import { ContainerCluster, type NodeId } from './container-cluster.ts'
import { BUILD_TIMEOUT_MS, hasDocker } from './docker-engine.ts'

describe.skipIf(!hasDocker)('three nodes in containers', () => {
  let cluster: ContainerCluster

  beforeAll(async () => {
    cluster = await ContainerCluster.start()
  }, BUILD_TIMEOUT_MS)

  afterAll(() => cluster?.close())

  test('kafkajs here and in a container lose nothing while each node is killed and started again', {
    timeout: 120_000,
  }, async () => {
    const kafka = kafkaOf(cluster)
    const admin = kafka.admin()
    await admin.connect()
    const configEntries = [{ name: 'min.insync.replicas', value: '2' }]
    await admin.createTopics({
      topics: ['outside', 'inside'].map((topic) => ({
        topic,
        numPartitions: 1,
        replicationFactor: 3,
        configEntries,
      })),
    })
    await admin.disconnect()
    const client = await cluster.startClient('inside')
    const load = new NumberedLoad(kafka, 'outside')
    for (const node of [1, 2, 3] satisfies NodeId[]) {
      await load.more(20)
      await cluster.kill(node)
      await load.more(20)
      await cluster.restart(node)
      await whole(kafka, 'outside')
      await whole(kafka, 'inside')
    }
    const outside = await load.stop()
    const inside = await cluster.stopClient(client)
    expect(outside).toBeGreaterThanOrEqual(120)
    expect(inside).toBeGreaterThan(0)
    expect(await valuesOf(kafka, 'outside', outside)).toEqual(numbersTo(outside))
    expect(await valuesOf(kafka, 'inside', inside)).toEqual(numbersTo(inside))
  })

  test('the console runs from the image, also without its registry', async () => {
    await using client = new Client({ bootstrap: cluster.bootstrap })
    await client.producer().send('orders', { value: 'one' })
    const url = await cluster.startConsole()
    await expectWorkingConsole(url, 'orders')
    expect((await (await fetch(`${url}/api/subjects`)).json()).message).toMatch(
      /Cannot reach the schema registry/,
    )
  })
})
