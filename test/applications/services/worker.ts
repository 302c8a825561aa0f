/** Runs one service on stock kafkajs. It has a thread of its own, because it stops its event loop on purpose. */
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { parentPort, workerData } from 'node:worker_threads'
import kafkajs, { type Kafka, type Producer, type ProducerConfig } from 'kafkajs'
import { consumerOf, directAdminOf, kafkaOf } from '../../cluster/support/kafkajs-client.ts'
import { until, WaitTimeout } from '../../support/wait.ts'
import { range } from '../program.ts'
import { retry } from '../topic.ts'
import { Arrivals, Ledger } from './ledger.ts'
import { METADATA_MS, Readers } from './readers.ts'
import type { Input, Report } from './run.ts'
import type { ProducerKind, ServiceStep } from './service.ts'

const STUCK_MS = 120_000
const PARTITIONS = { audit: 1, extra: 2, imports: 2, jobs: 3, results: 1 }
/** Each of three loops pauses this long between its sends. Leaders gather from two sends a second. */
const SEND_INTERVAL_MS = 300
/** How long a handler goes on after the restart, while a second member waits to join. */
const JOB_MS = 15_000
const PRODUCERS: Record<ProducerKind, ProducerConfig> = {
  plain: {},
  'one in flight': { maxInFlightRequests: 1 },
  idempotent: { idempotent: true },
  transactional: { idempotent: true, maxInFlightRequests: 1 },
}

type Role = keyof typeof PARTITIONS
type Sender = Pick<Producer, 'send'>

const { service, bootstrap, gathersLeaders }: Input = workerData
const prefix = `${service.name}-${randomUUID().slice(0, 8)}`
const ledger = new Ledger()
const stored = new Arrivals(ledger, 'stored')
const admin = directAdminOf({ bootstrap })
const writer = kafkaAs('writer').producer({ ...PRODUCERS[service.writer], metadataMaxAge: METADATA_MS })
const groups = service.groups.map(
  (group, index) =>
    new Readers(`${prefix}-${index}`, group, { ledger, resultsTopic: topicOf('results'), kafkaOf: kafkaAs }),
)

function topicOf(role: string): string {
  return `${prefix}-${role}`
}

function kafkaAs(role: string): Kafka {
  const clientId = { default: undefined, shared: prefix, own: `${prefix}-${role}` }[service.clientIds]
  return new kafkajs.Kafka({
    brokers: bootstrap.split(','),
    clientId,
    logLevel: kafkajs.logLevel.ERROR,
    logCreator: () => (entry) => report({ trace: `${role}: ${entry.log.message} ${entry.log.error ?? ''}` }),
  })
}

function report(message: Report): void {
  parentPort.postMessage(message)
}

function wait(what: string, isMet: () => boolean | Promise<boolean>, ms = STUCK_MS): Promise<unknown> {
  return until(what, ms, isMet, 200)
}

/** Resolves with the record's value, also if the send has rejected. */
async function send(sender: Sender, role: Role, partition: number, name: string): Promise<string> {
  const key = `${role}-${partition}-${name}`
  const value = ledger.nextValue(key)
  await sender.send({ topic: topicOf(role), messages: [{ partition, key, value }] }).then(
    () => ledger.acknowledged(topicOf(role)).push(value),
    () => ledger.count('rejected'),
  )
  return value
}

/** One send at a time, so that a retry cannot change their order. */
async function sendToEachPartition(sender: Sender, role: Role, name: string): Promise<string[]> {
  const values: string[] = []
  for (const partition of range(PARTITIONS[role])) values.push(await send(sender, role, partition, name))
  return values
}

async function setUp(): Promise<void> {
  const topics = Object.entries(PARTITIONS).map(([role, numPartitions]) => ({
    topic: topicOf(role),
    numPartitions,
    replicationFactor: service.nodes,
  }))
  await admin.connect()
  await admin.createTopics({ topics, waitForLeaders: false })
  for (const { topic } of topics) await retry('leaders', () => admin.fetchTopicOffsets(topic))

  // The auditor shows what the logs hold, so it counts each offset once.
  const auditor = consumerOf(kafkaOf({ bootstrap }, `${prefix}-auditor`), `${prefix}-auditor`, {
    maxWaitTimeInMs: 1_000,
    heartbeatInterval: 1_000,
    sessionTimeout: 30_000,
  })
  const offsets = new Set<string>()
  await auditor.connect()
  await auditor.subscribe({ topics: topics.map(({ topic }) => topic), fromBeginning: true })
  await auditor.run({
    autoCommit: false,
    eachMessage: async ({ topic, partition, message }) => {
      const position = `${topic} ${partition} ${message.offset}`
      if (!offsets.has(position)) stored.add(String(message.value))
      offsets.add(position)
    },
  })

  await writer.connect()
  await send(writer, 'audit', 0, 'start')
  await settle()
}

async function hasGathered(): Promise<boolean> {
  const { topics } = await admin.fetchTopicMetadata({ topics: [topicOf('jobs')] })
  return new Set(topics[0].partitions.map(({ leader }) => leader)).size === 1
}

async function runTraffic(holdsHandlers: boolean): Promise<void> {
  const holds = holdsHandlers ? groups.map((group) => group.hold(true)) : []
  let isOver = false
  const loops = range(PARTITIONS.jobs).map(async (partition) => {
    for (; !isOver; await sleep(SEND_INTERVAL_MS)) await send(writer, 'jobs', partition, 'traffic')
  })

  // Kafka moves no leader, and gets the time that Sluice usually takes.
  await (gathersLeaders ? until('the leaders gather', STUCK_MS, hasGathered, 1_000) : sleep(6_000))
  await sleep(3 * METADATA_MS)
  isOver = true
  for (const hold of holds) hold.isReleased = true
  await Promise.all(loops)
}

/**
 * kafkajs keeps the order of sends that wait for a connection or for its producer's lock. It can swap those that wait for metadata,
 * for a new connection or for a retry. So each producer has written to each partition before, and a key has one send in each lot.
 */
async function runImport(step: ServiceStep & { do: 'import' }, index: number): Promise<void> {
  const importers = await Promise.all(
    range(step.producers).map(async (number) => {
      const name = `importer-${index}-${number}`
      const transactionalId = step.kind === 'transactional' ? `${prefix}-${name}` : undefined
      const producer = kafkaAs(name).producer({ ...PRODUCERS[step.kind], transactionalId })
      await producer.connect()
      const transaction = transactionalId === undefined ? null : await producer.transaction()
      const sender = transaction ?? producer
      await sendToEachPartition(sender, 'imports', name)
      return { name, producer, transaction, sender }
    }),
  )
  const queue = (keys: number[]) =>
    importers.flatMap(({ name, sender }) =>
      keys.map((key) => send(sender, 'imports', key % PARTITIONS.imports, `${name}-${key}`)),
    )

  const firstLot = queue(range(step.keys))
  await sleep(1)
  const refreshes = importers.map(({ name, sender }) => send(sender, 'jobs', 0, name))
  await sleep(1)
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, step.pauseMs)
  // In reverse, so that the first send to take another way passes the last one that is queued.
  const secondLot = queue(range(step.keys).reverse())
  await Promise.all([...firstLot, ...refreshes, ...secondLot])

  for (const { producer, transaction } of importers) {
    await transaction?.commit()
    await producer.disconnect()
  }
}

async function restartDuringJob(): Promise<void> {
  const [group] = groups
  const hold = group.hold(false)
  await send(writer, 'jobs', 0, 'job')
  await wait('the job starts', () => hold.isTaken)
  report({ needsRestart: true })
  await once(parentPort, 'message')

  const started = group.start([topicOf('jobs')], false)
  await sleep(JOB_MS)
  hold.isReleased = true
  await started
}

async function stop(group: Readers): Promise<void> {
  const others = group.members.slice(1).map((member) => ({ member, joinCount: member.joinCount }))
  await group.stopOldest()
  await wait('the others rejoin', () => others.every(({ member, joinCount }) => member.joinCount > joinCount))
}

/** Writes to each partition until the groups have its last record. A group on Kafka skips those that precede its first fetch. */
async function settle(): Promise<void> {
  const hasCaughtUp = async (): Promise<boolean> => {
    const last = new Map<string, string[]>()
    for (const role of ['jobs', 'extra'] as const)
      last.set(topicOf(role), await sendToEachPartition(writer, role, 'last'))
    const hasLast = ({ topics, handled, isIdle }: Readers) =>
      isIdle && topics.every((topic) => last.get(topic).every((value) => handled.values.has(value)))
    return wait('', () => groups.every(hasLast), 6_000).then(
      () => true,
      () => false,
    )
  }
  await wait('the groups catch up', hasCaughtUp)
  await wait('each acknowledged record is stored', () =>
    Object.keys(PARTITIONS).every((role) =>
      ledger.acknowledged(topicOf(role)).every((value) => stored.values.has(value)),
    ),
  )
  for (const group of groups) group.countSkips()
}

function execute(step: ServiceStep, index: number): Promise<void> {
  switch (step.do) {
    case 'start':
      return groups[step.group].start(
        ['jobs', ...(step.addsTopic ? ['extra'] : [])].map(topicOf),
        step.isPaused,
      )
    case 'stop':
      return stop(groups[step.group])
    case 'traffic':
      return runTraffic(step.holdsHandlers)
    case 'import':
      return runImport(step, index)
    case 'restart':
      return restartDuringJob()
  }
}

try {
  await setUp()
  for (const [index, step] of service.steps.entries()) {
    report({ trace: `step ${index} ${JSON.stringify(step)}` })
    await execute(step, index)
    await settle()
    const { rejoins, ...counts } = ledger.takeCounts()
    const isSteady = step.do === 'traffic' || step.do === 'import'
    report({ counts: { ...counts, ...(isSteady && rejoins && { rejoins }) } })
  }
} catch (error) {
  const failure = `${error instanceof WaitTimeout ? 'stuck' : 'crashed'}: ${error.message}`
  report({ counts: { ...ledger.takeCounts(), failure } })
}
// This ends only the thread, with its connections.
process.exit()
