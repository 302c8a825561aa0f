/**
 * A broker's registration, heartbeats and controlled shutdown (KIP-631, Kafka's BrokerLifecycleManager).
 *
 * Each process is one incarnation, identified to other nodes by the broker epoch that the controller assigns.
 * The broker registers again if the controller no longer knows that epoch. Only the controller decides
 * whether the broker is fenced.
 */

import type { BrokerReport } from '../../coordination/health/broker-report.ts'
import { SLUICE_BROKER_MARKER } from '../../coordination/metadata/feature-support.ts'
import { runnableFeatures, supportedFeatures } from '../../coordination/metadata/features.ts'
import { hostMarker } from '../../coordination/metadata/hosts.ts'
import { errorCode, errorName } from '../../protocol/errors.ts'
import {
  type BrokerHeartbeatRequest,
  type BrokerHeartbeatResponseInput,
  brokerHeartbeat,
} from '../../protocol/messages/broker-heartbeat.ts'
import {
  type BrokerRegistrationRequest,
  brokerRegistration,
} from '../../protocol/messages/broker-registration.ts'
import { PRIVATE_TAGS } from '../../protocol/private-tags.ts'
import { readTaggedInt64 } from '../../protocol/tagged-int64.ts'
import type { Timer } from '../../runtime/clock.ts'
import { randomUuid } from '../../runtime/random.ts'
import type { World } from '../../runtime/world.ts'
import { securityProtocols } from '../../security/security-protocol.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { type Endpoint, isWildcardHost } from '../config/endpoints.ts'
import type { ControllerLease } from '../controller/broker-side/controller-lease.ts'
import { RetryBackoff } from '../controller/broker-side/retry-backoff.ts'
import {
  brokerHeartbeatCommand,
  brokerRegistrationCommand,
} from '../controller/commands/broker-lifecycle-commands.ts'
import { writeBrokerReport, writeRelaxedFlush } from '../controller/commands/broker-tags.ts'
import type { Controller } from '../controller/controller.ts'
import type { ClusterQuorum } from '../quorum/metadata-quorum.ts'

const REGISTRATION_RETRY_MS = 50
/** The connect timeout when the broker determines its own address by connecting to a voter. */
const ADDRESS_PROBE_TIMEOUT_MS = 1_000
/** The heartbeat interval while the broker waits to be unfenced or to shut down. */
const FAST_HEARTBEAT_MS = 20

export interface LifecycleOptions {
  readonly config: BrokerConfig
  readonly quorum: Pick<ClusterQuorum, 'clusterId' | 'appliedOffset' | 'isActive'>
  readonly controller: Pick<Controller, 'call'>
  readonly lease: Pick<ControllerLease, 'renew'>
  readonly world: Pick<World, 'clock' | 'random' | 'log' | 'network'>
  readonly opened: readonly Endpoint[]
  readonly directoryIds: readonly string[]
  /** The previous incarnation's epoch if it shut down cleanly, otherwise -1. */
  readonly previousBrokerEpoch: bigint
  /** Directories that accept no new replicas. */
  readonly cordonedDirectoryIds: () => readonly string[]
  readonly report: () => BrokerReport
  /** `broker.heartbeat.interval.ms` */
  readonly heartbeatIntervalMs: () => number
}

export class BrokerLifecycle {
  readonly #options: LifecycleOptions
  readonly #incarnationId: string
  readonly #backoff = new RetryBackoff()
  #epoch = -1n
  #fenced = true
  /** The controller has unfenced the broker in its current epoch. */
  #hasJoined = false
  #phase: 'running' | 'shutting-down' | 'stopped' = 'running'
  #timer: Timer | null = null
  #wakeUp: (() => void) | null = null
  #unfenced: (() => void)[] = []
  #ended: Promise<void> = Promise.resolve()

  constructor(options: LifecycleOptions) {
    this.#options = options
    this.#incarnationId = randomUuid(options.world.random)
  }

  /** -1 until the broker is registered. */
  get epoch(): bigint {
    return this.#epoch
  }

  /** The controller keeps the running broker fenced despite its heartbeats. */
  get isKeptFenced(): boolean {
    return this.#fenced && this.#hasJoined && this.#phase === 'running'
  }

  /**
   * Registers, and resolves when the broker is unfenced or has stopped. Rejects if the controller refuses it
   * permanently.
   */
  async join(): Promise<void> {
    await this.#register()
    const unfenced = new Promise<void>((resolve) => this.#unfenced.push(resolve))
    this.#ended = this.#heartbeatLoop()
    await unfenced
  }

  /**
   * Runs a controlled shutdown. Resolves when the controller allows the broker to stop, or after `withinMs`.
   */
  async leave(withinMs: number): Promise<void> {
    if (this.#phase !== 'running') return
    this.#phase = this.#epoch === -1n || this.#fenced ? 'stopped' : 'shutting-down'
    const { clock } = this.#options.world
    const deadline = clock.schedule(withinMs, () => this.end())
    this.#wake()
    await this.#ended
    deadline.cancel()
  }

  /** Stops the heartbeats without a controlled shutdown. */
  end(): void {
    this.#phase = 'stopped'
    this.#wake()
  }

  /** Call when the controller has changed, or the broker has news for it. */
  heartbeatNow(): void {
    this.#wake()
  }

  async #heartbeatLoop(): Promise<void> {
    const { clock } = this.#options.world
    while (this.#phase !== 'stopped') {
      const sentMs = clock.monotonicMs()
      const reply = await this.#sendHeartbeat(sentMs)
      this.#backoff.onResponse(reply.errorCode)
      const isUnregistered = this.#isUnregistered(reply.errorCode)
      // An incarnation that the controller no longer knows has no partitions to hand over.
      const mayShutDown =
        reply.shouldShutDown === true || isUnregistered || reply.errorCode === errorCode.REQUEST_TIMED_OUT
      if (mayShutDown && this.#phase === 'shutting-down') this.#phase = 'stopped'
      else if (isUnregistered) await this.#register()
      else if (this.#needsFastHeartbeats()) await this.#pause(this.#backoff.delayMs(FAST_HEARTBEAT_MS))
      // A response waits for earlier commits. On slow disks, a full interval after it would let the session expire.
      else await this.#pause(Math.max(0, sentMs + this.#options.heartbeatIntervalMs() - clock.monotonicMs()))
    }
    this.#endJoin()
  }

  #needsFastHeartbeats(): boolean {
    return (this.#fenced && !this.#hasJoined) || this.#phase === 'shutting-down'
  }

  #isUnregistered(code: number): boolean {
    return code === errorCode.STALE_BROKER_EPOCH || code === errorCode.BROKER_ID_NOT_REGISTERED
  }

  async #sendHeartbeat(sentMs: number): Promise<BrokerHeartbeatResponseInput> {
    const { config, quorum, lease, cordonedDirectoryIds, report } = this.#options
    const wasController = quorum.isActive
    const reply = await this.#call({
      brokerId: config.nodeId,
      brokerEpoch: this.#epoch,
      currentMetadataOffset: BigInt(quorum.appliedOffset - 1),
      wantFence: false,
      wantShutDown: this.#phase === 'shutting-down',
      offlineLogDirs: [],
      cordonedLogDirs: cordonedDirectoryIds(),
      _unknownTaggedFields: writeBrokerReport(report()),
    })
    if (reply.errorCode !== 0) return reply
    this.#setFenced(reply.isFenced ?? true)
    // A response from this node's own controller does not prove contact with the quorum.
    if (!this.#fenced && !wasController && !quorum.isActive)
      lease.renew(
        sentMs,
        Number(
          readTaggedInt64(PRIVATE_TAGS.brokerHeartbeatResponse.leaseOffset, reply._unknownTaggedFields) ?? 0n,
        ),
      )
    return reply
  }

  /** Also times out on this node's own controller, which would otherwise fence this broker while a commit is slow. */
  async #call(request: BrokerHeartbeatRequest): Promise<BrokerHeartbeatResponseInput> {
    const { controller, world } = this.#options
    const { timeoutMs, errorResponse } = brokerHeartbeatCommand
    const timeout = Promise.withResolvers<BrokerHeartbeatResponseInput>()
    const response = controller.call(brokerHeartbeatCommand, brokerHeartbeat.versions.max, request)
    if (request.wantShutDown) return response
    const timer = world.clock.schedule(timeoutMs(request), () =>
      timeout.resolve(errorResponse(request, errorCode.REQUEST_TIMED_OUT, '')),
    )
    return Promise.race([response, timeout.promise]).finally(() => timer.cancel())
  }

  #setFenced(isFenced: boolean): void {
    if (isFenced !== this.#fenced && this.#phase === 'running')
      this.#options.world.log.info(isFenced ? 'This broker is fenced' : 'This broker is unfenced', {
        epoch: this.#epoch,
      })
    this.#fenced = isFenced
    this.#hasJoined ||= !isFenced
    if (!isFenced) this.#endJoin()
  }

  #endJoin(): void {
    for (const resolve of this.#unfenced) resolve()
    this.#unfenced = []
  }

  async #register(): Promise<void> {
    const { controller, world } = this.#options
    for (let hasWarned = false; ;) {
      const registration = await this.#registration()
      if (this.#phase !== 'running') return
      const reply = await controller.call(
        brokerRegistrationCommand,
        brokerRegistration.versions.max,
        registration,
      )
      this.#backoff.onResponse(reply.errorCode)
      if (reply.errorCode === 0) {
        this.#epoch = reply.brokerEpoch ?? -1n
        this.#hasJoined = false
        return
      }
      if (isFatal(reply.errorCode))
        throw new Error(`The controller rejected this broker's registration: ${errorName(reply.errorCode)}`)
      if (!hasWarned)
        world.log.warn('Cannot register with the controller yet; retrying', {
          reason: errorName(reply.errorCode),
        })
      hasWarned = true
      await this.#pause(this.#backoff.delayMs(REGISTRATION_RETRY_MS))
    }
  }

  async #registration(): Promise<BrokerRegistrationRequest> {
    const { config, quorum, opened, directoryIds, previousBrokerEpoch } = this.#options
    const advertised = opened.map(({ name, host, port }) => ({
      name,
      ...(config.advertised.get(name) ?? { host, port }),
    }))
    const ownHost = advertised.some(({ host }) => isWildcardHost(host)) ? await this.#ownHost() : ''
    return {
      brokerId: config.nodeId,
      clusterId: quorum.clusterId,
      incarnationId: this.#incarnationId,
      listeners: advertised.map(({ name, host, port }) => ({
        name,
        host: isWildcardHost(host) ? ownHost : host,
        port,
        securityProtocol: securityProtocols.indexOf(config.securityProtocols.get(name) ?? 'PLAINTEXT'),
      })),
      features: [
        ...(config.tiersLogs ? runnableFeatures : supportedFeatures),
        SLUICE_BROKER_MARKER,
        ...(config.hostId === null ? [] : [hostMarker(config.hostId)]),
      ].map(({ name, min, max }) => ({
        name,
        minSupportedVersion: min,
        maxSupportedVersion: max,
      })),
      rack: config.rack,
      isMigratingZkBroker: false,
      logDirs: directoryIds,
      previousBrokerEpoch,
      _unknownTaggedFields: writeRelaxedFlush(config.statics),
    }
  }

  /**
   * The host to register for a wildcard listener, which other nodes could not connect to. A voter uses its
   * host in the voter list. Another broker uses the local address of a connection to a voter.
   */
  async #ownHost(): Promise<string> {
    const { config, world } = this.#options
    const { voters } = config.quorum
    const own = voters.find(({ id }) => id === config.nodeId)
    if (own !== undefined) return own.host
    // The voter of a standalone host has a wildcard, which tells clients to keep the address that they connected to.
    const local = config.hostId === null ? undefined : voters.find(({ host }) => isWildcardHost(host))
    if (local !== undefined) return local.host
    const probes = voters.map(async ({ host, port }) => {
      const connection = await world.network.connect(host, port, ADDRESS_PROBE_TIMEOUT_MS)
      connection.destroy()
      return connection.localAddress
    })
    return Promise.any(probes).catch(() => 'localhost')
  }

  #pause(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      this.#wakeUp = resolve
      this.#timer = this.#options.world.clock.schedule(delayMs, () => this.#wake())
    })
  }

  #wake(): void {
    this.#timer?.cancel()
    const wakeUp = this.#wakeUp
    this.#wakeUp = null
    wakeUp?.()
  }
}

/** Errors that a retry cannot fix: a different cluster, an invalid registration or an unsupported version. */
function isFatal(code: number): boolean {
  return (
    code === errorCode.INCONSISTENT_CLUSTER_ID ||
    code === errorCode.INVALID_REGISTRATION ||
    code === errorCode.UNSUPPORTED_VERSION
  )
}
