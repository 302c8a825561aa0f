/**
 * Pauses, resumes and rewinds running groups of kafkajs, librdkafka and Java under traffic, and kills a node in between.
 *
 *   npm run interop -- running-groups [CLIENT...]
 *
 * Each group has two members. It must get no record while it is paused, and afterwards each partition twice from ten minutes ago.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { Member, ProcessPool } from '../../applications/member.ts'
import type { Client } from '../../applications/program.ts'
import { BrokerCluster } from '../../cluster/support/broker-cluster.ts'
import { conclude } from '../../faults/support/script.ts'
import { execute } from '../../support/processes.ts'
import { PROGRAM } from '../../support/sluice.ts'
import { stockKafka, withAdmin } from '../../support/stock-consumer.ts'
import { until } from '../../support/wait.ts'

const TOPIC = 'orders'
const PARTITIONS = [0, 1, 2, 3]
/** Each partition starts with this many records from 15 minutes ago, and as many from 5 minutes ago. */
const OLD_COUNT = 10
const WAIT_MS = 120_000
const VARIANTS: Record<Client, string[]> = {
  kafkajs: ['protocol=classic'],
  librdkafka: ['protocol=classic', 'protocol=classic cooperative=1', 'protocol=consumer'],
  java: ['protocol=classic', 'protocol=classic cooperative=1', 'protocol=consumer'],
}

const clients = (process.argv.length > 2 ? process.argv.slice(2) : Object.keys(VARIANTS)) as Client[]
await using pool = new ProcessPool(clients)
const cluster = await BrokerCluster.start()
const sluice = (...words: string[]) =>
  execute([process.execPath, PROGRAM, ...words, '--bootstrap', cluster.bootstrap])
const kafka = stockKafka(cluster.bootstrap.split(','))
await withAdmin(kafka, (admin) =>
  admin.createTopics({ topics: [{ topic: TOPIC, numPartitions: PARTITIONS.length }] }),
)
const producer = kafka.producer({ idempotent: true })
await producer.connect()

let sentCount = 0
async function send(ageMs = 0): Promise<void> {
  const timestamp = String(Date.now() - ageMs)
  await producer.send({
    topic: TOPIC,
    messages: PARTITIONS.map((partition) => ({ partition, timestamp, value: 'v' })),
  })
  sentCount++
}
for (const minutes of [15, 5]) for (let count = 0; count < OLD_COUNT; count++) await send(minutes * 60_000)
let isSending = true
const sending = (async () => {
  for (; isSending; await sleep(100)) await send()
})()

function startGroup(client: Client, variant: string) {
  const id = `${client}-${variant.replaceAll(/protocol=|=1/g, '').replace(' ', '-')}`
  const offsets: number[][] = PARTITIONS.map(() => [])
  const events: string[] = []
  const members = [1, 2].map(() => {
    const member = new Member(pool.take(client), 0, ([kind, first, second]) => {
      if (kind === 'record') offsets[Number(first)].push(Number(second))
      if (kind === 'event') events.push(first)
    })
    const options = `bootstrap=${cluster.bootstrap} group=${id} clientId=${id} topic=${TOPIC} from=earliest commit=auto`
    member.send(`start ${options} ${variant}`)
    return member
  })
  return { id, offsets, events, members, count: () => offsets.flat().length }
}
const groups = clients.flatMap((client) => VARIANTS[client].map((variant) => startGroup(client, variant)))

async function caughtUp(what: string): Promise<void> {
  const last = sentCount - 1
  for (const { id, offsets } of groups)
    await until(`${id} ${what}`, WAIT_MS, () => offsets.every((all) => all.at(-1) >= last))
}

/** Each offset that does not follow the one before it, as `BEFORE>OFFSET`. */
function jumpsOf(offsets: number[]): string[] {
  return offsets.flatMap((offset, index) =>
    offset === (offsets[index - 1] ?? -1) + 1 ? [] : `${offsets[index - 1]}>${offset}`,
  )
}

const problems: string[] = []
try {
  for (const { id, members } of groups)
    await until(`${id} has two members`, WAIT_MS, () =>
      members.every(({ assigned }) => assigned?.length === 2),
    )
  await caughtUp('reads')

  const pausedCounts: number[] = []
  for (const group of groups) {
    await sluice('group', 'pause', group.id)
    await until(`${group.id} reports that`, WAIT_MS, () =>
      group.members.every(({ assigned }) => assigned.length === 0),
    )
    pausedCounts.push(group.count())
  }
  await cluster.kill(2)
  const killedCount = sentCount
  await until('the traffic goes on', WAIT_MS, () => sentCount > killedCount + 100)
  for (const [index, { id, count }] of groups.entries())
    if (count() !== pausedCounts[index]) problems.push(`${id} got records while it was paused`)

  for (const { id } of groups) await sluice('group', 'resume', id)
  await caughtUp('has resumed')
  for (const { id, offsets } of groups) {
    await sluice('group', 'reset', id, '--to', '10m', '--execute')
    await until(`${id} has gone back`, WAIT_MS, () => offsets.every((all) => jumpsOf(all).length > 0))
  }
  isSending = false
  await sending
  await caughtUp('has replayed')

  for (const { id, offsets, events, members } of groups) {
    const jumps = offsets.map((all) => jumpsOf(all).join())
    console.log(`${id}: ${jumps.join(' ')} ${events.filter((name) => name === 'CRASH').join(' ')}`)
    if (jumps.some((one) => !new RegExp(`^\\d+>${OLD_COUNT}$`).test(one)))
      problems.push(`${id} did not get exactly the expected records`)
    for (const { failure } of members) if (failure !== null) problems.push(`${id} ${failure}`)
  }
} finally {
  isSending = false
  await Promise.all(groups.flatMap(({ members }) => members.map((member) => member.kill())))
  await producer.disconnect()
  await cluster.close()
}
conclude(problems, `${groups.length} groups got exactly the expected records`)
