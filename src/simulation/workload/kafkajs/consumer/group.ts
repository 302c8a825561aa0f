/** An application whose processes are the kafkajs consumers of one group. The seed selects their number and options. */

import { topicByName } from '../../../../coordination/metadata/image/image.ts'
import { DIRECT_MARKER } from '../../../../protocol/extensions/index.ts'
import { pause } from '../../../../runtime/scheduling/waiting.ts'
import type { SeededRandom } from '../../../../runtime/seeded-random.ts'
import { rewindsTakeEffect } from '../../../invariants/kafkajs-groups.ts'
import type { GroupPhase, KafkajsGroup, PlacedRecord } from '../../../kafkajs-group-history.ts'
import { CLIENT_PORT } from '../../../simulated-node.ts'
import type { Simulation } from '../../../simulation.ts'
import type { Balancer } from '../../balancer.ts'
import { type KafkajsProcess, sharesClientId, spawnKafkajs } from '../process.ts'
import type { Offsets } from './assignment.ts'
import { type ConsumerOptions, KafkajsConsumer } from './consumer.ts'
import { DEFAULT_RETRY } from './retries.ts'

export interface GroupOptions {
  readonly id: string
  readonly topic: string
  readonly balancer?: Balancer | null
  readonly fromBeginning: boolean
  /** True if omitted. */
  readonly autoCommit?: boolean
  /** A member is about to forget its positions. */
  readonly onJoining?: () => void
}

const MEMBER_COUNTS = [1, 1, 2, 2, 3, 4] as const
const GATEWAY_SHARE = 0.7
/** With the short one, a member refreshes its metadata within a run. */
const METADATA_AGES_MS = [300_000, 4_000] as const
/** Of the groups whose first member restarts before it has fetched. */
const EARLY_STOP_SHARE = 0.3
/** Of the groups that pause themselves before they have fetched. */
const EARLY_PAUSE_SHARE = 0.3
const PAUSE_MS_MAX = 6_000
/** Longer than the shorter session timeouts. */
const FREEZE_MS_MAX = 7_000
/** A rewind goes back by at most this many of the group's records. */
const REWOUND_RECORDS_MAX = 10
/** The defaults of kafkajs make a run long, so most groups have shorter times. */
const TIMES = [
  { sessionTimeoutMs: 30_000, rebalanceTimeoutMs: 60_000, heartbeatIntervalMs: 3_000, maxWaitMs: 5_000 },
  { sessionTimeoutMs: 10_000, rebalanceTimeoutMs: 15_000, heartbeatIntervalMs: 1_000, maxWaitMs: 1_500 },
  { sessionTimeoutMs: 6_000, rebalanceTimeoutMs: 10_000, heartbeatIntervalMs: 500, maxWaitMs: 500 },
  { sessionTimeoutMs: 6_000, rebalanceTimeoutMs: 10_000, heartbeatIntervalMs: 500, maxWaitMs: 200 },
  { sessionTimeoutMs: 4_000, rebalanceTimeoutMs: 6_000, heartbeatIntervalMs: 300, maxWaitMs: 800 },
  { sessionTimeoutMs: 4_000, rebalanceTimeoutMs: 6_000, heartbeatIntervalMs: 1_000, maxWaitMs: 300 },
] as const
/** The defaults, a fetch that waits for several batches, and limits that some batches exceed. */
const SIZES = [
  { minBytes: 1, maxBytes: 10_485_760, maxBytesPerPartition: 1_048_576 },
  { minBytes: 2_000, maxBytes: 4_000, maxBytesPerPartition: 1_048_576 },
  { minBytes: 1, maxBytes: 1_500, maxBytesPerPartition: 600 },
] as const
/** The second is what the manual recommends. */
const RETRIES = [DEFAULT_RETRY, DEFAULT_RETRY, { retries: 20, maxRetryTimeMs: 2_000 }] as const
const HANDLER_MS_MAX = [0, 0, 20, 150] as const
const SUPERVISOR_MS = 1_000
const POLL_MS = 200
/** The records that are still missing then count as lost. */
const DELIVERY_MS_MAX = 80_000

function raise(highest: Map<number, number>, offsets: Offsets): void {
  for (const [partition, offset] of offsets)
    highest.set(partition, Math.max(offset, highest.get(partition) ?? 0))
}

export class Group {
  readonly history: KafkajsGroup
  phase: GroupPhase = 'any faults'
  readonly #simulation: Simulation
  readonly #options: GroupOptions
  readonly #random: SeededRandom
  readonly #config
  #handlerMsMax: number
  readonly #names: readonly string[]
  readonly #consumers = new Map<string, KafkajsConsumer>()
  readonly #processes = new Map<string, KafkajsProcess>()
  readonly #joinedNames = new Set<string>()
  /** The highest acknowledged commit of each partition, or without commits the highest offset that was fetched from. */
  readonly #passedOffsets = new Map<number, number>()
  #hasBegunToJoin = false
  #hasJoined = false
  #hasReadOn = false
  #isPaused = false
  #isStopped = false

  constructor(simulation: Simulation, options: GroupOptions) {
    const { id, topic } = options
    const random = simulation.random.stream(id)
    this.history = {
      id,
      topic,
      promised: [],
      excluded: [],
      delivered: [],
      skippedOffsets: new Map(),
      repeated: [],
      rewinds: [],
      crashes: [],
    }
    this.#simulation = simulation
    this.#options = options
    this.#random = random
    this.#names = Array.from({ length: random.pick(MEMBER_COUNTS) }, (_, index) => `${id}-${index}`)
    this.#handlerMsMax = random.pick(HANDLER_MS_MAX)
    this.#config = {
      groupId: id,
      topic,
      fromBeginning: options.fromBeginning,
      autoCommit: options.autoCommit ?? true,
      hasGateway: random.chance(GATEWAY_SHARE),
      retry: random.pick(RETRIES),
      metadataAgeMsMax: random.pick(METADATA_AGES_MS),
      ...random.pick(TIMES),
      ...random.pick(SIZES),
    }
  }

  /** Whether a record that is sent now must reach the group. */
  get isPromisedRecords(): boolean {
    return this.#config.fromBeginning || this.#hasJoined
  }

  /** Whether a record that is acknowledged now must not reach the group. */
  get excludesRecords(): boolean {
    return !this.#config.fromBeginning && !this.#hasBegunToJoin
  }

  /** Whether each member has joined, and fetches. */
  get isReading(): boolean {
    return this.#joinedNames.size === this.#names.length && !this.#isPaused
  }

  hasPassed({ partition, offset }: PlacedRecord): boolean {
    return (this.#passedOffsets.get(partition) ?? -1) > offset
  }

  /** Resolves after `stopAfter`. */
  async run(): Promise<void> {
    const settings = { members: this.#names.length, handlerMsMax: this.#handlerMsMax, ...this.#config }
    this.#simulation.transcript.note(this.history.id, JSON.stringify(settings))
    await Promise.all(this.#names.map((name) => this.#supervise(name)))
  }

  /** Stops one process gracefully, as a deployment does. */
  restartMember(): void {
    const name = this.#random.pick(this.#names)
    this.#consumers.get(name)?.stop()
    this.#joinedNames.delete(name)
  }

  freezeMember(): void {
    this.#processes.get(this.#random.pick(this.#names))?.freeze(this.#random.between(0, FREEZE_MS_MAX))
  }

  /** Each member calls `consumer.pause`, as when its database is down. A deployment may come before the resume. */
  async pauseMembers(): Promise<void> {
    if (this.#isPaused) return
    this.#simulation.transcript.note(this.history.id, 'pauses itself')
    this.#isPaused = true
    await pause(this.#simulation.clientClock(), this.#random.between(0, PAUSE_MS_MAX))
    if (this.#random.chance(0.5)) {
      for (const consumer of this.#consumers.values()) consumer.stop()
      this.#joinedNames.clear()
    }
    this.#isPaused = false
  }

  /**
   * A recent record that the group has committed, if there is one. Each partition is rewound only once, because a second rewind,
   * or a delayed request for the first, could move the group forward.
   */
  pickRewindTarget(): PlacedRecord | null {
    const { promised, rewinds } = this.history
    const targets = promised.filter(
      (record) => this.hasPassed(record) && !rewinds.some(({ partition }) => partition === record.partition),
    )
    if (!this.#config.autoCommit || targets.length === 0) return null
    return this.#random.pick(targets.slice(-REWOUND_RECORDS_MAX))
  }

  /** Stops the members once they have reached these records, or skipped them. */
  async stopAfter(records: readonly PlacedRecord[]): Promise<void> {
    // A slow handler could need longer for the backlog of a long run than the wait lasts.
    this.#handlerMsMax = 0
    const clock = this.#simulation.clientClock()
    const endMs = clock.monotonicMs() + DELIVERY_MS_MAX
    const isReached = ({ partition, offset }: PlacedRecord): boolean =>
      offset < (this.history.skippedOffsets.get(partition) ?? 0) ||
      this.history.delivered.some((one) => one.partition === partition && one.offset >= offset)
    const isDone = (): boolean => records.every(isReached) && rewindsTakeEffect(this.history).length === 0
    while (!isDone() && clock.monotonicMs() < endMs) await pause(clock, POLL_MS)

    this.#isStopped = true
    for (const consumer of this.#consumers.values()) consumer.stop()
  }

  async #supervise(name: string): Promise<void> {
    const process = spawnKafkajs(this.#simulation, name, this.#options.balancer)
    const { world, clientId, bootstrap } = process
    this.#processes.set(name, process)
    const { nodes } = this.#simulation
    while (!this.#isStopped) {
      const consumer = new KafkajsConsumer(world, {
        ...this.#config,
        ...this.#listenersOf(name),
        clientId: this.#config.hasGateway ? clientId : `${clientId}${DIRECT_MARKER}`,
        bootstrap:
          bootstrap ??
          nodes
            .toSorted((a, b) => Number(a.hasHungDisk) - Number(b.hasHungDisk))
            .map(({ host }) => ({ host, port: CLIENT_PORT })),
        countPartitions: () => this.#countPartitions(),
        isPaused: () => this.#isPaused,
        eachMessage: async (message) => {
          this.history.delivered.push(message)
          if (this.#mustBeNew && this.hasPassed(message)) this.history.repeated.push(message)
          if (this.#handlerMsMax > 0) await pause(world.clock, this.#random.between(0, this.#handlerMsMax))
        },
      })
      this.#consumers.set(name, consumer)
      await consumer.run()
      if (!this.#isStopped) await pause(world.clock, this.#random.between(0, SUPERVISOR_MS))
    }
  }

  /**
   * Whether a group without commits may get no record again now. Without a gateway, one of a member's fetchers can go on while
   * another rejoins. With a shared client id, no broker can tell whose fetches it serves.
   */
  get #mustBeNew(): boolean {
    const { autoCommit, hasGateway } = this.#config
    return this.phase === 'planned' && !autoCommit && hasGateway && !sharesClientId(this.#simulation)
  }

  #countPartitions(): number {
    const { topic } = this.#options
    return Math.max(
      ...this.#simulation.nodes.map(({ image }) => topicByName(image, topic)?.partitions.size ?? 0),
    )
  }

  #listenersOf(name: string): Partial<ConsumerOptions> {
    const note = (line: string): void => this.#simulation.transcript.note(name, line)
    let hasPartitions = true
    return {
      onJoining: () => {
        note('joins')
        this.#hasBegunToJoin = true
        this.#joinedNames.delete(name)
        this.#options.onJoining?.()
      },
      onJoined: (memberId, partitions, partitionCount) => {
        note(`has partitions [${partitions}] of ${partitionCount} known, as ${memberId}`)
        this.#joinedNames.add(name)
        hasPartitions = partitions.length > 0
        if (!this.#hasJoined && this.#random.chance(EARLY_STOP_SHARE)) this.#consumers.get(name)?.stop()
        if (!this.#hasJoined && this.#random.chance(EARLY_PAUSE_SHARE)) void this.pauseMembers()
        this.#hasJoined = true
      },
      onCommitted: (offsets: Offsets) => {
        note(`committed ${[...offsets].map((entry) => entry.join('@')).join(' ')}`)
        raise(this.#passedOffsets, offsets)
      },
      onFetched: (offsets) => {
        if (!this.#config.autoCommit) raise(this.#passedOffsets, offsets)
      },
      onReadingOn: () => {
        this.#hasReadOn = !this.#config.autoCommit
      },
      onLookedUp: (offsets) => {
        if (this.#hasReadOn) raise(this.history.skippedOffsets, offsets)
      },
      onFailure: ({ message }) => note(`stopped its fetchers: ${message}`),
      onCrash: ({ message: reason, restartMs }) => {
        note(
          `crashed, and ${restartMs === null ? 'stays stopped' : `restarts in ${restartMs} ms`}: ${reason}`,
        )
        const crash = { member: name, reason, restarts: restartMs !== null }
        // A broker with a hung disk closes the connection of a lookup, and may be the only broker that the member knows.
        const phase = this.#simulation.nodes.some(({ hasHungDisk }) => hasHungDisk)
          ? 'any faults'
          : this.phase
        this.history.crashes.push({ ...crash, hasPartitions, phase })
        // kafkajs cannot restart past a broker with a hung disk. The manual advises a new process that lists another broker first.
        const isAtHungDisk = this.#simulation.nodes.some(
          ({ host, hasHungDisk }) => hasHungDisk && reason.startsWith(`${host} `),
        )
        if (isAtHungDisk) this.#consumers.get(name)?.stop()
      },
    }
  }
}
