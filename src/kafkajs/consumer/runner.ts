/**
 * A consumer's membership in its group, from its start until it stops or crashes. Each generation has a `Dispatcher`.
 *
 * Heartbeats run in the background, so a slow handler is not evicted. The runner therefore watches for handlers that hang.
 */
import type { ClientError, GroupMetadata } from '../../client/index.ts'
import {
  ClassicMembership,
  type Cluster,
  CONSUMER_PROTOCOL_TYPE,
  Condition,
  type Generation,
  PartitionReader,
} from '../../client/internal.ts'
import { assert } from '../../common/assert.ts'
import { toError } from '../../common/errors.ts'
import { protocolError, translateError } from '../error-translation.ts'
import { KafkaJSError } from '../errors.ts'
import { snapshot, TOPIC_OFFSETS } from '../snapshot.ts'
import type { Offsets, TopicOffsets } from '../types.ts'
import { parseCommits } from './arguments.ts'
import { AssignerAdapter } from './assigners/assigner-adapter.ts'
import { AssignerProtocol } from './assigners/assigner-protocol.ts'
import type { RunnerControls } from './batch-run.ts'
import { STOP_TIMEOUT_MS } from './committer.ts'
import { Dispatcher, type DispatcherHost } from './dispatcher.ts'
import { Reporter } from './reporter.ts'
import type { RunContext } from './run-context.ts'

export interface RunnerListener extends Pick<RunnerControls, 'setPaused'> {
  onJoined(): void
  /** Called at most once, and must call `stop` before it returns. */
  onCrash(error: Error): void
}

/** Even without retries, a coordinator has this long to move or to load. */
const COORDINATOR_WAIT_MS_MIN = 1_000

export class Runner implements DispatcherHost {
  readonly cluster: Cluster
  readonly reader: PartitionReader
  readonly controls: RunnerControls
  readonly #context: RunContext
  readonly #listener: RunnerListener
  readonly #topics: string[]
  readonly #reporter: Reporter
  readonly #assigner: AssignerAdapter
  readonly #membership: ClassicMembership
  readonly #changed: Condition
  /** Null while the member joins. */
  #generation: { readonly dispatcher: Dispatcher; readonly identity: GroupMetadata } | null = null
  #joinStartMs: number
  #failingSinceMs: number | null = null
  #stopping: Promise<void> | null = null
  #leaving: Promise<void> | null = null
  /** The handler that asked may leave records out and commit the batch's end, which kafkajs ignores. */
  #hasReportedStop = false

  constructor(context: RunContext, listener: RunnerListener) {
    const { connections, group, fetching } = context
    this.#context = context
    this.#listener = listener
    this.#topics = [...context.topics.keys()]
    this.cluster = connections.cluster
    this.#changed = new Condition(connections.world.clock)
    this.#reporter = new Reporter(connections, group.groupId)
    this.#joinStartMs = this.#nowMs()

    this.reader = new PartitionReader(
      this.cluster,
      this.#topics,
      { ...fetching, onReset: (reset) => this.#reporter.onReset(reset) },
      {
        onChanged: () => this.dispatcher?.notify(),
        onMetadata: () => this.#onMetadata(),
        chooseStart: (state, reason) => this.#requireDispatcher().chooseStart(state, reason),
        onLookedUp: (state) => this.#requireDispatcher().onLookedUp(state),
      },
    )
    this.#assigner = new AssignerAdapter(context.assigners, this.#topics, context.view, this.reader.topics)
    const options = { ...group, usesStarts: [...context.topics.values()].includes(false) }
    this.#membership = new ClassicMembership(this.cluster, options, {
      type: CONSUMER_PROTOCOL_TYPE,
      protocols: () => this.#assigner.protocols(),
      assign: (joined) => this.#assigner.assign(joined),
      onJoinPrepare: () => this.#onJoinPrepare(),
      onJoinComplete: (generation) => this.#onJoinComplete(generation),
      onFenced: async () => this.dispatcher?.close(),
      onContact: (error) => this.#onContact(error),
      onHeartbeat: () => this.#onHeartbeat(),
    })
    this.controls = {
      isRunning: () => {
        this.#hasReportedStop = this.#stopping !== null
        return !this.#hasReportedStop
      },
      heartbeat: () => this.#heartbeat(),
      setPaused: listener.setPaused,
      commitIfNecessary: (offsets) => this.#commitIfNecessary(offsets),
      uncommitted: () => ({ topics: this.dispatcher?.committer.uncommitted ?? [] }),
    }
  }

  get dispatcher(): Dispatcher | undefined {
    return this.#generation?.dispatcher
  }

  /** Never rejects: a failure goes to `onCrash`. */
  async run(): Promise<void> {
    const { connections } = this.#context
    connections.onDiagnostic = (event, message) => this.#reporter.onDiagnostic(event, message)
    connections.kafka.offsetsListeners.add(this.#onTransactionOffsets)
    try {
      // The outage that caused a restart may affect the SASL provider too, whose error would end the consumer.
      await connections.connect({ retriesProvider: true })
      await this.#membership.run()
    } catch (error) {
      if (this.#stopping === null) this.crash(toError(translateError(error)))
    }
  }

  /** Waits for the handlers, commits, and leaves the group. */
  stop(): Promise<void> {
    this.#stopping ??= this.#stop()
    return this.#stopping
  }

  /** During a join, it waits for the next generation. */
  async commit(topics: TopicOffsets[]): Promise<void> {
    while (this.#generation === null && !this.#changed.isClosed) await this.#changed.wait()
    if (this.dispatcher !== undefined && !this.#hasReportedStop)
      await this.dispatcher.committer.commit(topics)
    else
      this.#context.connections.logger.warn(
        'The offsets were not committed, because the consumer has stopped',
        { topics },
      )
  }

  sessionEndMs(): number {
    return this.#membership.sessionEndMs
  }

  requestRejoin(): void {
    this.#membership.requestRejoin()
  }

  crash(error: Error): void {
    if (this.#stopping === null) this.#listener.onCrash(error)
    else this.#reporter.logLasting('error', 'stop', `While stopping: ${error.message}`)
  }

  async #stop(): Promise<void> {
    // Heartbeats go on meanwhile, so that the handlers keep their partitions.
    this.dispatcher?.committer.onStopping()
    await this.dispatcher?.close()
    const leaveTimeoutMs = this.dispatcher?.committer.stopTimeoutMs

    this.#generation = null
    this.#changed.close()
    this.#context.connections.kafka.offsetsListeners.delete(this.#onTransactionOffsets)
    await Promise.all([this.reader.close(), this.#leave(leaveTimeoutMs)])
  }

  #leave(timeoutMs = STOP_TIMEOUT_MS): Promise<void> {
    this.#leaving ??= this.#membership.leave(timeoutMs)
    return this.#leaving
  }

  async #onJoinPrepare(): Promise<void> {
    if (this.#generation === null) return
    const { dispatcher, identity } = this.#generation
    await dispatcher.close()
    if (this.#stopping !== null) return

    // The member can still commit, also in a listener.
    this.#reporter.onRebalancing(identity)
    await dispatcher.committer.settled
    this.#generation = null
    this.#joinStartMs = this.#nowMs()
  }

  async #onJoinComplete(generation: Generation): Promise<void> {
    const identity = this.#membership.metadata
    const assignment = AssignerProtocol.MemberAssignment.decode(generation.assignment)?.assignment ?? {}
    this.#reporter.onAssigned(identity, Object.keys(assignment), this.#topics)
    if (this.#stopping !== null) return

    const subscribed = Object.entries(assignment).filter(([topic]) => this.#topics.includes(topic))
    const assigned = subscribed.flatMap(([topic, partitions]) =>
      partitions.map((partition) => ({ topic, partition })),
    )
    const dispatcher = new Dispatcher(this.#context, this, identity, assigned)
    this.#generation = { dispatcher, identity }
    this.#changed.notify()
    await dispatcher.awaitStart()
    if (this.#stopping !== null) return

    this.#reporter.onJoined(
      identity,
      generation,
      Object.fromEntries(subscribed),
      this.#nowMs() - this.#joinStartMs,
    )
    this.#listener.onJoined()
    void dispatcher.run()
  }

  #onMetadata(): void {
    const watcher = this.reader.topics
    if (this.#assigner.isOutdated) this.requestRejoin()
    if (!watcher.hasLoaded) return
    for (const topic of this.#topics) {
      const metadata = watcher.get(topic)
      this.#context.starts.onTopic(topic, metadata?.topicId, metadata?.partitions.length ?? 0)
      if (metadata === undefined)
        this.#reporter.logLasting(
          'warn',
          `topic ${topic}`,
          `Waiting for topic ${topic}, which does not exist`,
        )
    }
  }

  #onContact(error: ClientError | null): void {
    const { retry } = this.#context.connections
    if (error === null) {
      this.#failingSinceMs = null
      // A renewed session resumes the delivery.
      this.dispatcher?.notify()
      return
    }
    this.#failingSinceMs ??= this.#nowMs()
    const failingMs = this.#nowMs() - this.#failingSinceMs
    if (failingMs < COORDINATOR_WAIT_MS_MIN) return
    if (failingMs >= retry.totalMs) this.crash(retry.exhausted(translateError(error)))
    else this.#reporter.logLasting('warn', 'coordinator', `Retrying: ${error.message}`)
  }

  #onHeartbeat(): void {
    if (this.#generation === null) return
    const { dispatcher, identity } = this.#generation
    if (!dispatcher.isRevoked) void dispatcher.reportPositions()
    // Liveness probes watch this event, which kafkajs does not emit while a handler hangs.
    if (this.#checkHandlers()) this.#reporter.onHeartbeat(identity)
    if (dispatcher.states.every(({ isPaused }) => isPaused))
      this.#reporter.onIdle(this.cluster.nodes[0]?.nodeId)
  }

  /** Returns false if one hangs. */
  #checkHandlers(): boolean {
    const { sessionTimeoutMs, maxPollIntervalMs } = this.#context.group
    const [oldest] = [...this.#context.running].sort((a, b) => a.activeMs - b.activeMs)
    if (oldest === undefined) return true
    const silentMs = Math.round(this.#nowMs() - oldest.activeMs)
    if (silentMs < Math.min(sessionTimeoutMs, maxPollIntervalMs)) return true

    const { name, finishedOffset } = oldest.partition.state
    const problem = `The handler of ${name} at offset ${finishedOffset} has neither returned nor called heartbeat for ${silentMs} ms`
    this.#reporter.logLasting('warn', 'handler', problem)
    if (silentMs >= maxPollIntervalMs && !this.#assigner.isOnlyMember) {
      this.crash(new KafkaJSError(`${problem}. Leaving the group until it returns; see maxPollInterval`))
      void this.#leave()
    }
    return false
  }

  async #heartbeat(): Promise<void> {
    const { dispatcher } = this
    if (!dispatcher?.isRevoked || this.#stopping !== null) return
    await dispatcher.autoCommit()
    throw protocolError('REBALANCE_IN_PROGRESS', 'it waits for this handler to return')
  }

  async #commitIfNecessary(offsets: Offsets | undefined): Promise<void> {
    const committer = this.dispatcher?.committer
    if (offsets?.topics !== undefined) await this.commit(snapshot(offsets.topics, [TOPIC_OFFSETS]))
    else if (offsets || committer?.isDue()) await committer?.commitResolved()
  }

  readonly #onTransactionOffsets = (groupId: string, topics: readonly TopicOffsets[]): void => {
    if (groupId === this.#context.group.groupId)
      this.dispatcher?.committer.markCommitted(parseCommits(topics))
  }

  #requireDispatcher(): Dispatcher {
    assert(this.dispatcher !== undefined, 'partitions are assigned only during a generation')
    return this.dispatcher
  }

  #nowMs(): number {
    return this.cluster.world.clock.monotonicMs()
  }
}
