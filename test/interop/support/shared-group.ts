/**
 * Sluice's consumer shares a group with other clients under load. Each side leads the group once, and every record
 * must be delivered exactly once, because all members leave gracefully.
 */
import { Consumer } from '../../../src/client/consumer/consumer.ts'
import { assignors } from '../../../src/client/group/assignors.ts'
import { Producer } from '../../../src/client/producer/producer.ts'
import { createTopic } from '../../client/admin-calls.ts'
import { kafkaOf } from '../../cluster/support/kafkajs-client.ts'
import { pause } from '../../faults/support/script.ts'
import { connectTo } from '../../faults/support/test-client.ts'
import { launch } from '../../support/processes.ts'
import { until } from '../../support/wait.ts'
import { java } from './programs.ts'

const TIMEOUT_MS = 120_000
const PARTITIONS = 6
const JAVA = 'org.apache.kafka.clients.consumer'

/** Each starter passes the values that it consumes to `onValue`, and returns a function that stops it. */
function sluiceMember(options) {
  return (bootstrap: string, topic: string, onValue) => {
    const cluster = connectTo(bootstrap, TIMEOUT_MS)
    const consumer = new Consumer(cluster, { groupId: topic, topics: [topic], ...options })
    const stop = new AbortController()
    const reading = (async () => {
      for await (const { value } of consumer.records({ signal: stop.signal })) onValue(Number(value))
    })()
    return async () => {
      stop.abort()
      await reading
      await consumer.close()
      await cluster.close()
    }
  }
}

function javaMember(command: string[], ...settings: string[]) {
  return (bootstrap: string, topic: string, onValue) => {
    const { child, exited, lines } = launch([...command, bootstrap, topic, ...settings], {
      stdio: ['pipe', 'pipe', 'inherit'],
    })
    lines().on('line', (line) => onValue(Number(line)))
    return async () => {
      child.stdin.end('\n')
      await exited
    }
  }
}

async function kafkajsMember(bootstrap: string, topic: string, onValue) {
  const consumer = kafkaOf({ bootstrap }).consumer({ groupId: topic, maxWaitTimeInMs: 100 })
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => onValue(Number(message.value)) })
  return () => consumer.disconnect()
}

/** Returns the violations. */
async function share(bootstrap: string, name: string, ours, theirs): Promise<string[]> {
  const topic = `shared-${Date.now()}`
  const admin = connectTo(bootstrap, TIMEOUT_MS)
  const producer = new Producer(admin)
  await createTopic(admin, { name: topic, partitions: PARTITIONS, replicationFactor: -1, configs: {} })
  const members = []
  const seen: number[] = []
  let sent = 0
  const join = async (start) => {
    const values: number[] = []
    members.push({
      values,
      stop: await start(bootstrap, topic, (value) => seen.push(value) && values.push(value)),
    })
  }
  const sendUntilBalanced = () =>
    until(`${name}: the members have equal shares`, TIMEOUT_MS, async () => {
      const since = sent
      const messages = Array.from({ length: PARTITIONS }, (_, partition) => ({
        partition,
        value: String(sent++),
      }))
      await producer.send(topic, messages)
      await pause(300)
      const shares = members.map(({ values }) => values.filter((value) => value >= since).length)
      return shares.every((count) => count === PARTITIONS / members.length)
    })
  try {
    // The oldest member leads: first theirs, and then ours.
    for (const start of [theirs, ours, null, theirs, ours, null]) {
      await (start === null ? members.shift().stop() : join(start))
      await sendUntilBalanced()
    }
    await until(`${name}: every record is consumed`, TIMEOUT_MS, () => new Set(seen).size >= sent)
  } finally {
    await Promise.all([...members.map(({ stop }) => stop()), producer.close()])
    await admin.close()
  }
  console.log(`shared group, ${name}: ${sent} records sent, none lost, ${seen.length - sent} repeated`)
  return seen.length === sent ? [] : [`${name}: records were repeated`]
}

/** Returns the violations. */
export async function runSharedGroups(bootstrap: string): Promise<string[]> {
  const program = java('Member', 'Client')
  const cases = [
    ['Java, range', {}, javaMember(program, 'classic', `${JAVA}.RangeAssignor`)],
    [
      'Java, cooperative-sticky',
      { assignors: [assignors.cooperativeSticky] },
      javaMember(program, 'classic', `${JAVA}.CooperativeStickyAssignor`),
    ],
    ['Java, KIP-848', { protocol: 'consumer' }, javaMember(program, 'consumer')],
    ['kafkajs', {}, kafkajsMember],
  ] as const
  const violations: string[] = []
  for (const [name, options, theirs] of cases)
    violations.push(...(await share(bootstrap, name, sluiceMember(options), theirs)))
  return violations
}
