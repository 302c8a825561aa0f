/**
 * Requires that clients get the same results at a shared address as at the brokers' own addresses. Needs Go, Java, Maven and Python.
 *
 *   npm run interop -- shared-address
 *
 * The clients are sarama with its default version, kafka-go and Java's admin client. Then idempotent librdkafka producers with a short
 * request timeout write there while a leader freezes, and must store each record once.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { BrokerCluster } from '../../cluster/support/broker-cluster.ts'
import { freePort } from '../../cluster/support/free-port.ts'
import { kafkaOf } from '../../cluster/support/kafkajs-client.ts'
import { conclude } from '../../faults/support/script.ts'
import { execute, launch } from '../../support/processes.ts'
import { sluiceCommand } from '../../support/sluice.ts'
import { withAdmin } from '../../support/stock-consumer.ts'
import { java, kafka20Clients, librdkafka } from '../support/programs.ts'

const GO_CLIENTS = ['sarama-default', 'kafka-go']
const TIMEOUT_MS = 180_000
const PRODUCERS = 9
const FREEZE_MS = 8_000
/** librdkafka has several writes of a partition in flight only if they have fewer than five records together. */
const INTERVAL_MS = 250
const programs = {
  go: kafka20Clients(),
  admin: java('AdminCalls', 'Client'),
  numbers: librdkafka('librdkafka-numbers.py'),
}

/** The shared address leads to node 4, which lacks some replicas. */
async function withCluster<Result>(
  use: (cluster: BrokerCluster, shared: string) => Promise<Result>,
): Promise<Result> {
  const ports = await Promise.all([1, 2, 3, 4].map(freePort))
  const shared = `127.0.0.1:${ports[3]}`
  const cluster = await BrokerCluster.start({
    nodes: 4,
    argumentsOf: (node) => [
      '--listen',
      `SHARED://127.0.0.1:${ports[node - 1]}`,
      '--advertise',
      `SHARED://${shared}`,
    ],
  })
  return await use(cluster, shared).finally(() => cluster.close())
}

async function resultsOf(cluster: BrokerCluster, address: string): Promise<Record<string, string>> {
  const topics = GO_CLIENTS.map((topic) => ({ topic, numPartitions: 6, replicationFactor: 3 }))
  await withAdmin(kafkaOf(cluster), (admin) => admin.createTopics({ topics }))
  const results = {
    "Java's admin": await execute([...programs.admin, address, 'admin'], { timeout: TIMEOUT_MS }),
  }
  for (const name of GO_CLIENTS) {
    const output = await execute([...programs.go, address, name], { timeout: TIMEOUT_MS })
    results[name] = output.replace(/^the preferred.*\n/gm, '')
  }
  return results
}

/**
 * Each producer's first write in flight is stored but not acknowledged when its leader freezes. Its next ones time out around the
 * election. Returns the violations.
 */
async function freezeLeader(cluster: BrokerCluster, shared: string): Promise<string[]> {
  const topics = Array.from({ length: PRODUCERS }, (_, index) => `numbers-${index}`)
  const replicaAssignment = [{ partition: 0, replicas: [1, 2, 3] }]
  await withAdmin(kafkaOf(cluster), (admin) =>
    admin.createTopics({ topics: topics.map((topic) => ({ topic, replicaAssignment })) }),
  )
  const producers = topics.map((topic, index) => {
    const configs = [`request.timeout.ms=${1_500 + 200 * index}`, `interval.ms=${INTERVAL_MS}`]
    return launch([...programs.numbers, shared, topic, '1', ...configs], { stdio: 'pipe' })
  })
  await Promise.all(producers.map((producer) => producer.printed('acknowledged', TIMEOUT_MS)))
  cluster.signal(3, 'SIGSTOP')
  await sleep(INTERVAL_MS + 50)
  cluster.signal(1, 'SIGSTOP')
  cluster.signal(3, 'SIGCONT')
  await sleep(FREEZE_MS)
  cluster.signal(1, 'SIGCONT')
  for (const { child } of producers) child.stdin.end()
  await Promise.all(producers.map(({ exited }) => exited))

  const violations: string[] = []
  for (const [index, topic] of topics.entries()) {
    const acknowledged = producers[index].output().match(/^acknowledged/gm)?.length ?? 0
    const stored =
      (await execute(sluiceCommand(`consume ${topic}`, cluster.bootstrap))).match(/^\d+$/gm) ?? []
    const summary = `${topic}: ${acknowledged} acknowledged, ${stored.length} stored, ${new Set(stored).size} distinct`
    console.log(summary)
    if (acknowledged === 0 || stored.length !== acknowledged || new Set(stored).size !== acknowledged)
      violations.push(summary)
  }
  return violations
}

const expected = await withCluster((cluster) => resultsOf(cluster, cluster.bootstrap))
const violations: string[] = []
for (const [name, result] of Object.entries(await withCluster(resultsOf)))
  if (result === expected[name] && !result.includes('FAILED')) console.log(`${name} is the same`)
  else violations.push(`${name} got\n${result}\ninstead of\n${expected[name]}`)
violations.push(...(await withCluster(freezeLeader)))
conclude(violations, 'every client got the same results, and librdkafka repeated nothing')
