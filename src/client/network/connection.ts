/**
 * One connection to a broker. Sends requests and matches responses to them by correlation id.
 *
 * API versions are negotiated once, after connecting (KIP-35). Every request has a timeout. A timeout closes
 * the connection, because later responses would be queued behind the missing one.
 */

import { totalBytes } from '../../common/collections/total-bytes.ts'
import { compile } from '../../protocol/codec/compile.ts'
import type { Tagged } from '../../protocol/extensions/forwarding-tags.ts'
import { readIncarnations, readNamedNode, writeNamedNode } from '../../protocol/extensions/handshake-tags.ts'
import { decodeResponse, encodeRequest } from '../../protocol/header.ts'
import { int32Counter } from '../../protocol/int32-counter.ts'
import { apiVersions } from '../../protocol/messages/api-versions.ts'
import type { Fields, StructInput, StructValue } from '../../protocol/schema/field.ts'
import type { Api, VersionRange } from '../../protocol/schema/message.ts'
import { SOFTWARE_VERSION } from '../../protocol/software-version.ts'
import type { Clock, Timer } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import type { Network, Connection as Socket } from '../../runtime/network.ts'
import type { Random } from '../../runtime/random.ts'
import type { CustomSaslOptions, SaslOptions } from '../../security/sasl/sasl-options.ts'
import { ClientError } from '../client-error.ts'
import { type DialOptions, dial, withAdvertiser } from './dial.ts'
import { propertyRemedies, type Remedies } from './remedies.ts'
import { Session } from './session.ts'
import { Throttle } from './throttle.ts'

export interface ConnectionOptions extends DialOptions {
  readonly clientId: string
  readonly requestTimeoutMs: number
  /** The node to reach behind a shared address. Default: any. */
  readonly nodeId?: number | undefined
  readonly sasl?: { readonly options: SaslOptions | CustomSaslOptions; readonly random: Random } | undefined
  readonly reauthenticationMarginMs?: number | undefined
  readonly publish?: ((event: string, message: () => object) => void) | undefined
}

interface PendingRequest {
  readonly onResponse: (frame: Buffer) => void
  readonly onError: (error: ClientError) => void
  readonly timer: Timer
}

/** The first flexible version of ApiVersions. Older brokers respond at version 0. */
const HANDSHAKE_VERSION = 3
/** How long the broker has to close its side after `close`. */
const CLOSE_TIMEOUT_MS = 1_000
/** The first two bytes of a TLS alert, which a TLS listener sends in response to a plaintext request. */
const TLS_ALERT = 0x1503

export const SOFTWARE = { clientSoftwareName: 'sluice', clientSoftwareVersion: SOFTWARE_VERSION }

export class BrokerConnection {
  readonly host: string
  readonly port: number
  readonly #socket: Socket
  readonly #clock: Clock
  readonly #options: ConnectionOptions
  readonly #remedies: Remedies
  readonly #throttle: Throttle
  readonly #pending = new Map<number, PendingRequest>()
  readonly #brokerVersions = new Map<number, VersionRange>()
  readonly #featureLevels = new Map<string, number>()
  #nextCorrelationId = 1
  #buffer: Buffer<ArrayBufferLike> = Buffer.allocUnsafe(limits.receiveSlabBytes)
  /**
   * `#start` is the first byte that is not part of a complete response. `#filled` is the first unused byte.
   */
  #start = 0
  #filled = 0
  #lost: ClientError | null = null
  #closeTimer: Timer | null = null
  #session: Session | null = null
  #responseCount = 0
  #isEstablished = false
  #handshakeTags: Tagged['_unknownTaggedFields']
  readonly #onLost: () => void

  private constructor(
    socket: Socket,
    host: string,
    port: number,
    clock: Clock,
    options: ConnectionOptions,
    onLost: () => void,
  ) {
    this.host = host
    this.port = port
    this.#socket = socket
    this.#clock = clock
    this.#options = options
    this.#remedies = options.remedies ?? propertyRemedies
    this.#throttle = new Throttle(clock, (queueSize) =>
      options.publish?.('connection:queue', () => ({ ...this.#identity, queueSize })),
    )
    this.#onLost = onLost
    socket.start({
      nextBuffer: () => this.#buffer.subarray(this.#filled),
      received: (bytesRead) => this.#onReceived(bytesRead),
      drained() {},
      closed: (cause) => {
        this.#closeTimer?.cancel()
        this.#fail(
          new ClientError(
            'CONNECTION_LOST',
            `${host}:${port} closed the connection${this.#closeHint()}`,
            true,
            { ...(cause !== null && { cause }), origin: { host, port } },
          ),
        )
      },
    })
  }

  /** Connects, negotiates API versions and logs in. Rejects with a `ClientError` that names the address. */
  static async open(
    network: Network,
    clock: Clock,
    host: string,
    port: number,
    options: ConnectionOptions,
    onLost: () => void = () => {},
    onConnected: (connection: BrokerConnection) => void = () => {},
  ): Promise<BrokerConnection> {
    const { clientId, publish } = options
    const startMs = clock.monotonicMs()
    let connection: BrokerConnection | undefined
    let isBroker = false
    try {
      const socket = await dial(network, host, port, options)
      connection = new BrokerConnection(socket, host, port, clock, options, onLost)
      onConnected(connection)
      await connection.#negotiateVersions()
      isBroker = true
      if (options.sasl !== undefined) await connection.#logIn(options.sasl.options, options.sasl.random)
    } catch (cause) {
      const error = isBroker ? cause : withAdvertiser(cause, host, port, options)
      // The caller never receives this connection, and an open socket would keep the process alive.
      connection?.close()
      publish?.('connection:error', () => ({ clientId, host, port, error }))
      throw error
    }
    connection.#isEstablished = true
    publish?.('connection:open', () => ({ clientId, host, port, durationMs: clock.monotonicMs() - startMs }))
    return connection
  }

  get isOpen(): boolean {
    return this.#lost === null
  }

  /** Whether every node is reached through this connection's address. */
  get isShared(): boolean {
    return readNamedNode(this.#handshakeTags) !== null
  }

  get offersSharedAddress(): boolean {
    return readIncarnations(this.#handshakeTags).length > 0
  }

  /** Needs no login. Always false for a cluster that offers no shared address. */
  leadsToClusterOf(other: BrokerConnection): boolean {
    const incarnations = readIncarnations(other.#handshakeTags)
    return readIncarnations(this.#handshakeTags).some((one) => incarnations.includes(one))
  }

  /** The monotonic time at which the broker's latest throttle ends or ended. */
  get throttledUntilMs(): number {
    return this.#throttle.untilMs
  }

  /** The highest version that both sides support, up to `versionMax`. Null if there is none. */
  versionOf(api: Api<Fields, Fields>, versionMax = Number.POSITIVE_INFINITY): number | null {
    const supported = this.#brokerVersions.get(api.key)
    if (supported === undefined) return null
    const released = api.latestVersionUnstable ? api.versions.max - 1 : api.versions.max
    const version = Math.min(released, supported.max, versionMax)
    return version < Math.max(api.versions.min, supported.min) ? null : version
  }

  /** The finalized level of a feature when the connection was opened, or 0 (KIP-584). */
  featureLevel(name: string): number {
    return this.#featureLevels.get(name) ?? 0
  }

  /** Sends a request at the highest common version. */
  async request<Q extends Fields, R extends Fields>(
    api: Api<Q, R>,
    body: StructInput<Q>,
    options: { readonly versionMax?: number; readonly timeoutMs?: number } = {},
  ): Promise<StructValue<R>> {
    const version = this.#requireVersion(api as unknown as Api, options.versionMax)
    const timeoutMs = options.timeoutMs ?? this.#options.requestTimeoutMs
    return this.#whenReady(() => this.#exchange(api, version, body, timeoutMs))
  }

  /** Sends a request that gets no response (Produce with acks=0). Resolves when it is written. */
  async post<Q extends Fields, R extends Fields>(
    api: Api<Q, R>,
    body: StructInput<Q>,
    options: { readonly versionMax?: number } = {},
  ): Promise<void> {
    const version = this.#requireVersion(api as unknown as Api, options.versionMax)
    return this.#whenReady(() => this.#post(api, version, body))
  }

  async #post<Q extends Fields, R extends Fields>(
    api: Api<Q, R>,
    version: number,
    body: StructInput<Q>,
  ): Promise<void> {
    if (this.#lost !== null) throw this.#lost
    const correlationId = this.#takeCorrelationId()
    const frame = encodeRequest(api, version, correlationId, this.#options.clientId, body)
    const timer = this.#startTimeout(correlationId, this.#options.requestTimeoutMs, `accept ${api.name}`)
    await new Promise<void>((resolve) => this.#socket.write(frame, resolve))
    timer.cancel()
    // The write callback also runs when the connection times out or closes.
    if (this.#lost !== null) throw this.#lost
  }

  close(): void {
    if (this.#lost !== null) return
    this.#fail(new ClientError('CLOSED', 'the connection was closed by this client', false))
    this.#socket.end()
    // A frozen broker never closes its side, and an open socket keeps the process alive.
    this.#closeTimer = this.#clock.schedule(CLOSE_TIMEOUT_MS, () => this.#socket.destroy())
  }

  /** Drops the connection. Pending requests fail with `error`. */
  destroy(error: ClientError): void {
    this.#fail(error)
    this.#socket.destroy()
  }

  #requireVersion(api: Api, versionMax?: number): number {
    const version = this.versionOf(api, versionMax)
    if (version !== null) return version
    throw new ClientError('UNSUPPORTED', `${this.host}:${this.port} does not support ${api.name}`, false)
  }

  /** Calls `send` when neither a throttle nor a re-authentication holds requests back. */
  #whenReady<T>(send: () => Promise<T>): Promise<T> {
    const session = this.#session
    return this.#throttle.run(session === null ? send : () => session.run(send))
  }

  #logIn(sasl: SaslOptions | CustomSaslOptions, random: Random): Promise<void> {
    this.#session = new Session({
      broker: { host: this.host, port: this.port },
      marginMs: this.#options.reauthenticationMarginMs ?? 0,
      timeoutMs: this.#options.requestTimeoutMs,
      sasl,
      world: { clock: this.#clock, random },
      request: (api, body) =>
        this.#exchange(
          api,
          this.#requireVersion(api as unknown as Api),
          body,
          this.#options.requestTimeoutMs,
        ),
      onFailed: (error) => this.destroy(error),
    })
    return this.#session.logIn()
  }

  /** A listener that expects another security protocol just closes. How far the connection got suggests which. */
  #closeHint(): string {
    const { tls, sasl, nodeId } = this.#options
    if (nodeId !== undefined) return `; it may not reach node ${nodeId}`
    if (this.#responseCount === 0)
      return tls === undefined
        ? `; if the listener uses TLS, ${this.#remedies.enableTls}; behind a load balancer, no node may be serving`
        : `; if the listener requires a client certificate, ${this.#remedies.supplyCertificate}`
    if (this.#responseCount > 1 || sasl !== undefined || this.#pending.size === 0) return ''
    return `; if the listener uses SASL, ${this.#remedies.enableSasl(tls !== undefined)}`
  }

  async #negotiateVersions(): Promise<void> {
    const { nodeId = -1, requestTimeoutMs } = this.#options
    const body = { ...SOFTWARE, _unknownTaggedFields: writeNamedNode(nodeId) }
    let response = await this.#exchange(apiVersions, HANDSHAKE_VERSION, body, requestTimeoutMs)
    if (response.errorCode !== 0) response = await this.#exchange(apiVersions, 0, SOFTWARE, requestTimeoutMs)
    this.#handshakeTags = (response as Tagged)._unknownTaggedFields
    for (const { apiKey, minVersion, maxVersion } of response.apiKeys)
      this.#brokerVersions.set(apiKey, { min: minVersion, max: maxVersion })
    for (const { name, maxVersionLevel } of response.finalizedFeatures)
      this.#featureLevels.set(name, maxVersionLevel)
  }

  #exchange<Q extends Fields, R extends Fields>(
    api: Api<Q, R>,
    version: number,
    body: StructInput<Q>,
    timeoutMs: number,
  ): Promise<StructValue<R>> {
    if (this.#lost !== null) return Promise.reject(this.#lost)
    const correlationId = this.#takeCorrelationId()
    return new Promise((resolve, reject) => {
      // Encode first, so that an encoding error leaves no pending entry or timer behind.
      const frame = encodeRequest(api, version, correlationId, this.#options.clientId, body)
      const timer = this.#startTimeout(correlationId, timeoutMs, `respond to ${api.name}`)
      const startMs = this.#clock.monotonicMs()
      const publish = (responseBytes: number, throttleMs: number, error: ClientError | null): void =>
        this.#options.publish?.('request', () => ({
          ...this.#identity,
          api: api.name,
          apiKey: api.key,
          version,
          correlationId,
          durationMs: this.#clock.monotonicMs() - startMs,
          requestBytes: totalBytes(frame),
          responseBytes,
          throttleMs,
          error,
        }))
      const onError = (error: ClientError): void => {
        publish(0, 0, error)
        reject(error)
      }
      const onResponse = (response: Buffer): void => {
        const decoded = this.#decode(api, version, response)
        if (decoded instanceof ClientError) {
          onError(decoded)
          return
        }
        const { throttleTimeMs = 0 } = decoded as { readonly throttleTimeMs?: number }
        if (throttleTimeMs > 0) this.#throttle.extend(throttleTimeMs)
        publish(4 + response.length, throttleTimeMs, null)
        resolve(decoded)
      }
      this.#pending.set(correlationId, { timer, onError, onResponse })
      this.#socket.write(frame)
    })
  }

  get #identity(): { clientId: string; host: string; port: number } {
    return { clientId: this.#options.clientId, host: this.host, port: this.port }
  }

  /** Wraps from the int32 maximum to 1. */
  #takeCorrelationId(): number {
    const correlationId = this.#nextCorrelationId
    this.#nextCorrelationId = int32Counter.next(correlationId)
    return correlationId
  }

  #startTimeout(correlationId: number, timeoutMs: number, action: string): Timer {
    const onDue = (): void => {
      // The broker does not read while it throttles, so the time counts from the end of the throttle.
      const leftMs = this.#throttle.untilMs + timeoutMs - this.#clock.monotonicMs()
      if (leftMs >= 1) {
        timer = this.#clock.schedule(leftMs, onDue)
        return
      }
      const message = `${this.host}:${this.port} did not ${action} within ${timeoutMs} ms`
      const sentAtMs = this.#clock.wallMs() - timeoutMs
      const origin = { host: this.host, port: this.port, correlationId, sentAtMs }
      this.#fail(new ClientError('TIMED_OUT', message, true, { origin }))
      // Reset the connection. Otherwise timed-out records could arrive after the network recovers, behind
      // newer ones.
      this.#socket.abort()
    }
    let timer = this.#clock.schedule(timeoutMs, onDue)
    return { cancel: () => timer.cancel() }
  }

  #decode<Q extends Fields, R extends Fields>(
    api: Api<Q, R>,
    version: number,
    frame: Buffer,
  ): StructValue<R> | ClientError {
    const decoded = decodeResponse(api, version, frame)
    if (decoded.ok) return decoded.value.body
    // A broker that does not support the requested ApiVersions version responds at version 0 (KIP-511).
    if (api.key === apiVersions.key && version > 0) {
      const fallback = compile(api.response, 0).decode(frame, 4)
      if (fallback.ok) return fallback.value
    }
    return new ClientError(
      'BAD_ANSWER',
      `${this.host}:${this.port} sent a malformed ${api.name} response: ${decoded.error.message}`,
      false,
    )
  }

  #onReceived(bytesRead: number): void {
    this.#filled += bytesRead
    while (this.#filled - this.#start >= 4) {
      const size = this.#buffer.readInt32BE(this.#start)
      if (size < 4 || size > limits.frameSizeBytesMax) {
        const problem =
          size >>> 16 === TLS_ALERT
            ? `uses TLS; ${this.#remedies.enableTls}`
            : `sent a frame of ${size} bytes; is it a Kafka port?`
        this.destroy(new ClientError('BAD_ANSWER', `${this.host}:${this.port} ${problem}`, false))
        return
      }
      const end = this.#start + 4 + size
      if (end > this.#filled) break
      const frame = this.#buffer.subarray(this.#start + 4, end)
      this.#start = end
      this.#onResponse(frame)
    }
    this.#ensureSpace()
  }

  #onResponse(frame: Buffer): void {
    const correlationId = frame.readInt32BE(0)
    const pending = this.#pending.get(correlationId)
    if (pending === undefined) return
    this.#pending.delete(correlationId)
    this.#responseCount++
    pending.timer.cancel()
    pending.onResponse(frame)
  }

  /**
   * Decoded responses may point into the buffer, so it is never overwritten. A partial response moves to a
   * new buffer.
   */
  #ensureSpace(): void {
    const left = this.#filled - this.#start
    const missing = left >= 4 ? 4 + this.#buffer.readInt32BE(this.#start) - left : 1
    const freeBytes = this.#buffer.length - this.#filled
    // Fill a buffer that starts with the partial response before growing it: a large response may arrive in
    // thousands of reads.
    if (freeBytes >= missing || (freeBytes > 0 && this.#start === 0)) return
    // A typical response gets its buffer at once, which saves copies. Beyond that the declared size is not trusted.
    const trustedBytes = Math.max(limits.responseBytesTrustedMax, 2 * left)
    const sizeBytes = Math.max(limits.receiveSlabBytes, Math.min(left + missing, trustedBytes))
    const buffer = Buffer.allocUnsafeSlow(sizeBytes)
    this.#buffer.copy(buffer, 0, this.#start, this.#filled)
    this.#buffer = buffer
    this.#start = 0
    this.#filled = left
  }

  #fail(error: ClientError): void {
    if (this.#lost !== null) return
    this.#lost = error
    for (const pending of this.#pending.values()) {
      pending.timer.cancel()
      pending.onError(error)
    }
    this.#pending.clear()
    this.#session?.onConnectionLost(error)
    this.#throttle.release()
    this.#onLost()
    if (!this.#isEstablished) return
    this.#options.publish?.('connection:close', () => ({
      ...this.#identity,
      error: error.code === 'CLOSED' ? null : error,
    }))
  }
}
