/** Starts Connect workers in virtual time, with connectors that the test scripts. */
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { expect } from 'vitest'
import { pause } from '../../../src/runtime/scheduling/waiting.ts'
import { startConnect } from '../../../src/services/connect/connect.ts'
import { conforming } from '../openapi.ts'

/** The instance of the module that the workers load, which `import` would not give a test. */
export const { scripts } = createRequire(import.meta.url)('./plugins/scripted.ts')

export const SOURCE = { 'connector.class': 'ScriptedSource', 'value.converter': 'StringConverter' }
export const SINK = { 'connector.class': 'ScriptedSink', 'value.converter': 'StringConverter' }
export const idle = ({ clock, signal }) => ({
  poll: () => pause(clock, Infinity, signal).then(() => []),
  put() {},
})

export async function startWorker(virtual, configs = {}, host = undefined) {
  const own = {
    'plugin.path': join(import.meta.dirname, 'plugins'),
    'offset.storage.partitions': 1,
    ...configs,
  }
  const worker = await virtual.start(startConnect, own, host)
  const call = conforming(worker.call)
  const get = async (path: string) => (await call(`GET ${path}`)).body
  const status = (name: string) => get(`/connectors/${name}/status`)
  return {
    ...worker,
    id: new URL(worker.url).host,
    call,
    get,
    status,
    async create(name: string, config) {
      const { status: code, text } = await call(`PUT /connectors/${name}/config`, config)
      if (code >= 300) throw new Error(`${code}: ${text}`)
    },
    /** Resolves to the status once `count` tasks exist and all are in `state`. */
    tasksAre: (name: string, state = 'RUNNING', count = 1) =>
      virtual.until(async () => {
        const found = await status(name)
        expect(found.tasks).toMatchObject(Array(count).fill({ state }))
        return found
      }, 30_000),
  }
}

/** The committed records of a partition. */
export function readRecords(virtual, client, topic: string, partition = 0) {
  return virtual.run(async () => {
    const [end] = await client.admin.listOffsets([{ topic, partition }], 'latest')
    await using consumer = client.consumer({ offsetReset: 'none', fetchMaxWaitMs: 5 })
    consumer.assign([{ topic, partition, offset: 'earliest' }])
    const records = []
    while ((consumer.position(end) ?? -1) < end.offset)
      for (const batch of await consumer.poll({ timeoutMs: 5 })) records.push(...batch.records)
    return records
  })
}

/** The series of a metric, as `LABEL,LABEL VALUE` with only the labels' values. */
export async function readMetric(service, name: string) {
  const { text } = await service.call('GET /metrics')
  const lines = text.split('\n').filter((line) => new RegExp(`^sluice_connect_${name}[{ ]`).test(line))
  return lines.map((line) => line.replace(/^\w+|\w+=|["{}]/g, '').trim()).sort()
}
