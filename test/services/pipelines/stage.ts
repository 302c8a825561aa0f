/** What a pipeline depends on, in virtual time: a cluster, a registry, a search server and a catalog. The servers can misbehave. */
import { text } from 'node:stream/consumers'
import { avroSerializer, RegistryClient } from '../../../src/serde/index.ts'
import { startRegistry } from '../../../src/services/registry/registry.ts'
import { scratch } from '../../streams/support.ts'
import { FakeSearch } from '../connect/connectors/fake-servers.ts'
import { FakeLake } from '../connect/connectors/iceberg/fake-lake.ts'
import { readRecords } from '../connect/virtual.ts'
import { startVirtual } from '../virtual.ts'

/** An input with this much padding does not fit into the topic `out`. */
export const TOO_LARGE = 6_000
export const OUT = { name: 'out', configs: { 'max.message.bytes': 4_000 } }

/** An HTTP server before `respond`. While `override` is set, it responds with that, or never. */
async function startGate(virtual, host: string, respond) {
  const handle = async (request, response) => {
    const { method, url, headers } = request
    const body = await text(request).catch(() => null)
    if (body === null || gate.override === 'silence') return
    const result = gate.override ?? (await respond({ method, path: url, headers, body: body || undefined }))
    response
      .writeHead(result.status, { 'content-type': 'application/json', ...result.headers })
      .end(result.body)
  }
  const gate = {
    url: `http://${host}:80`,
    override: null,
    stop: () => server.kill(),
    start: async () => {
      server = await virtual.serve(host, handle)
    },
  }
  let server = null
  await gate.start()
  return gate
}

async function startGatedRegistry(virtual) {
  const { url } = await virtual.start(startRegistry)
  const gate = await startGate(virtual, 'registry', async ({ method, path, headers, body }) => {
    const limits = { timeoutMs: 60_000, responseBytesMax: 1_000_000 }
    const request = {
      url: url + path,
      method,
      headers: { 'content-type': headers['content-type'] ?? '' },
      body,
    }
    const { status, body: result } = await virtual.world.http.request({ ...request, ...limits })
    return { status, body: result }
  })
  const direct = new RegistryClient({ url }, virtual.world)
  // SQL registers a schema of its own for the input.
  await virtual.run(direct.setConfig({ compatibilityLevel: 'NONE' }))
  return { gate, direct }
}

export async function startStage(seed: number, dependencies: readonly string[]) {
  const virtual = await startVirtual({ seed, topics: ['in', OUT, 'dead'] })
  const client = virtual.client()
  const producer = client.producer()
  const registry = dependencies.includes('registry') ? await startGatedRegistry(virtual) : null
  const searchServer = new FakeSearch()
  const search = await startGate(virtual, 'search', ({ path, ...request }) =>
    searchServer.http.request({ ...request, url: searchServer.url + path }),
  )

  const lake = dependencies.includes('catalog') ? FakeLake.inDirectory(scratch()) : null
  const catalog =
    lake &&
    (await startGate(virtual, 'catalog', ({ path, ...request }) =>
      lake.respond({ ...request, url: `http://catalog${path}` }),
    ))

  let version = 0
  /** Each call uses a new schema, so that no cache hides the registry. */
  async function sendInputs(inputs) {
    const added = Array.from({ length: version++ }, (_, index) => ({
      name: `x${index}`,
      type: 'int',
      default: 0,
    }))
    const fields = [{ name: 'id', type: 'int' }, { name: 'pad', type: 'string' }, ...added]
    const serializer =
      registry &&
      avroSerializer(registry.direct, { schema: JSON.stringify({ type: 'record', name: 'In', fields }) })
    for (const input of inputs) {
      const { id, kind, pad, partition } = input
      const encoded = serializer?.serialize({ id, pad }, { topic: 'in', field: 'value' }) ?? pad
      const value = kind === 'malformed' ? 'no Avro' : await encoded
      input.offset = (await producer.send('in', { key: `${id}`, value, partition })).offset
    }
  }

  return {
    virtual,
    client,

    registry: registry?.gate,
    search,
    searchServer,
    catalog,
    lake,
    admin: (method, ...parameters) => virtual.run(client.admin[method](...parameters)),
    sendInputs: (inputs) => virtual.run(sendInputs(inputs)),
    /** The committed records of all partitions. */
    async read(topic, reader = client) {
      const [{ partitions }] = await virtual.run(reader.admin.describeTopics([topic]))
      const records = []
      for (const { partition } of partitions)
        records.push(...(await readRecords(virtual, reader, topic, partition)))
      return records
    },
  }
}
