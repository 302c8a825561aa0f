/**
 * Floods three nodes in small containers with idempotent producers that each write one record, as serverless functions do.
 *
 *   npm run faults -- one-shot-producers [--producers 2000000] [--memory-mib 512]     (Linux, Docker)
 *
 * The nodes have their default configs, and so slow new producers down. Beside the flood, each partition has two steady
 * producers that send every batch three times: twice at once, and again after a second or after four minutes. At the end, each
 * node is killed and started again in the same memory. No node may die, and the log must hold every record once.
 */
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from '../../../src/client/index.ts'
import { initProducerId } from '../../../src/protocol/messages/init-producer-id.ts'
import { produce } from '../../../src/protocol/messages/produce.ts'
import { BrokerCluster } from '../../cluster/support/broker-cluster.ts'
import { freePort } from '../../cluster/support/free-port.ts'
import { RawConnection } from '../../cluster/support/raw-connection.ts'
import { batchOf } from '../../cluster/support/raw-requests.ts'
import { scrapePort } from '../../cluster/support/scrape.ts'
import { memoryMiB } from '../../support/process-usage.ts'
import { until, untilPasses } from '../../support/wait.ts'
import { limitedContainers } from '../support/memory-limit/containers.ts'
import { conclude, numberArgument, pause } from '../support/script.ts'

const TOPIC = 'flooded'
const NODES = [1, 2, 3]
const PARTITIONS = [0, 1, 2]
const FLOOD_CONNECTIONS_PER_PARTITION = 2
const PIPELINED_PRODUCERS = 200
/** The second is just below the default `producer.retry.window.ms`. */
const RESEND_DELAYS_MS = [1_000, 240_000]
const REPORT_INTERVAL_MS = 60_000
const TIMEOUT_MS = 120_000
const STEADY_WRITE_MS_MAX = 10_000
const RETRY_TIME = { nowMs: () => performance.now(), step: () => pause(500) }

const producerCount = numberArgument('producers', 2_000_000)
const containers = limitedContainers(NODES.length, numberArgument('memory-mib', 512))
const metricsPorts = await Promise.all(NODES.map(freePort))
const violations: string[] = []
const errorCounts: Record<string, number> = {}
const oneShots = { started: 0, acknowledged: 0 }
const steady = { values: [], resends: 0, longestResendDelayMs: 0, slowestWriteMs: 0 }
const end = new AbortController()
let cluster: BrokerCluster
let client: Client

const log = (text: string) => console.log(`${new Date().toISOString()} ${text}`)
/** Resolves early at the end of the run. */
const pauseUntilEnd = (ms: number) => sleep(ms, null, { signal: end.signal }).catch(() => null)

async function describePartitions() {
  const [{ partitions }] = await client.admin.describeTopics([TOPIC])
  return partitions
}

/** Pipelines requests to a partition's leader. After an error, it finds the leader again and repeats the request. */
class LeaderConnection {
  readonly #partition: number
  #connection: Promise<RawConnection> | null = null

  constructor(partition: number) {
    this.#partition = partition
  }

  async newProducerId(): Promise<bigint> {
    const body = { transactionalId: null, transactionTimeoutMs: TIMEOUT_MS }
    const { producerId } = await this.#retry((connection) => connection.request(initProducerId, 4, body))
    return producerId
  }

  /** Resolves to the batch's offset. */
  async write(records: Buffer): Promise<bigint> {
    const topicData = [{ name: TOPIC, partitionData: [{ index: this.#partition, records }] }]
    const { baseOffset } = await this.#retry(async (connection) => {
      const { responses } = await connection.request(produce, 9, { acks: -1, timeoutMs: 30_000, topicData })
      return responses[0].partitionResponses[0]
    })
    return baseOffset
  }

  #retry(request: (connection: RawConnection) => Promise<{ errorCode: number }>) {
    return untilPasses(RETRY_TIME, 'a response without an error', TIMEOUT_MS, async () => {
      this.#connection ??= this.#open()
      const used = this.#connection
      try {
        const response = await request(await used)
        if (response.errorCode !== 0) throw new Error(`error code ${response.errorCode}`)
        return response
      } catch (error) {
        const kind = error.code ?? error.message
        errorCounts[kind] = (errorCounts[kind] ?? 0) + 1
        if (this.#connection === used) this.#connection = null
        throw error
      }
    })
  }

  async #open(): Promise<RawConnection> {
    const { leader } = (await describePartitions())[this.#partition]
    return RawConnection.open(cluster.portOf(leader))
  }
}

function idempotentBatch(value: string, producerId: bigint, baseSequence: number): Buffer {
  return batchOf([value], { producerId, producerEpoch: 0, baseSequence }, Date.now())
}

async function flood(partition: number): Promise<void> {
  const leader = new LeaderConnection(partition)
  while (oneShots.started < producerCount) {
    const first = oneShots.started
    const count = Math.min(PIPELINED_PRODUCERS, producerCount - first)
    oneShots.started += count

    const ids = await Promise.all(Array.from({ length: count }, () => leader.newProducerId()))
    await Promise.all(ids.map((id, index) => leader.write(idempotentBatch(`${first + index}`, id, 0))))
    oneShots.acknowledged += count
  }
}

async function writeSteadily(partition: number, resendDelayMs: number): Promise<void> {
  const leader = new LeaderConnection(partition)
  const producerId = await leader.newProducerId()
  for (let sequence = 0; !end.signal.aborted; sequence++) {
    const value = `steady ${producerId}/${sequence}`
    const batch = idempotentBatch(value, producerId, sequence)
    const sentMs = performance.now()
    const offset = await leader.write(batch)
    steady.values.push(value)
    // The restarts after the flood delay writes too.
    if (oneShots.acknowledged < producerCount)
      steady.slowestWriteMs = Math.max(steady.slowestWriteMs, Math.round(performance.now() - sentMs))

    for (const delayMs of [0, resendDelayMs]) {
      await pauseUntilEnd(delayMs)
      const resentOffset = await leader.write(batch)
      if (resentOffset !== offset) violations.push(`${value} was stored at ${offset} and at ${resentOffset}`)
      steady.resends++
    }
    steady.longestResendDelayMs = Math.max(
      steady.longestResendDelayMs,
      Math.round(performance.now() - sentMs),
    )
  }
}

/** Throws if the node has died. */
async function describeNode(node: number): Promise<string> {
  const pid = await containers.pidOf(node)
  const metrics = await scrapePort(metricsPorts[node - 1])
  const [entries, bound] = ['', '_max'].map((suffix) => metrics.get(`sluice_producer_state_entries${suffix}`))
  return `node ${node}: ${entries} of ${bound} entries, ${memoryMiB(pid)} MiB, peak ${memoryMiB(pid, 'VmHWM')} MiB`
}

async function report(): Promise<void> {
  const nodes = await Promise.all(NODES.map(describeNode))
  const writes = `${steady.values.length} steady writes, the slowest in ${steady.slowestWriteMs} ms`
  log(
    [`${oneShots.acknowledged} producers`, writes, ...nodes, `errors ${JSON.stringify(errorCounts)}`].join(
      '; ',
    ),
  )
}

async function reportDuring(work: Promise<unknown>): Promise<void> {
  const finished = work.then(() => true)
  for (let isFinished = false; !isFinished; await report())
    isFinished = await Promise.race([finished, sleep(REPORT_INTERVAL_MS, false)])
}

async function restart(node: number): Promise<void> {
  await containers.kill(node)
  await cluster.kill(node)

  const startMs = performance.now()
  await cluster.startNode(node, undefined, TIMEOUT_MS)
  const hasRejoined = async () => (await describePartitions()).every(({ isr }) => isr.length === NODES.length)
  await until(`node ${node} is in every ISR`, TIMEOUT_MS, hasRejoined, 500)
  log(
    `in every ISR ${Math.round(performance.now() - startMs)} ms after its start: ${await describeNode(node)}`,
  )
}

async function checkLog(): Promise<void> {
  const oneShotCopies = new Uint8Array(producerCount)
  const steadyCopies = new Map(steady.values.map((value) => [value, 0]))
  const consumer = client.consumer({ topics: [TOPIC] })
  const isAtEnd = () => consumer.progress().filter(({ lag }) => lag === 0).length === PARTITIONS.length
  while (!isAtEnd())
    for (const { records } of await consumer.poll({ timeoutMs: 1_000 }))
      for (const text of records.map(({ value }) => value.toString()))
        if (steadyCopies.has(text)) steadyCopies.set(text, steadyCopies.get(text) + 1)
        else oneShotCopies[Number(text)]++

  for (const [kind, copies] of [
    ['one-shot', oneShotCopies],
    ['steady', [...steadyCopies.values()]],
  ]) {
    const missing = copies.filter((count) => count === 0).length
    const repeated = copies.filter((count) => count > 1).length
    const line = `${copies.length} ${kind} records: ${missing} missing, ${repeated} repeated`
    log(line)
    if (missing + repeated > 0) violations.push(line)
  }
}

async function floodAndRestart(): Promise<void> {
  const floods = PARTITIONS.flatMap((partition) =>
    Array.from({ length: FLOOD_CONNECTIONS_PER_PARTITION }, () => flood(partition)),
  )
  await reportDuring(Promise.all(floods))
  for (const node of NODES) await restart(node)
  end.abort()
}

async function run(): Promise<void> {
  await client.admin.createTopics([{ name: TOPIC, partitions: PARTITIONS.length, replicationFactor: 3 }])
  const writers = PARTITIONS.flatMap((partition) =>
    RESEND_DELAYS_MS.map((ms) => writeSteadily(partition, ms)),
  )
  await Promise.all([floodAndRestart(), ...writers])

  await checkLog()
  await report()
  log(`${steady.resends} batches were sent again, up to ${steady.longestResendDelayMs} ms later`)
  if (steady.slowestWriteMs > STEADY_WRITE_MS_MAX)
    violations.push(`A steady write took ${steady.slowestWriteMs} ms`)
}

/** The signals' default action would leave the containers running. */
async function failOnSignal(): Promise<never> {
  const [signal] = await Promise.race([once(process, 'SIGINT'), once(process, 'SIGTERM')])
  throw new Error(`Interrupted by ${signal}`)
}

try {
  cluster = await BrokerCluster.start({
    places: containers.places,
    settingsOf: (node) => ({ 'observability.listener': `127.0.0.1:${metricsPorts[node - 1]}` }),
  })
  client = new Client({ bootstrap: cluster.bootstrap })
  await Promise.race([run(), failOnSignal()])
} catch (error) {
  violations.push(error.stack)
  for (const node of cluster?.runningNodes ?? []) console.log(cluster.node(node).errors().slice(-5_000))
} finally {
  await containers.remove()
  await cluster?.close()
}
conclude(violations, 'no node died, each started on what it had stored, and every record is stored once')
