/** Two simulated clusters, and mirrors between them. */
import { expect } from 'vitest'
import { startMirror } from '../../../../src/services/connect/mirror/mirror.ts'
import { readMirrorConfig } from '../../../../src/services/connect/mirror/mirror-config.ts'
import { mirrorStatus } from '../../../../src/services/connect/mirror/status.ts'
import { startVirtual } from '../../virtual.ts'
import { readRecords } from '../virtual.ts'

export const AUTHORIZER = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
}

/** Lets time pass during each call of the object's methods. */
const driven = (virtual, object) =>
  new Proxy(object, {
    get:
      (_, name) =>
      (...parameters) =>
        virtual.run(object[name](...parameters)),
  })

function sideOf(virtual, name, cluster) {
  const client = virtual.client(name)
  const admin = driven(virtual, client.admin)
  return {
    cluster,
    client,
    admin,
    connection: { bootstrap: [`${name}:9092`] },
    send: driven(virtual, client.producer()).send,
    read: (topic, partition = 0) => readRecords(virtual, client, topic, partition),
    commit: (group, topic, offset) =>
      admin.alterGroupOffsets(group, [{ topic, partition: 0, offset, metadata: 'm' }]),
    committed: async (group) => (await admin.listGroupOffsets(group))[0],
    async configsOf(topic) {
      const [{ configs }] = await admin.describeConfigs([{ type: 'topic', name: topic }])
      return Object.fromEntries(Object.entries(configs).map(([key, { value }]) => [key, value]))
    },
    /** Resolves when a consumer has joined the group. */
    async join(groupId, topic) {
      const consumer = client.consumer({ groupId, topics: [topic], autoCommit: false })
      await virtual.until(
        async () => (await consumer.poll({ timeoutMs: 50 })) && consumer.assignment.length > 0,
      )
    },
  }
}

export async function startClusters(source = {}, target = {}) {
  const virtual = await startVirtual(source)
  const a = sideOf(virtual, 'kafka', virtual.cluster)
  const b = sideOf(virtual, 'b', await virtual.addCluster('b', { seed: 2, ...target }))

  async function readFlows(configs = {}, { from = a, to = b, prefix = undefined } = {}) {
    const all = {
      'refresh.topics.interval.seconds': 1,
      'sync.group.offsets.interval.seconds': 1,
      'session.timeout.ms': 6_000,
      ...configs,
    }
    const overrides = Object.entries(all).map(([name, value]) => [name, String(value)])
    const clusters = { source: from.connection, target: to.connection, prefix }
    const { flows } = await virtual.run(
      readMirrorConfig({ configFile: null, overrides, clusters }, virtual.world),
    )
    const status = (groups = [], quietMs = 0) =>
      virtual.run(mirrorStatus(flows[0], { groups, quietMs }, virtual.world))
    return { flows, status }
  }

  async function mirror(...options) {
    const { flows, status } = await readFlows(...options)
    const running = await virtual.start((context) => startMirror(flows, context))
    const until = (expected, groups = []) =>
      virtual.until(async () => {
        await virtual.pass(600)
        expect(await status(groups)).toMatchObject(expected)
      }, 20_000)
    return { ...running, status, until }
  }
  return { virtual, a, b, mirror, readFlows, [Symbol.asyncDispose]: () => virtual[Symbol.asyncDispose]() }
}
