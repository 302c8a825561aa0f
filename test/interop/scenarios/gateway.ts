/**
 * Requires that the clients of Metadata v6 get the same results as from a cluster without gateways. Needs Go.
 *
 *   npm run interop -- gateway
 *
 * sarama set to Kafka 2.0, kafka-go and kafkajs's admin run against 0.4.0, and against this checkout.
 * Each cluster has four nodes, so that a gateway lacks some replicas.
 */
import { join } from 'node:path'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import { BrokerCluster, type ClusterOptions } from '../../cluster/support/broker-cluster.ts'
import { directAdminOf, kafkaOf } from '../../cluster/support/kafkajs-client.ts'
import { conclude } from '../../faults/support/script.ts'
import { execute } from '../../support/processes.ts'
import { buildRelease, FIFTH_RELEASE } from '../../support/releases.ts'
import { kafka20Clients } from '../support/programs.ts'

const GO_CLIENTS = ['sarama', 'kafka-go']
const TIMEOUT_MS = 180_000
const program = kafka20Clients()

/** Works on the topic that sarama has written. */
async function runAdmin(admin): Promise<string> {
  const topic = 'sarama'
  const sorted = (partitions) => partitions.toSorted((a, b) => a.partition - b.partition)
  await admin.deleteTopicRecords({
    topic,
    partitions: [0, 1, 2].map((partition) => ({ partition, offset: '2' })),
  })
  const results = [await admin.fetchTopicOffsets(topic), await admin.fetchTopicOffsetsByTimestamp(topic, 0)]
  await admin.resetOffsets({ groupId: 'admin', topic, earliest: true })
  const [{ partitions }] = await admin.fetchOffsets({
    groupId: 'admin',
    topics: [topic],
    resolveOffsets: true,
  })
  return JSON.stringify([...results, partitions].map(sorted))
}

async function resultsOf(options: ClusterOptions): Promise<Record<string, string>> {
  const cluster = await BrokerCluster.start({ nodes: 4, ...options })
  const admin = kafkaOf(cluster).admin()
  const direct = directAdminOf(cluster)
  try {
    await admin.connect()
    await direct.connect()
    await admin.createTopics({
      topics: GO_CLIENTS.map((topic) => ({ topic, numPartitions: 6, replicationFactor: 3 })),
    })
    const results = {}
    for (const name of GO_CLIENTS)
      results[name] = await execute([...program, cluster.bootstrap, name], { timeout: TIMEOUT_MS })
    const [{ partitions }] = (await direct.fetchTopicMetadata({ topics: ['sarama'] })).topics
    const leaders = partitions.map(({ leader, replicas }) => leader === replicas[0]).join()
    return { ...results, admin: await runAdmin(admin), "the admin's leaders": leaders }
  } finally {
    await admin.disconnect()
    await direct.disconnect()
    await cluster.close()
  }
}

const directory = temporaryDirectory('sluice-gateway-')
const release = join(buildRelease(FIFTH_RELEASE, directory.path), 'bin/sluice.js')
const expected = await resultsOf({ programOf: () => release }).finally(() => directory.remove())
/** sarama's admin sees its gateway as the leader. */
const withoutLeaders = (text: string) => text.replace(/^the preferred.*\n/gm, '')

const violations: string[] = []
for (const [name, result] of Object.entries(await resultsOf({})))
  if (withoutLeaders(result) === withoutLeaders(expected[name])) console.log(`${name} is the same`)
  else violations.push(`${name} got\n${result}\ninstead of\n${expected[name]}`)
conclude(violations, 'every client got the results of 0.4.0')
