/**
 * Runs programs in other languages against Sluice. Needs a JDK with Maven, Python and Go.
 *
 *   npm run interop -- clients [--only NAME]
 *   npm run interop -- clients --peer HOST:PORT    runs the clients against another broker, to confirm the expected errors
 *
 * Each client commits, aborts and gets fenced. Each framework copies a topic while every node is killed in turn (`--only StormApp`).
 * Four clients move a live group to KIP-848 and back (`--only migration`).
 * Sluice's consumer shares groups with Java and kafkajs consumers (`--only shared-group`).
 * Java's and librdkafka's share consumers and Kafka's share tools must do the same on Sluice and on Kafka (`--only share`).
 * Then each client logs in with each SASL mechanism over TLS (`--only sasl`).
 * A Streams application on the streams protocol loses an instance and its coordinator (`--only streams-protocol`).
 */

import { BrokerCluster } from '../../cluster/support/broker-cluster.ts'
import { kafkaOf } from '../../cluster/support/kafkajs-client.ts'
import { CommittedReader } from '../../faults/support/committed-reader.ts'
import { conclude, textArgument } from '../../faults/support/script.ts'
import { execute } from '../../support/processes.ts'
import { until } from '../../support/wait.ts'
import { FRAMEWORKS, runFramework } from '../support/frameworks.ts'
import { runMigration } from '../support/migration.ts'
import { franzGo, java, librdkafka } from '../support/programs.ts'
import { runSaslClients } from '../support/sasl.ts'
import { runShareConsumers } from '../support/share-consumers.ts'
import { runSharedGroups } from '../support/shared-group.ts'
import { runStreamsProtocol } from '../support/streams-protocol.ts'

const TIMEOUT_MS = 180_000
const CLIENTS = {
  java: { build: () => java('Client'), fencedWith: 'ProducerFencedException' },
  librdkafka: { build: librdkafka, fencedWith: '_FENCED' },
  'franz-go': { build: franzGo, fencedWith: 'PRODUCER_FENCED' },
}

const only = textArgument('only')
const peer = textArgument('peer')
const needsCluster = peer === null && !['sasl', 'share', 'streams-protocol'].includes(only ?? '')
const cluster = needsCluster ? await BrokerCluster.start() : null
const bootstrap = cluster?.bootstrap ?? peer ?? ''
const kafka = kafkaOf({ bootstrap })
const violations: string[] = []

async function createTopic(name: string, numPartitions: number): Promise<string> {
  const topic = `${name}-${Date.now()}`
  const admin = kafka.admin()
  await admin.connect()
  await admin.createTopics({ topics: [{ topic, numPartitions }], waitForLeaders: false })
  await admin.disconnect()
  return topic
}

async function runClient(name: string, command: string[], fencedWith: string): Promise<void> {
  const topic = await createTopic(name, 1)
  const stdout = await execute([...command, bootstrap, topic], { timeout: TIMEOUT_MS })
  const reader = await CommittedReader.start(kafka, topic)
  await until(`${name}'s last record`, TIMEOUT_MS, () => reader.values.includes('successor'))
  await reader.stop()
  const outcome = `${reader.values}; ${stdout.trim()}`
  console.log(`${name}: ${outcome}`)
  if (outcome !== `committed,successor; ${fencedWith}`) violations.push(`${name}: ${outcome}`)
}

try {
  for (const [name, { build, fencedWith }] of Object.entries(CLIENTS))
    if ((only ?? name) === name) await runClient(name, build(), fencedWith)
  for (const name of Object.keys(FRAMEWORKS))
    if (cluster !== null && (only ?? name) === name) violations.push(...(await runFramework(name, cluster)))
  if ((only ?? 'migration') === 'migration') violations.push(...(await runMigration(bootstrap)))
  if ((only ?? 'shared-group') === 'shared-group') violations.push(...(await runSharedGroups(bootstrap)))
} finally {
  await cluster?.close()
}
if (peer === null && (only ?? 'share') === 'share') violations.push(...(await runShareConsumers()))
if (peer === null && (only ?? 'sasl') === 'sasl') violations.push(...(await runSaslClients()))
if (peer === null && (only ?? 'streams-protocol') === 'streams-protocol')
  violations.push(...(await runStreamsProtocol()))
conclude(violations, 'every program behaved as on Kafka')
