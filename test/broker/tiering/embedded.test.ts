/** The option `tieredStorage` of `sluice/testing`. */
import { expect, it } from 'vitest'
import { Client } from '../../../src/client/index.ts'
import { startCluster, startSimulation } from '../../../src/embedded/testing.ts'

const VALUES = Array.from({ length: 3 }, (_, index) => `record ${index}`)
const configs = { 'remote.storage.enable': true, 'local.retention.ms': 3_600_000 }
const options = { topics: [{ name: 'events', configs }], records: { events: VALUES } }

async function readAll(client: Client) {
  await using consumer = client.consumer()
  consumer.assign([{ topic: 'events', partition: 0, offset: 0 }])
  const values = []
  while (values.length < VALUES.length)
    for (const { records } of await consumer.poll({ timeoutMs: 100 }))
      values.push(...records.map(({ value }) => String(value)))
  return values
}

it.each([
  ['startCluster', startCluster],
  ['startSimulation', startSimulation],
])('%s serves records that are only in the store, also after a restart', async (_, start) => {
  await using cluster = await start({ ...options, tieredStorage: true })
  const settled = (work) => cluster.settled?.(work) ?? work
  const client = new Client(cluster.bootstrap ? { bootstrap: cluster.bootstrap } : cluster.client())
  const advanceAndDescribe = async () => {
    await cluster.advance('2h')
    const [{ replicas }] = await settled(client.admin.describeLogDirs([1]))
    return replicas.find(({ topic }) => topic === 'events')
  }

  await expect.poll(advanceAndDescribe, { timeout: 60_000 }).toMatchObject({ sizeBytes: 0 })
  await cluster.restart(1)
  expect(await settled(readAll(client))).toEqual(VALUES)
  await settled(client.close())
})

it('refuses a tiered topic without the option', async () => {
  await expect(startSimulation(options)).rejects.toThrow('Tiered Storage functionality is disabled')
})
