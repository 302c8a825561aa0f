/** A REST Proxy and a registry on a simulated cluster, shared by the tests of a file. */
import { afterAll, beforeAll, expect } from 'vitest'
import { startRegistry } from '../../../src/services/registry/registry.ts'
import { startRestProxy } from '../../../src/services/rest/rest.ts'
import { conforming } from '../openapi.ts'
import { startVirtual } from '../virtual.ts'

export const typed = (format: string) => ({ 'content-type': `application/vnd.kafka.${format}.v2+json` })

export function clientOf(proxy) {
  const call = conforming(proxy.call)
  const ok = async (...request) => {
    const response = await call(...request)
    expect(response.status, response.text).toBeLessThan(300)
    return response.body
  }
  return { call, ok, codeOf: async (...request) => (await call(...request)).body.error_code }
}

export function useProxy(options = {}) {
  const it = { topicCount: 0 }

  beforeAll(async () => {
    it.virtual = await startVirtual(options)
    it.admin = it.virtual.client().admin
    it.registry = await it.virtual.start(startRegistry)
    it.proxy = await it.virtual.start(startRestProxy, { 'schema.registry.url': it.registry.url })
    Object.assign(it, clientOf(it.proxy))
    it.clusterId = (await it.ok('GET /v3/clusters')).data[0].cluster_id
  })
  afterAll(() => it.virtual[Symbol.asyncDispose]())

  it.v3 = (request: string) => request.replace(' ', ` /v3/clusters/${it.clusterId}`)

  /** Creates a topic with these records or string values, and returns its name. */
  it.topicWith = async (records = [], partitions = 1, configs = {}) => {
    const name = `topic-${it.topicCount++}`
    await it.virtual.run(it.admin.createTopics([{ name, partitions, configs }]))
    await it.send(name, records)
    return name
  }

  it.send = async (topic: string, records) => {
    const producer = it.virtual.client().producer()
    const given = records.map((one) => ({
      partition: 0,
      ...(typeof one === 'string' ? { value: one } : one),
    }))
    if (given.length > 0) await it.virtual.run(producer.send(topic, given))
    await it.virtual.run(producer.close())
  }

  /** Starts a request, and collects its response as it arrives. */
  it.open = async (request: string, headers = {}, url = it.proxy.url) => {
    const [method, path] = request.split(' ')
    const abort = new AbortController()
    const response = await it.virtual.run(
      it.virtual.world.http.open({ url: url + path, method, headers, signal: abort.signal }),
    )
    const stream = { ...response, text: '', hasEnded: false, [Symbol.dispose]: () => abort.abort() }
    response.body.on('data', (chunk) => (stream.text += chunk)).on('end', () => (stream.hasEnded = true))
    // Disposing of it aborts the response.
    response.body.on('error', () => {})
    return stream
  }

  it.elapsedMs = async (work) => {
    const startMs = it.virtual.clock.monotonicMs()
    await work()
    return Math.round((it.virtual.clock.monotonicMs() - startMs) / 100) * 100
  }
  return it
}
