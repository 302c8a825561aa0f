/** Consumers and followers read large batches from real brokers, with and without `sendfile`. */
import { createHash, randomBytes } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { Cluster, createNodeClientWorld } from '../../src/client/internal.ts'
import { readPartition } from '../faults/support/read-partition.ts'
import { hasPrerequisite } from '../support/prerequisites.ts'
import { BrokerCluster } from './support/broker-cluster.ts'
import { kafkaOf, readTopic } from './support/kafkajs-client.ts'

const BINDINGS = { 'node:ffi': '', none: '--no-experimental-ffi' }
vi.setConfig({ testTimeout: 180_000 })

const digest = (bytes: Buffer) => createHash('sha256').update(bytes).digest('hex')

function logDigest(cluster: BrokerCluster, node: number): string {
  const directory = `${cluster.dataDirectory(node)}/large-0`
  const segments = readdirSync(directory).filter((name) => name.endsWith('.log'))
  return digest(Buffer.concat(segments.sort().map((name) => readFileSync(`${directory}/${name}`))))
}

describe.skipIf(!hasPrerequisite('Linux', process.platform === 'linux')).each(Object.keys(BINDINGS))(
  'with the binding %s',
  (binding) => {
    it('serves the same bytes to a consumer and to a follower that catches up', async () => {
      vi.stubEnv('NODE_OPTIONS', BINDINGS[binding])
      const cluster = await BrokerCluster.start({
        settings: { 'log.segment.bytes': String(8 * 1024 ** 2), 'log.read.verify.enable': 'false' },
      })
      onTestFinished(async () => {
        vi.unstubAllEnvs()
        await cluster.close()
      })
      const kafka = kafkaOf(cluster)
      const [admin, producer] = [kafka.admin(), kafka.producer()]
      await Promise.all([admin.connect(), producer.connect()])
      const replicaAssignment = [{ partition: 0, replicas: [1, 2, 3] }]
      await admin.createTopics({ topics: [{ topic: 'large', replicaAssignment }] })
      await admin.disconnect()

      const values = Array.from({ length: 200 }, (_, index) => randomBytes(60_000 + index * 701))
      for (const [index, value] of values.entries()) {
        if (index === 1) await cluster.kill(3, 'SIGTERM')
        await producer.send({ topic: 'large', messages: [{ value }] })
      }
      await producer.disconnect()
      await cluster.startNode(3)

      const received = await readTopic(kafka, 'large', values.length)
      expect(received.map(({ message }) => digest(message.value))).toEqual(values.map(digest))
      // kafkajs gets no file regions, because the broker must see its batches' codecs.
      const client = new Cluster(createNodeClientWorld(), { bootstrap: cluster.bootstrap.split(',') })
      const digests: string[] = []
      await readPartition(client, 'large', 0, 0, (value) => digests.push(digest(value)))
      await client.close()
      expect(digests).toEqual(values.map(digest))
      await vi.waitFor(() => expect(logDigest(cluster, 3)).toBe(logDigest(cluster, 1)), 30_000)
      expect(/node:ffi did not load: \w/.test(cluster.node(1).errors())).toBe(binding === 'none')
    })
  },
)
