/** A cluster with a few records and a restore point, and what its tests share. */
import { expect } from 'vitest'
import { clusterHealth } from '../../../../src/client/admin/cluster/health.ts'
import { DATA } from '../../../../src/simulation/simulated-node.ts'
import { createStage, startStage, URL } from './stage.ts'

export const RESTORE = `restore --from ${URL} --data-dir ${DATA}`

export const valuesOf = (partitions) => partitions.map(({ records }) => records.map(({ value }) => value))
export const keysIn = ({ store }, part: string) =>
  [...store.objects.keys()].filter((key) => key.includes(part))

/** Most tests restore right after their source has written to the bucket. */
export const withoutWriterWarning = (errors: string) =>
  errors.replace(/^.*A cluster wrote to this bucket.*\n/m, '')

export async function json(stage, words: string) {
  const { output, errors, exitCode } = await stage.sluice(`${words} --json`)
  expect({ errors: withoutWriterWarning(errors), exitCode }).toEqual({ errors: '', exitCode: 0 })
  return JSON.parse(output)
}

export async function send(stage, topic: string, values: readonly string[], partition = 0) {
  const producer = stage.client.producer()
  for (const value of values) await stage.run(producer.send(topic, { partition, key: value, value }))
  await stage.run(producer.close())
}

/** A cluster with the topic `orders`, and a point that has it. */
export async function startShop({ nodes = 1, settings = {}, configs = {} } = {}) {
  const stage = await startStage({ nodes, settings })
  await stage.run(
    stage.admin.createTopics([
      { name: 'orders', partitions: 2, configs: { 'max.message.bytes': '2000000', ...configs } },
    ]),
  )
  await send(stage, 'orders', ['first', 'second', 'third'])
  await send(stage, 'orders', ['other'], 1)
  await stage.run(stage.admin.alterGroupOffsets('billing', [{ topic: 'orders', partition: 0, offset: 2 }]))
  return Object.assign(stage, { point: await json(stage, 'backup create') })
}

/** New machines, with a copy of the bucket. */
export const successorOf = ({ store }, options = {}) =>
  createStage({ seed: 2, nodes: 1, objects: store.objects, ...options })

export const warningsOf = async (stage) => (await stage.run(clusterHealth(stage.cluster, 4_000))).warnings
