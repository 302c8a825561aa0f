/**
 * Measures how long ten KIP-848 members that start together need until each has its share of 30 partitions.
 *
 *   npm run bench -- group-settle [--peer HOST:PORT]
 */
import { Consumer } from '@platformatic/kafka'
import { startBroker } from '../../test/cluster/support/broker-process.ts'
import { kafkaOf } from '../../test/cluster/support/kafkajs-client.ts'
import { textArgument } from '../../test/faults/support/script.ts'
import { until } from '../../test/support/wait.ts'

const MEMBERS = 10
const SHARE = 3

async function settleMs(bootstrap: string): Promise<number> {
  const topic = `settle-${Date.now()}`
  const admin = kafkaOf({ bootstrap }).admin()
  await admin.createTopics({ topics: [{ topic, numPartitions: MEMBERS * SHARE }] })
  await admin.disconnect()
  const options = {
    clientId: 'bench',
    bootstrapBrokers: [bootstrap],
    groupId: topic,
    groupProtocol: 'consumer',
  }
  const consumers = Array.from({ length: MEMBERS }, () => new Consumer(options))
  const startedMs = performance.now()
  await Promise.all(consumers.map((consumer) => consumer.consume({ topics: [topic] })))
  const isSettled = () => consumers.every(({ assignments }) => assignments?.[0]?.partitions.length === SHARE)
  await until('the group settles', 120_000, () => isSettled())
  const elapsedMs = performance.now() - startedMs
  await Promise.all(consumers.map((consumer) => consumer.close(true)))
  return elapsedMs
}

const broker = await startBroker()
const sides = { sluice: broker.bootstrap, peer: textArgument('peer') }
for (const [name, bootstrap] of Object.entries(sides)) {
  if (bootstrap === null) continue
  // The first group also creates __consumer_offsets.
  await settleMs(bootstrap)
  const times = [await settleMs(bootstrap), await settleMs(bootstrap), await settleMs(bootstrap)].sort(
    (a, b) => a - b,
  )
  console.log(`${name}: median ${Math.round(times[1])} ms of ${times.map(Math.round).join(', ')}`)
}
await broker.close()
