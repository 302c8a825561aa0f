/**
 * Builds the workloads of one seed. Some always run, and the seed selects the rest (swarm testing).
 *
 * Each workload has its own client and random stream, so adding one does not change the draws of another.
 */

import type { Cluster } from '../../client/internal.ts'
import type { History } from '../history.ts'
import type { FaultAtlas } from '../nemesis/fault-atlas.ts'
import { JOBS } from '../share-history.ts'
import type { Simulation } from '../simulation.ts'
import type { SimulatedTiering } from '../tiered-storage.ts'
import { Balancer } from './balancer.ts'
import { BusyBrokers } from './busy-brokers.ts'
import { CommittingGroup } from './committing-group.ts'
import { DelayedCommitter } from './delayed-committer.ts'
import { ErraticMember } from './erratic-member.ts'
import { GroupConsumer, READERS_GROUP } from './group-consumer.ts'
import { PROTOCOL_MIXES } from './group-protocols.ts'
import { KafkajsGroups } from './kafkajs/consumer/groups.ts'
import { KafkajsLedgerGroup } from './kafkajs/consumer/ledger-group.ts'
import { KafkajsTransactionalWorkload } from './kafkajs/transactional-workload.ts'
import { KafkajsWorkload } from './kafkajs/workload.ts'
import { KeyedProducer } from './keyed-producer.ts'
import { NodeChanger } from './node-changer.ts'
import { NumberedProducer, type NumberedProducerOptions } from './numbered-producer.ts'
import { OffsetPoller } from './offset-poller.ts'
import { PipelinedProducer } from './pipelined-producer.ts'
import { Reassigner } from './reassigner.ts'
import { RecordDeleter } from './record-deleter.ts'
import { shareWorkload } from './share/job-queue.ts'
import { SharedTopics } from './shared-topics.ts'
import { REREADER, TailConsumer } from './tail-consumer.ts'
import { TopicAdmin } from './topic-admin.ts'
import {
  canBeTiered,
  hasTransactions,
  KAFKAJS,
  KAFKAJS_LEDGER,
  type SimulatedTopic,
  TOPIC,
} from './topics.ts'
import { transactionalWorkloads } from './transactions/transactional-workloads.ts'
import type { Workload } from './workload.ts'

export const GROUP = 'group'
export const NODE_CHANGES = 'node changes'
const MEMBER_GROUP = 'team'
const ON_SHARE = 0.35
const CHANGED_SHARE = 0.25
/** A smaller cluster cannot spare a node. */
const CHANGED_NODES_MIN = 3
const REASSIGNMENT_NODES = 3
const SHARED_SHARE = 0.3
const JOB_QUEUE_SHARE = 0.25
const KAFKAJS_GROUPS_SHARE = 0.35
const LEDGER_GROUP_SHARE = 0.5
const BALANCER_SHARE = 0.35
const REREAD_MS = 3_000
const GROUP_READERS = ['r0', 'r1', 'r2']
const TIMEOUTS = { requestTimeoutMs: 2_000, connectTimeoutMs: 1_000 }
const RETRY_MS = { none: 0, some: 1_500, enough: 60_000 } as const
const RETRYING = { acks: -1, idempotent: true, retries: 'enough' } as const
const ACKS_ONE = { acks: 1, idempotent: false, retries: 'none' } as const
/**
 * Busy and idle partitions expose different bugs. Busy seeds cost three times as much and have found fewer,
 * so they are rarer.
 */
const PAUSE_MS_MAX = [40, 160, 160, 640, 640, 640, 640, 640] as const
const WRITERS: readonly Pick<NumberedProducerOptions, 'acks' | 'idempotent' | 'retries'>[] = [
  RETRYING,
  RETRYING,
  { acks: -1, idempotent: false, retries: 'none' },
  { acks: -1, idempotent: true, retries: 'some' },
  ACKS_ONE,
  { acks: 0, idempotent: false, retries: 'none' },
]

/**
 * Creates workloads. A workload's name selects its random stream, so renaming one changes what a seed does.
 */
class WorkloadFactory {
  readonly #simulation: Simulation
  readonly #history: History
  /** Nodes that must not receive new replicas. */
  readonly #leaving = new Set<number>()
  readonly #pauseMsMax: number

  constructor(simulation: Simulation, history: History, isQuiet: boolean) {
    this.#simulation = simulation
    this.#history = history
    this.#pauseMsMax = isQuiet
      ? Math.max(...PAUSE_MS_MAX)
      : simulation.random.stream('pace').pick(PAUSE_MS_MAX)
  }

  #client(name: string, retries: keyof typeof RETRY_MS): Cluster {
    return this.#simulation.client(name, { retryMs: RETRY_MS[retries], ...TIMEOUTS })
  }

  #random(name: string) {
    return this.#simulation.random.stream(name)
  }

  writer(name: string, options: Omit<NumberedProducerOptions, 'name' | 'pauseMsMax'>): Workload {
    const client = this.#client(name, options.retries)
    const hasLeaderAcks = this.#simulation.nodes.length === 2
    const settings = { name, pauseMsMax: this.#pauseMsMax, hasLeaderAcks, ...options }
    const writer = new NumberedProducer(client, this.#history, this.#random(name), settings)
    return named(`producer with acks=${options.acks}${options.idempotent ? ', idempotent' : ''}`, writer)
  }

  pipelinedWriter(name: string, topic: string, partition: number): Workload {
    const client = this.#client(name, 'some')
    const where = { name, topic, partition }
    return named(
      'pipelined producer',
      new PipelinedProducer(client, this.#history, this.#random(name), where),
    )
  }

  reader({ name, partitions, policy }: SimulatedTopic): Workload {
    const offsetReset = policy === 'short-retention' ? 'earliest' : 'none'
    const reader = new TailConsumer(this.#client(`reader of ${name}`, 'enough'), this.#history, {
      name: `reader of ${name}`,
      topic: name,
      partitions,
      offsetReset,
    })
    return named('consumer', reader)
  }

  /** A consumer and a ListOffsets poller. */
  readers(topic: SimulatedTopic): readonly Workload[] {
    const { name, partitions } = topic
    const reader = this.reader(topic)
    const ends = `ends of ${name}`
    const poller = new OffsetPoller(
      this.#client(ends, 'none'),
      this.#history,
      this.#random(ends),
      name,
      partitions,
    )
    return [reader, named('ListOffsets poller', poller)]
  }

  /** One consumer after another reads the topic from its start for a while. */
  rereader({ name: topic, partitions, policy }: SimulatedTopic): Workload {
    const cluster = this.#client(`${REREADER} of ${topic}`, 'some')
    const { clock } = cluster.world
    const offsetReset = policy === 'short-retention' ? 'earliest' : 'none'
    const run = async (isOver: () => boolean): Promise<void> => {
      for (let round = 0; !isOver(); round++) {
        const options = { name: `${REREADER} ${round} of ${topic}`, topic, partitions, offsetReset } as const
        const endMs = clock.monotonicMs() + REREAD_MS
        await new TailConsumer(cluster, this.#history, options).run(
          () => isOver() || clock.monotonicMs() > endMs,
        )
      }
    }
    return named('consumer of history', { run })
  }

  committingGroup(): Workload {
    const client = this.#client('groups', 'none')
    return named(
      'group without members',
      new CommittingGroup(client, this.#history, this.#random('groups'), GROUP, TOPIC),
    )
  }

  delayedCommitter(): Workload {
    const client = this.#client('delayed', 'none')
    const committer = new DelayedCommitter(client, this.#history.delayed, this.#random('delayed'), TOPIC)
    return named('member with delayed commits', { run: (isOver) => committer.run(isOver, [READERS_GROUP]) })
  }

  member(name: string): Workload {
    const client = this.#client(name, 'some')
    return named(
      'group member',
      new ErraticMember(client, this.#history, this.#random(name), MEMBER_GROUP, TOPIC),
    )
  }

  /** The consumers of one group, and the producer for their topics. */
  groupReaders(): readonly Workload[] {
    const topics = new SharedTopics(this.#client('shared', 'enough'), this.#history, this.#random('shared'))
    const world = {
      clock: this.#simulation.clientClock(),
      spawn: (name: string) => this.#simulation.clientProcess(name, { retryMs: RETRY_MS.some, ...TIMEOUTS }),
    }
    const mix = this.#random('group protocols').pick(PROTOCOL_MIXES)
    const readers = GROUP_READERS.map((name) => {
      const reader = new GroupConsumer(name, world, this.#history, this.#random(name), {
        topics,
        protocols: mix.choices,
      })
      return named(`group consumer, ${mix.name}`, reader)
    })
    return [named('producer for a group', topics), ...readers]
  }

  topicAdmin(name: string): Workload {
    const admin = new TopicAdmin(this.#client(name, 'none'), this.#history, this.#random(name), name)
    return named('topic admin', admin)
  }

  reassigner(topic: string): Workload {
    const nodes = (): readonly number[] => {
      const staying = this.#simulation.nodes.filter(({ id }) => !this.#leaving.has(id))
      return staying.slice(0, REASSIGNMENT_NODES).map(({ id }) => id)
    }
    return named(
      'reassignments',
      new Reassigner(this.#client('mover', 'none'), this.#random('mover'), topic, nodes),
    )
  }

  nodeChanger(atlas: FaultAtlas): Workload {
    const world = { simulation: this.#simulation, atlas, leaving: this.#leaving }
    const changer = new NodeChanger(this.#client('operator', 'none'), this.#random('operator'), world)
    return named(NODE_CHANGES, changer)
  }

  keyedWriter(name: string, topic: string, acks: 1 | -1): Workload {
    const client = this.#client(name, acks === -1 ? 'enough' : 'none')
    const writer = new KeyedProducer(client, this.#history, this.#random(name), { name, topic, acks })
    return named(`keyed producer with acks=${acks}`, writer)
  }

  recordDeleter(topic: string): Workload {
    return named(
      'record deletions',
      new RecordDeleter(this.#client('cutter', 'none'), this.#history, this.#random('cutter'), topic),
    )
  }
}

function named(name: string, load: Pick<Workload, 'run'>): Workload {
  return {
    name,
    isConsumer: load instanceof TailConsumer || load instanceof GroupConsumer,
    run: (isOver) => load.run(isOver),
  }
}

export function workloadsOf(
  simulation: Simulation,
  history: History,
  topics: readonly SimulatedTopic[],
  atlas: FaultAtlas,
  tiering: SimulatedTiering | null = null,
): readonly Workload[] {
  // Transactions already make a seed busy.
  const loads = new WorkloadFactory(simulation, history, hasTransactions(topics))
  const drawn = simulation.random.stream('loads')
  const changesNodes =
    simulation.nodes.length >= CHANGED_NODES_MIN &&
    simulation.random.stream('node changes').chance(CHANGED_SHARE)
  const sharesTopics = simulation.random.stream('groups that read').chance(SHARED_SHARE)
  const hasJobQueue = simulation.random.stream('job queue').chance(JOB_QUEUE_SHARE)
  const hasKafkajsGroups = simulation.random.stream('has kafkajs groups').chance(KAFKAJS_GROUPS_SHARE)
  const hasLedgerGroup =
    topics.includes(KAFKAJS_LEDGER) && simulation.random.stream('has ledger group').chance(LEDGER_GROUP_SHARE)
  const hasBalancer =
    (hasKafkajsGroups || topics.includes(KAFKAJS)) &&
    simulation.random.stream('has balancer').chance(BALANCER_SHARE)
  const balancer = hasBalancer ? new Balancer(simulation) : null
  return [
    ...(balancer === null ? [] : [balancer]),
    loads.committingGroup(),
    ...(drawn.chance(ON_SHARE) ? ['m0', 'm1', 'm2'].map((name) => loads.member(name)) : []),
    ...(drawn.chance(ON_SHARE) ? ['blue', 'red'].map((name) => loads.topicAdmin(name)) : []),
    ...(drawn.chance(ON_SHARE) ? [loads.delayedCommitter()] : []),
    ...topics.flatMap((topic) => workloadsOn(topic, loads)),
    ...(changesNodes ? [loads.nodeChanger(atlas)] : []),
    ...(sharesTopics ? loads.groupReaders() : []),
    ...(hasTransactions(topics) ? transactionalWorkloads(simulation, history) : []),
    // These may kill a node while they prepare, so they come before the planned moves of the kafkajs producers.
    ...(hasKafkajsGroups ? [new KafkajsGroups(simulation, history.kafkajsGroups, balancer)] : []),
    ...(topics.includes(KAFKAJS_LEDGER)
      ? [new KafkajsTransactionalWorkload(simulation, history.kafkajs, balancer)]
      : []),
    ...(hasLedgerGroup ? [new KafkajsLedgerGroup(simulation, history.kafkajsGroups)] : []),
    ...(topics.includes(KAFKAJS) ? [new KafkajsWorkload(simulation, history.kafkajs, balancer)] : []),
    ...(hasKafkajsGroups || topics.includes(KAFKAJS) ? [new BusyBrokers(simulation)] : []),
    ...(hasJobQueue ? [shareWorkload(simulation, history.share)] : []),
    ...(tiering === null ? [] : tieringWorkloads(tiering, topics, hasJobQueue, loads)),
  ]
}

function tieringWorkloads(
  tiering: SimulatedTiering,
  topics: readonly SimulatedTopic[],
  hasJobQueue: boolean,
  loads: WorkloadFactory,
): readonly Workload[] {
  const tiered = topics.filter(canBeTiered)
  const names = [...tiered.map(({ name }) => name), ...(hasJobQueue ? [JOBS] : [])]
  return [
    ...names.map((name) => tiering.operator(name)),
    ...tiered.filter(({ policy }) => policy !== 'transactional').map((topic) => loads.rereader(topic)),
  ]
}

function workloadsOn(topic: SimulatedTopic, loads: WorkloadFactory): readonly Workload[] {
  const { name, partitions, policy } = topic
  switch (policy) {
    case 'plain':
      return [
        ...WRITERS.map((options, index) =>
          loads.writer(`w${index}`, { topic: name, partition: index % partitions, ...options }),
        ),
        loads.pipelinedWriter('wp', name, 0),
        ...loads.readers(topic),
      ]
    case 'reassigned':
      return [
        loads.writer('wm', { topic: name, partition: 0, ...RETRYING }),
        ...loads.readers(topic),
        loads.reassigner(name),
      ]
    case 'delayed':
      // The end that ListOffsets reports can fall after a leader change, so no poller checks it.
      return [loads.writer('wd', { topic: name, partition: 0, ...RETRYING }), loads.reader(topic)]
    case 'short-retention':
      return [
        loads.writer('wn', { topic: name, partition: 0, ...RETRYING }),
        loads.writer('wo', { topic: name, partition: 0, ...ACKS_ONE, hasLeaderAcks: true }),
        ...loads.readers(topic),
        loads.recordDeleter(name),
      ]
    case 'compacted':
      return [loads.keyedWriter('keys', name, -1), loads.keyedWriter('keys of one', name, 1)]
    case 'transactional':
    case 'transactional-compacted':
    case 'kafkajs':
    case 'kafkajs-transactional':
    case 'internal':
      return []
  }
}
