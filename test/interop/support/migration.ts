/** Four clients share a classic group under load, and restart one by one with KIP-848, and then back. */
import { join } from 'node:path'
import { listAllGroups } from '../../../src/client/admin/groups/groups.ts'
import { kafkaOf } from '../../cluster/support/kafkajs-client.ts'
import { pause } from '../../faults/support/script.ts'
import { connectTo } from '../../faults/support/test-client.ts'
import { launch } from '../../support/processes.ts'
import { until } from '../../support/wait.ts'
import { franzGo, java, librdkafka } from './programs.ts'

const TIMEOUT_MS = 120_000
const PARTITIONS = 8

/** Returns the violations. */
export async function runMigration(bootstrap: string): Promise<string[]> {
  const programs = {
    java: java('Member', 'Client'),
    librdkafka: librdkafka('librdkafka-member.py'),
    'franz-go': franzGo('./member'),
    platformatic: [process.execPath, join(import.meta.dirname, 'platformatic-member.ts')],
  }
  const topic = `migration-${Date.now()}`
  const kafka = kafkaOf({ bootstrap })
  const [admin, producer, client] = [kafka.admin(), kafka.producer(), connectTo(bootstrap, TIMEOUT_MS)]
  await admin.createTopics({ topics: [{ topic, numPartitions: PARTITIONS }], waitForLeaders: false })
  await producer.connect()
  const members = new Map()
  const seen: number[] = []
  const violations: string[] = []
  let sent = 0
  const start = (name: string, protocol: string) => {
    const command = [...programs[name], bootstrap, topic, protocol]
    const member = { process: launch(command, { stdio: ['pipe', 'pipe', 'inherit'] }), last: -1 }
    member.process.lines().on('line', (line) => {
      seen.push(Number(line))
      member.last = Number(line)
    })
    members.set(name, member)
  }
  const sendUntilAllConsume = async () => {
    const since = sent
    await until('every member consumes', TIMEOUT_MS, async () => {
      const messages = Array.from({ length: PARTITIONS }, (_, partition) => ({
        partition,
        value: String(sent++),
      }))
      await producer.send({ topic, messages })
      await pause(100)
      return [...members.values()].every(({ last }) => last >= since)
    })
  }
  try {
    for (const name of Object.keys(programs)) start(name, 'classic')
    await sendUntilAllConsume()
    for (const protocol of ['consumer', 'classic']) {
      for (const name of Object.keys(programs)) {
        const { process: former } = members.get(name)
        former.child.stdin.write('\n')
        await former.exited
        start(name, protocol)
        await sendUntilAllConsume()
      }
      const { type } = (await listAllGroups(client)).find(({ groupId }) => groupId === topic)
      console.log(`migration: all four consume with ${protocol}, and the group's type is ${type}`)
      if (type !== protocol) violations.push(`the group did not become ${protocol}`)
    }
    await until('every record is consumed', TIMEOUT_MS, () => new Set(seen).size >= sent)
    console.log(`migration: ${sent} records sent, none lost, ${seen.length - sent} repeated`)
  } finally {
    for (const member of members.values()) await member.process.kill('SIGKILL')
    await Promise.all([admin.disconnect(), producer.disconnect(), client.close()])
  }
  return violations
}
