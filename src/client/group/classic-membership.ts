/**
 * Keeps a member in a classic group of any protocol type.
 *
 * One loop rebalances. Another sends heartbeats, so that the session survives slow callbacks.
 */
import { bestEffort, reportedElsewhere } from '../../common/errors.ts'
import type { ClientError } from '../client-error.ts'
import type { Cluster } from '../cluster.ts'
import type { GroupMetadata } from '../types.ts'
import {
  ClassicMember,
  type Generation,
  isFenced,
  isRebalancing,
  type JoinProtocol,
  type MemberOptions,
} from './classic-member.ts'
import { Condition, isRetriableError } from './condition.ts'

export interface GroupProtocol extends JoinProtocol {
  /** Awaited before joining. An eager protocol gives up its resources here. */
  onJoinPrepare(): Promise<void>
  onJoinComplete(generation: Generation): Promise<void>
  /** Other members may already have this member's resources. Awaited before rejoining. */
  onFenced(): Promise<void>
  /** Reports each exchange with the coordinator: null, or the error that will be retried. */
  onContact?(error: ClientError | null): void
  /** The coordinator has accepted a heartbeat. */
  onHeartbeat?(): void
}

export interface ClassicMembershipOptions extends MemberOptions {
  readonly heartbeatIntervalMs: number
}

export class ClassicMembership {
  readonly #cluster: Cluster
  readonly #options: ClassicMembershipOptions
  readonly #protocol: GroupProtocol
  readonly #member: ClassicMember
  readonly #changed: Condition
  #mustJoin = true
  /** Null unless a JoinGroup or SyncGroup is in flight. */
  #joiningSinceMs: number | null = null
  #heartbeatDueMs = 0
  /** Resolves when the protocol has handled the last fencing. */
  #fencing: Promise<void> = Promise.resolve()

  constructor(cluster: Cluster, options: ClassicMembershipOptions, protocol: GroupProtocol) {
    this.#cluster = cluster
    this.#options = options
    this.#protocol = protocol
    this.#member = new ClassicMember(cluster, options)
    this.#changed = new Condition(cluster.world.clock)
  }

  get metadata(): GroupMetadata {
    return this.#member.metadata
  }

  /** The earliest monotonic time at which the coordinator may expire the session. */
  get sessionEndMs(): number {
    return this.#member.sessionEndMs
  }

  /** Resolves after `stop`. Rejects with an error that retrying cannot fix, or that a callback threw. */
  async run(): Promise<void> {
    try {
      await Promise.all([this.#rebalanceLoop(), this.#heartbeatLoop()])
    } catch (error) {
      if (!this.#changed.isClosed) throw error
    } finally {
      this.stop()
    }
  }

  requestRejoin(): void {
    this.#mustJoin = true
    this.#changed.notify()
  }

  requestHeartbeat(): void {
    this.#heartbeatDueMs = 0
    this.#changed.notify()
  }

  /** Stops rebalancing and heartbeats. `leave` must follow. */
  stop(): void {
    this.#changed.close()
  }

  /** Leaves the group if the coordinator responds in time. Otherwise the session expires. */
  async leave(timeoutMs: number): Promise<void> {
    this.stop()
    const { link } = this.#member
    // LeaveGroup would wait behind a parked JoinGroup.
    if (this.#joiningSinceMs !== null) link.reconnect()
    // Otherwise the session timeout removes the member.
    await bestEffort(new Condition(this.#cluster.world.clock).race(this.#member.leave(), timeoutMs))
    link.close()
  }

  async #rebalanceLoop(): Promise<void> {
    let failures = 0
    while (!this.#changed.isClosed) {
      if (!this.#mustJoin) {
        await this.#changed.wait()
        continue
      }
      await this.#protocol.onJoinPrepare()
      await this.#fencing
      if (this.#changed.isClosed) return
      const generation = await this.#join()
      if (this.#changed.isClosed) return
      failures = generation === null ? failures + 1 : 0
      if (generation === null) await this.#changed.sleep(this.#cluster.retryDelayMs(failures))
      else await this.#protocol.onJoinComplete(generation)
    }
  }

  /** Returns null if the member must try again. */
  async #join(): Promise<Generation | null> {
    this.#mustJoin = false
    this.#joiningSinceMs = this.#nowMs()
    try {
      const generation = await this.#changed.race(this.#member.join(this.#protocol))
      this.#protocol.onContact?.(null)
      return generation
    } catch (error) {
      this.#mustJoin = true
      this.#handleError(error)
      return null
    } finally {
      if (!this.#changed.isClosed) this.#joiningSinceMs = null
      const { sessionTimeoutMs, heartbeatIntervalMs } = this.#options
      this.#heartbeatDueMs = this.sessionEndMs - sessionTimeoutMs + heartbeatIntervalMs
      this.#changed.notify()
    }
  }

  async #heartbeatLoop(): Promise<void> {
    const { heartbeatIntervalMs, sessionTimeoutMs } = this.#options
    let failures = 0
    while (!this.#changed.isClosed) {
      const nowMs = this.#nowMs()
      if (nowMs < this.#heartbeatDueMs) {
        await this.#changed.wait(this.#heartbeatDueMs - nowMs)
        continue
      }
      this.#heartbeatDueMs = nowMs + heartbeatIntervalMs
      try {
        if (this.#joiningSinceMs !== null) {
          if (nowMs - this.#joiningSinceMs > sessionTimeoutMs)
            await this.#changed.race(this.#member.link.checkCoordinator())
        } else if (this.metadata.generation >= 0) {
          await this.#changed.race(this.#member.heartbeat())
          this.#protocol.onContact?.(null)
          this.#protocol.onHeartbeat?.()
        }
        failures = 0
      } catch (error) {
        // The JoinGroup in flight already answers a rebalance.
        if (!isRebalancing(error) || this.#joiningSinceMs === null) this.#handleError(error)
        if (isRetriableError(error))
          this.#heartbeatDueMs =
            this.#nowMs() + Math.min(heartbeatIntervalMs, this.#cluster.retryDelayMs(++failures))
      }
    }
  }

  /** Rethrows a fatal error. */
  #handleError(error: unknown): void {
    if (isFenced(error)) {
      this.#fencing = Promise.all([this.#fencing, this.#protocol.onFenced()]).then(() => {})
      // The rebalance loop reports a rejection when it gets there.
      void reportedElsewhere(this.#fencing)
      if (this.#joiningSinceMs === null) this.requestRejoin()
    } else if (isRebalancing(error)) {
      this.#protocol.onContact?.(null)
      this.requestRejoin()
    } else if (isRetriableError(error)) this.#protocol.onContact?.(error)
    else throw error
  }

  #nowMs(): number {
    return this.#cluster.world.clock.monotonicMs()
  }
}
