/** Builds the transactional workloads of one seed: writers and pipelines on both protocols, and their observers. */
import { ClientError, type ProducerOptions } from '../../../client/index.ts'
import { type Cluster, LATEST, lookUpOffset } from '../../../client/internal.ts'
import type { History } from '../../history.ts'
import type { Simulation } from '../../simulation.ts'
import { TAIL_READER } from '../../transaction-history.ts'
import {
  BALANCES,
  LEDGER_PARTITIONS,
  partitionsOf,
  TRANSACTION_STATE,
  TRANSACTIONAL_TOPICS,
} from '../topics.ts'
import type { Workload } from '../workload.ts'
import { CommittedReader } from './committed-reader.ts'
import { pipeline } from './pipeline.ts'
import { type ProcessBody, Supervisor } from './supervisor.ts'
import { TRANSACTION_TIMEOUT_MS, writer } from './writer.ts'

/** Requests time out before transactions do, so that retries happen inside transactions. */
const CLIENT = { retryMs: 2_500, requestTimeoutMs: 1_000, connectTimeoutMs: 1_000 }
const WRITERS = 3
const READ_PAUSE_MS = 100
const WATERMARK_INTERVAL_MS = 1_000

/** Even indexes use the classic protocol. */
export function producerOptions(role: 'writer' | 'pipeline', index: number): ProducerOptions {
  return {
    transactionalId: `${role}${index}`,
    transactionTimeoutMs: TRANSACTION_TIMEOUT_MS,
    forceClassicProtocol: index % 2 === 0,
    requestTimeoutMs: CLIENT.requestTimeoutMs,
    deliveryTimeoutMs: CLIENT.retryMs,
  }
}

/** Calls `step` until the workload is over, and ignores client errors. */
async function repeat(
  cluster: Cluster,
  isOver: () => boolean,
  pauseMs: number,
  step: () => Promise<unknown>,
): Promise<void> {
  while (!isOver()) {
    try {
      await step()
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
    }
    await cluster.pause(pauseMs)
  }
}

function tailReader(simulation: Simulation, { transactional }: History): Workload {
  const cluster = simulation.client(TAIL_READER, CLIENT)
  const reader = new CommittedReader(cluster, transactional, TAIL_READER, { maxWaitMs: 400, maxBytes: 600 })
  reader.assign(partitionsOf(TRANSACTIONAL_TOPICS).map((partition) => ({ ...partition, offset: 0 })))
  return {
    name: 'read_committed consumer',
    isConsumer: true,
    run: (isOver) => repeat(cluster, isOver, READ_PAUSE_MS, () => reader.poll()).then(() => reader.close()),
  }
}

/** Records high watermarks, from which the replication invariants learn what is committed. */
function watermarkPoller(simulation: Simulation, history: History): Workload {
  const cluster = simulation.client('watermarks', { ...CLIENT, retryMs: 0 })
  const partitions = partitionsOf([...TRANSACTIONAL_TOPICS, TRANSACTION_STATE]).filter(
    ({ topic }) => topic !== BALANCES,
  )
  let next = 0
  const poll = async (): Promise<void> => {
    const { topic = '', partition = 0 } = partitions[next++ % partitions.length] ?? {}
    const endOffset = await lookUpOffset(cluster, topic, partition, LATEST)
    history.highWatermarks.push({ topic, partition, endOffset, atMs: cluster.world.clock.monotonicMs() })
  }
  return {
    name: 'high watermark poller',
    isConsumer: false,
    run: (isOver) => repeat(cluster, isOver, WATERMARK_INTERVAL_MS / partitions.length, poll),
  }
}

export function transactionalWorkloads(simulation: Simulation, history: History): readonly Workload[] {
  const world = {
    clock: simulation.clientClock(),
    spawn: (name: string) => simulation.clientProcess(name, CLIENT),
  }
  const supervised = (
    name: string,
    { transactionalId = name }: ProducerOptions,
    body: ProcessBody,
  ): Workload => {
    const supervisor = new Supervisor(transactionalId, world, simulation.random.stream(transactionalId), body)
    return { name, isConsumer: false, run: (isOver) => supervisor.run(isOver) }
  }
  const writers = Array.from({ length: WRITERS }, (_, index) => {
    const options = producerOptions('writer', index + 1)
    return supervised('transactional producer', options, writer(history.transactional, options))
  })
  const joinsGroup = simulation.random.stream('pipeline').chance(0.5)
  const pipelines = LEDGER_PARTITIONS.map((partition) => {
    const options = producerOptions('pipeline', partition)
    const body = pipeline(history.transactional, options, joinsGroup ? null : [partition])
    return supervised(joinsGroup ? 'pipeline in a group' : 'pipeline with fixed partitions', options, body)
  })
  return [...writers, ...pipelines, tailReader(simulation, history), watermarkPoller(simulation, history)]
}
