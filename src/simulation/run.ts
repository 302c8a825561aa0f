/**
 * Runs one seed: starts a cluster and its workloads, injects faults, heals the cluster and checks the
 * history.
 *
 * In the fault phase the nemesis injects faults while observers watch the disks and the network. Some seeds then
 * heal only a majority, which must serve. After the whole cluster has healed,
 * each liveness condition must hold within its limit: leaders, full ISRs, completed requests and
 * caught-up consumers. In between, some seeds get one lasting fault, during which writes must resume. The run
 * then reads the logs, shuts the nodes down and checks every invariant. If a liveness condition fails, most
 * invariants cannot be checked. The same seed and code give the same result.
 */

import { Admin, type Cluster, ONCE, quorumOf } from '../client/internal.ts'
import { stackOf } from '../common/errors.ts'
import type { TopicPartition } from '../common/partitions.ts'
import { configsOf } from './broker-configs.ts'
import { sizeOf } from './cluster-size.ts'
import * as final from './final-state.ts'
import { History } from './history.ts'
import { isPartExempt, isPartitionExempt, withoutForeignBatches } from './invariants/foreign-batches.ts'
import { invariants, invariantsWithoutFinalState } from './invariants/index.ts'
import { WRITABLE_MS_MAX } from './invariants/replication/writable-during-fault.ts'
import { FaultAtlas } from './nemesis/fault-atlas.ts'
import { LOST_MAJORITY, loseMajority } from './nemesis/lost-majority.ts'
import { type FaultKind, Nemesis } from './nemesis/nemesis.ts'
import { observeBrokerView } from './observers/broker-view.ts'
import { committedStates } from './observers/committed-state.ts'
import { DiskObserver } from './observers/disk-observer.ts'
import { IsrObserver } from './observers/isr-observer.ts'
import { QuorumDisks } from './observers/quorum-disks.ts'
import { QuorumObserver } from './observers/quorum-observer.ts'
import { Simulation } from './simulation.ts'
import { SimulatedTiering, tieringConfigs, tieringHooks } from './tiered-storage.ts'
import { CommittingGroup } from './workload/committing-group.ts'
import { recordKafkajsTransactions } from './workload/kafkajs/transactional-workload.ts'
import { ProgressProbe } from './workload/progress-probe.ts'
import {
  canBeTiered,
  hasTransactions,
  KAFKAJS_LEDGER,
  OFFSETS,
  partitionsOf,
  type SimulatedTopic,
  TOPIC,
  topicsOf,
} from './workload/topics.ts'
import * as transactions from './workload/transactions/final-state.ts'
import type { Workload } from './workload/workload.ts'
import { GROUP, NODE_CHANGES, workloadsOf } from './workload/workloads.ts'
import { probeWrites } from './workload/write-probe.ts'

export interface RunOptions {
  readonly seed: number
  readonly nodes: number
  /** The virtual duration of the fault phase. */
  readonly faultPhaseMs: number
  readonly faults?: readonly FaultKind[]
  readonly keepsLines?: boolean
  /** Tiers every topic that can be, on an object store that has faults too. */
  readonly tiers?: boolean
  /** Ends the run after the fault phase, without healing or checks. */
  readonly skipsChecks?: boolean
  readonly hostTurn: () => Promise<void>
}

export interface RunReport {
  readonly seed: number
  readonly violations: readonly string[]
  /** A hash of all events and log lines. */
  readonly hash: string
  readonly simulatedMs: number
  readonly events: number
  readonly sends: number
  readonly acknowledged: number
  readonly faults: ReadonlyMap<FaultKind, number>
  /** How many workloads of each kind ran. */
  readonly loads: ReadonlyMap<string, number>
  readonly lines: readonly string[]
}

/** Liveness limits after the last fault. */
const LEADERS_MS_MAX = 20_000
const FULL_ISR_MS_MAX = 60_000
const REPAIRED_MS_MAX = 60_000
const RESOLVED_MS_MAX = 120_000
const TRANSACTIONS_MS_MAX = 60_000
const READ_MS_MAX = 20_000
/** A kafkajs consumer may use up its retries, wait as long again to restart, and then wait for its old session to end. */
const GO_ON_MS_MAX = 90_000
const QUERIES_MS_MAX = 60_000
const STOPPED_MS_MAX = 60_000
/** Time for the faults in progress to finish. */
const FAULT_END_MS_MAX = 120_000
/** The share of seeds that end with a lasting fault. */
const LASTING_SHARE = 0.5
/** The cluster size that has a majority without one node. */
const MAJORITY_NODES_MIN = 3
const OBSERVE_INTERVAL_MS = 50
/** Each replica compacts at its own pace, so these are compared by their state and not by their bytes. */
const COMPACTED = ['compacted', 'transactional-compacted', 'internal'] as const

export async function runSeed(options: RunOptions): Promise<RunReport> {
  const { seed, nodes, faults, keepsLines = false, skipsChecks = false, tiers = false, hostTurn } = options
  const history = new History()
  let seedRun: SeedRun | null = null
  const observe = (): void => seedRun?.observe()
  const nowMs = (): number => simulation.queue.nowMs
  const disks = new QuorumDisks(() => simulation.machines)
  const quorum = new QuorumObserver(history, nowMs, observe, disks)
  const proposals = new IsrObserver(history, nowMs, observe)

  const simulation: Simulation = new Simulation({
    seed,
    nodes,
    settings: { ...configsOf(seed, nodes), ...(tiers && tieringConfigs(seed)) },
    keepsLines,
    hooks: {
      sendsRegions: true,
      tapPeers: (peers) => proposals.tap(quorum.tap(peers)),
      brokerOptions: (nodeId) => observeBrokerView(history, nowMs, nodeId),
      ...(tiers &&
        tieringHooks(
          () => tiering as SimulatedTiering,
          (nodeId) => observeBrokerView(history, nowMs, nodeId),
        )),
    },
    hostTurn,
  })

  const tiering = tiers ? new SimulatedTiering(simulation) : null
  const atlas = new FaultAtlas(sizeOf(nodes), () => simulation.nodes)
  const nemesis = new Nemesis(simulation, atlas, faults)
  const topics = topicsOf(simulation.random.stream('topics'))
  const loads = workloadsOf(simulation, history, topics, atlas, tiering)

  const violations: string[] = []
  try {
    seedRun = new SeedRun(simulation, history, topics)
    await seedRun.start(loads, tiers)
    void tiering?.injectFaults(options.faultPhaseMs)
    if (skipsChecks) await seedRun.injectFaults(nemesis, options.faultPhaseMs)
    else violations.push(...(await runAndCheck(seedRun, nemesis, options.faultPhaseMs, history)))
    if (
      nemesis.losesMajority &&
      !skipsChecks &&
      violations.length === 0 &&
      nemesis.corruption.withForeignBatches.length === 0 &&
      simulation.machines.length === 3
    ) {
      nemesis.counts.set(LOST_MAJORITY, 1)
      const plain = partitionsOf(topics.filter(({ policy }) => policy === 'plain'))
      violations.push(
        ...(await loseMajority(simulation, plain, nemesis.corruption)).map(
          (violation) => `${LOST_MAJORITY}: ${violation}`,
        ),
      )
    }
  } catch (error) {
    violations.push(`run aborted: ${stackOf(error)}`)
  }

  return {
    seed,
    violations,
    hash: simulation.hash,
    simulatedMs: simulation.queue.nowMs,
    events: simulation.queue.count,
    sends: history.sends.length + history.keyedSends.length,
    acknowledged: history.sends.filter(({ outcome }) => outcome === 'acknowledged').length,
    faults: nemesis.counts,
    loads: new Map([...Map.groupBy(loads, ({ name }) => name)].map(([name, { length }]) => [name, length])),
    lines: simulation.transcript.lines,
  }
}

/**
 * Runs the fault phase and returns the violations. If the cluster has not recovered, the history is incomplete, so only
 * the invariants that need no final state are checked.
 */
async function runAndCheck(
  seedRun: SeedRun,
  nemesis: Nemesis,
  faultPhaseMs: number,
  history: History,
): Promise<readonly string[]> {
  const hasRecovered =
    (await seedRun.injectAndHeal(nemesis, faultPhaseMs)) && (await seedRun.recordFinalState())
  nemesis.noteRewrittenFiles()
  const unexempt = withoutForeignBatches(history)
  return Object.entries(hasRecovered ? invariants : invariantsWithoutFinalState).flatMap(
    ([name, invariant]) =>
      invariant(name in invariantsWithoutFinalState ? history : unexempt).map(
        (violation) => `${name}: ${violation}`,
      ),
  )
}

/** Drives the phases of one run and records its history. */
class SeedRun {
  readonly #simulation: Simulation
  readonly #history: History
  readonly #topics: readonly SimulatedTopic[]
  readonly #admin: Cluster
  readonly #observer: DiskObserver
  #loads: readonly Workload[] = []
  #changesNodes = false
  #stopsWorkloads = false
  #stopsConsumers = false
  #stopsObserving = false
  #running: Promise<unknown> = Promise.resolve()
  #consuming: Promise<unknown> = Promise.resolve()
  #watching: Promise<void> = Promise.resolve()
  #probing: Promise<unknown> = Promise.resolve()

  constructor(simulation: Simulation, history: History, topics: readonly SimulatedTopic[]) {
    this.#simulation = simulation
    this.#history = history
    this.#topics = topics
    this.#admin = simulation.client('admin', { retryMs: FULL_ISR_MS_MAX, requestTimeoutMs: 3_000 })
    this.#observer = new DiskObserver(simulation.machines, history, this.#observedPartitions())
  }

  #observedPartitions(): (TopicPartition & { readonly isCompacted: boolean })[] {
    return [
      ...this.#partitions('plain', 'reassigned', 'delayed', 'short-retention', 'transactional').map(
        (place) => ({ ...place, isCompacted: false }),
      ),
      ...this.#partitions(...COMPACTED).map((place) => ({ ...place, isCompacted: true })),
    ]
  }

  /** The partitions that are not exempt from the checks, of the topics with these policies or of all. */
  #partitions(...policies: readonly SimulatedTopic['policy'][]): readonly TopicPartition[] {
    const topics = this.#topics.filter(({ policy }) => policies.length === 0 || policies.includes(policy))
    return partitionsOf(topics).filter((partition) => !isPartitionExempt(this.#history, partition))
  }

  get #checksTransactions(): boolean {
    return hasTransactions(this.#topics) && !isPartExempt(this.#history, 'transactional')
  }

  /** Starts the cluster, the workloads and the disk observer. */
  async start(loads: readonly Workload[], tiers: boolean): Promise<void> {
    await this.#simulation.start()
    for (const topic of this.#topics)
      if (topic.policy !== 'internal') await this.#create(topic, tiers && canBeTiered(topic))
    this.#loads = loads
    this.#changesNodes = loads.some(({ name }) => name === NODE_CHANGES)
    this.#watching = this.#watch()
    const created = this.#topics.flatMap(({ name, policy }) => (policy === 'internal' ? [] : name))
    for (const load of loads)
      if (load.prepare !== undefined) await this.#simulation.settled(load.prepare(created))

    const run = (isReader: boolean, isOver: () => boolean): Promise<unknown> =>
      Promise.all(loads.filter((load) => load.isConsumer === isReader).map((load) => load.run(isOver)))
    this.#consuming = run(true, () => this.#stopsConsumers)
    this.#running = run(false, () => this.#stopsWorkloads)
  }

  /** Injects faults for `ms` and leaves the cluster unhealed. */
  async injectFaults(nemesis: Nemesis, ms: number): Promise<void> {
    void nemesis.run(ms)
    await this.#simulation.pass(ms)
  }

  /** Injects faults, then heals the cluster. Returns false if it does not recover in time. */
  async injectAndHeal(nemesis: Nemesis, faultPhaseMs: number): Promise<boolean> {
    const simulation = this.#simulation
    await simulation.settled(nemesis.run(faultPhaseMs), 2 * faultPhaseMs + FAULT_END_MS_MAX)
    this.#history.losses = nemesis.losses
    this.#history.corruption = nemesis.corruption
    if (!(await this.#serveWithMajority(nemesis))) return false

    await simulation.settled(nemesis.heal())
    this.#history.healedMs = simulation.queue.nowMs

    const admin = this.#admin
    const names = [...this.#topics.map(({ name }) => name), OFFSETS.name]
    const fullIsr = () => final.awaitFullIsr(simulation, admin, names)
    if (
      !(await this.#awaitMilestone(
        'every partition has a leader',
        final.awaitLeaders(admin, names),
        LEADERS_MS_MAX,
      ))
    )
      return false
    if (!(await this.#awaitMilestone('every ISR is full', fullIsr(), FULL_ISR_MS_MAX))) return false

    this.#stopsWorkloads = true
    if (!(await this.#awaitMilestone('every request has completed', this.#running, RESOLVED_MS_MAX)))
      return false
    if (
      !(await this.#awaitMilestone('every ISR is full after the workloads end', fullIsr(), FULL_ISR_MS_MAX))
    )
      return false
    if (
      !(await this.#awaitMilestone(
        'every altered batch is repaired',
        nemesis.awaitRepaired(),
        REPAIRED_MS_MAX,
      ))
    )
      return false
    if (this.#checksTransactions && !(await this.#endTransactions())) return false

    if (await this.#writeDuringLastingFault(nemesis)) {
      const what = 'every ISR is full after the lasting fault'
      if (!(await this.#awaitMilestone(what, this.#probing.then(fullIsr), RESOLVED_MS_MAX))) return false
    }

    const read = final.awaitConsumers(
      admin,
      this.#history,
      this.#partitions('plain', 'reassigned', 'delayed', 'short-retention'),
    )
    if (!(await this.#awaitMilestone('consumers have caught up', read, READ_MS_MAX))) return false
    const { expectedRecords } = withoutForeignBatches(this.#history)
    const delivered = final.awaitGroupDelivery(admin, { ...this.#history, expectedRecords })
    if (!(await this.#awaitMilestone('the consumer group has received every record', delivered, READ_MS_MAX)))
      return false

    this.#stopsConsumers = true
    return await this.#awaitMilestone('every consumer has stopped', this.#consuming, RESOLVED_MS_MAX)
  }

  /** Heals only a majority, if the seed has that phase. Returns false if something makes no progress in time. */
  async #serveWithMajority(nemesis: Nemesis): Promise<boolean> {
    const simulation = this.#simulation
    // An operator who replaces nodes stops one of them too.
    if (this.#changesNodes || simulation.nodes.length < MAJORITY_NODES_MIN) return true
    const absence = await simulation.settled(nemesis.healMajority())
    if (absence === null) return true

    const { id, host } = absence.node
    const probe = new ProgressProbe(simulation, this.#history, id)
    let isServed = false
    const served = probe.run(hasTransactions(this.#topics)).then(() => {
      isServed = true
    })
    const outcome = Promise.race([
      served.then(() => `the majority serves without ${host}`),
      absence.needed.then(() => `${host} returns early, for a replica that lacks records`),
    ]).then((line) => simulation.transcript.note('nemesis', line))
    const hasEnded = await this.#awaitMilestone(
      () => `the majority serves ${[...probe.pending].join(', ') || 'everything'} without ${host}`,
      outcome,
      WRITABLE_MS_MAX,
    )
    probe.stop()
    return isServed ? await this.#awaitProgress(`without ${host}`, absence.needed) : hasEnded
  }

  /** Waits for the workloads whose clients need longer than the probes. Returns false on timeout. */
  async #awaitProgress(circumstance: string, excused = new Promise<void>(() => {})): Promise<boolean> {
    for (const load of this.#loads) {
      if (load.awaitProgress === undefined) continue
      const progress = Promise.race([load.awaitProgress(), excused])
      if (!(await this.#awaitMilestone(`${load.name} go on ${circumstance}`, progress, GO_ON_MS_MAX)))
        return false
    }
    return true
  }

  /** Injects one lasting fault, and ends it when the partitions were writable or should have been. Returns whether it did. */
  async #writeDuringLastingFault(nemesis: Nemesis): Promise<boolean> {
    const simulation = this.#simulation
    if (!simulation.random.stream('lasting fault').chance(LASTING_SHARE)) return false
    const { currentVoters, observers } = (await simulation.settled(quorumOf(this.#admin))).quorum
    if (Math.min(currentVoters.length, simulation.nodes.length) < MAJORITY_NODES_MIN) return false
    // A voter with a new disk observes until the leader adds it again. A fault would be the quorum's second.
    const observerIds = new Set(observers.map(({ replicaId }) => replicaId))
    if (currentVoters.some(({ replicaId }) => observerIds.has(replicaId))) return false

    const fault = await simulation.settled(nemesis.beginLasting())
    if (fault === null) return false

    this.#probing = probeWrites(simulation, this.#history, fault.name, this.#partitions('plain'))
    await simulation.settled(Promise.race([this.#probing, this.#admin.pause(WRITABLE_MS_MAX + 1)]))
    await this.#awaitProgress(`during ${fault.name}`)
    fault.end()
    return true
  }

  /** Lets the abandoned transactions time out, then drains the pipeline. Returns false on timeout. */
  async #endTransactions(): Promise<boolean> {
    const { transactional } = this.#history
    const work = async (): Promise<void> => {
      await transactions.awaitTimeouts(this.#admin, transactional)
      await transactions.fenceProducers(this.#admin, transactional)
      if (transactional.stillOpen.length > 0) return
      await transactions.drainPipeline(this.#admin, transactional)
      await transactions.awaitTimeouts(this.#admin, transactional)
    }
    return await this.#awaitMilestone('the pipeline has processed every input', work(), TRANSACTIONS_MS_MAX)
  }

  /** Records the current state of the disks, unless observation has ended. */
  observe(): void {
    if (!this.#stopsObserving) this.#observer.observe(this.#simulation.queue.nowMs)
  }

  async #create({ name, partitions, policy, configs }: SimulatedTopic, isTiered: boolean): Promise<void> {
    const { replicationFactor, insyncMin } = sizeOf(this.#simulation.nodes.length)
    this.#history.topics.set(name, {
      disksMin: policy === 'plain' ? insyncMin : 0,
      hasShortRetention: policy === 'short-retention',
      ...('retention.ms' in configs && { retentionMs: Number(configs['retention.ms']) }),
      ...(policy === 'delayed' && { delayMs: Number(configs['delivery.delay.ms']) }),
      isTiered,
    })
    const selected = { ...configs, 'min.insync.replicas': String(insyncMin) }
    const topic = { name, partitions, replicationFactor, configs: selected }
    await this.#simulation.settled(new Admin(this.#admin).createTopics([topic], ONCE))
  }

  async #watch(): Promise<void> {
    const clock = this.#simulation.clientClock()
    while (!this.#stopsObserving) {
      this.observe()
      await new Promise<void>((resolve) => clock.schedule(OBSERVE_INTERVAL_MS, resolve))
    }
  }

  /** Runs until `work` completes and records how long it took. Returns false on timeout. */
  async #awaitMilestone(
    what: string | (() => string),
    work: Promise<unknown>,
    limitMs: number,
  ): Promise<boolean> {
    const startMs = this.#simulation.queue.nowMs
    let isReached = false
    const reached = work.then(() => {
      isReached = true
    })
    try {
      await this.#simulation.settled(reached, limitMs)
    } catch (error) {
      // A timeout is recorded as a milestone. Any other error is rethrown.
      if (this.#simulation.queue.nowMs < startMs + limitMs) throw error
    }
    const tookMs = isReached ? this.#simulation.queue.nowMs - startMs : Number.POSITIVE_INFINITY
    const condition = typeof what === 'string' ? what : what()
    this.#history.milestones.push({ what: condition, tookMs, limitMs })
    this.#simulation.transcript.note(
      'run',
      `${condition}: ${isReached ? `after ${Math.round(tookMs)} ms` : 'timed out'}`,
    )
    return isReached
  }

  /** Sends the final queries and records the final state of the disks. Returns false on timeout. */
  async recordFinalState(): Promise<boolean> {
    const simulation = this.#simulation
    const admin = this.#admin
    const history = this.#history
    const plain = this.#partitions('plain')
    const logs = this.#partitions('plain', 'reassigned', 'delayed', 'short-retention')
    const group = new CommittingGroup(admin, history, simulation.random.stream('look'), GROUP, TOPIC)

    const stopped = final.stopBalancer(admin)
    if (!(await this.#awaitMilestone("the balancer's moves are complete", stopped, FULL_ISR_MS_MAX)))
      return false
    const converged = final.awaitConvergence(simulation, admin, this.#partitions())
    if (!(await this.#awaitMilestone('replicas have converged', converged, FULL_ISR_MS_MAX))) return false
    this.#stopsObserving = true

    const selected = async (): Promise<void> => {
      await this.#watching
      await admin.retrying(() => group.fetchOffset())
      await final.recordLogs(simulation, admin, history, logs)
      await final.recordLogs(simulation, admin, history, this.#partitions('transactional'), false)
      if (this.#topics.includes(KAFKAJS_LEDGER) && !isPartExempt(history, 'kafkajs')) {
        history.kafkajs.logs = await final.readLabels(simulation, admin, this.#partitions('kafkajs'))
        await recordKafkajsTransactions(admin, history.kafkajs)
      }
      if (this.#checksTransactions)
        await transactions.recordTransactions(simulation, admin, history.transactional)
      await final.lookUpTimes(admin, history, simulation.random.stream('times'), plain)
      await final.recordAdvertisedTopics(simulation, admin, history)
    }
    if (!(await this.#awaitMilestone('the final queries have completed', selected(), QUERIES_MS_MAX)))
      return false

    final.recordKeyedLogs(simulation, history, this.#partitions('compacted'))
    history.committedStates = committedStates(simulation.nodes, this.#partitions(...COMPACTED))
    final.recordMetadata(simulation.nodes, this.#observer, history)

    if (!(await this.#awaitMilestone('every node has stopped', final.stopAll(simulation), STOPPED_MS_MAX)))
      return false
    final.recordStoppedReplicas(simulation, history, this.#observedPartitions())
    return true
  }
}
