/**
 * The writes of one client connection that wait for their partition's leader.
 *
 * Each partition has a lane. While a lane exists, all of the connection's writes to that partition join it. A lane has one
 * request in flight, which carries everything that was waiting, so a later write cannot overtake a retry.
 */
import { assert } from '../../common/assert.ts'
import { backoffMs } from '../../common/backoff.ts'
import { errorCode } from '../../protocol/errors.ts'
import type { Clock, Timer } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import { canShareRequest, type ForwardedWrite, type LeaderResponse } from './forwarded-write.ts'
import type { WriteForwarder } from './write-forwarder.ts'

interface Lane {
  readonly key: string
  /** In their order of arrival. */
  writes: ForwardedWrite[]
  isSending: boolean
  failures: number
  retryMs: number
}

interface PeerRequest {
  readonly brokerId: number
  readonly lanes: Map<Lane, readonly ForwardedWrite[]>
  readonly writes: ForwardedWrite[]
  sizeBytes: number
}

function laneKey({ topicName, index }: Pick<ForwardedWrite, 'topicName' | 'index'>): string {
  return `${topicName}-${index}`
}

function hasRoom({ writes, sizeBytes }: PeerRequest, write: ForwardedWrite): boolean {
  const [first] = writes
  if (first === undefined) return true
  return (
    canShareRequest(first.origin, write.origin) &&
    writes.length < limits.forwardedWritesPerRequestMax &&
    sizeBytes + write.sizeBytes <= limits.forwardedRequestBytesMax
  )
}

export class ForwardQueue {
  readonly #clock: Clock
  readonly #forwarder: Pick<WriteForwarder, 'route' | 'send' | 'mayRetry'>
  readonly #deferredAppends: () => Promise<void> | undefined
  readonly #lanes = new Map<string, Lane>()
  #isPassScheduled = false
  #timer: Timer | null = null

  /** `deferredAppends` returns a promise for the end of the connection's asynchronous appends, if any are pending. */
  constructor(
    clock: Clock,
    forwarder: Pick<WriteForwarder, 'route' | 'send' | 'mayRetry'>,
    deferredAppends: () => Promise<void> | undefined,
  ) {
    this.#clock = clock
    this.#forwarder = forwarder
    this.#deferredAppends = deferredAppends
  }

  get isEmpty(): boolean {
    return this.#lanes.size === 0
  }

  /** Whether an earlier write to the same partition is waiting. */
  precedes(write: Pick<ForwardedWrite, 'topicName' | 'index' | 'order'>): boolean {
    if (this.#lanes.size === 0) return false
    const first = this.#lanes.get(laneKey(write))?.writes[0]
    return first !== undefined && first.order < write.order
  }

  /** Takes a write that this broker could not store or acknowledge, or that must wait for an earlier one. */
  add(write: ForwardedWrite): void {
    const key = laneKey(write)
    let lane = this.#lanes.get(key)
    if (lane === undefined) {
      const isLocal = this.#forwarder.route(write, 0) === 'local'
      if (isLocal && !this.#forwarder.mayRetry(write)) {
        write.settle()
        return
      }
      lane = {
        key,
        writes: [],
        isSending: false,
        failures: 0,
        retryMs: isLocal ? this.#localRetryMs(write) : 0,
      }
      this.#lanes.set(key, lane)
    }

    // Insert in arrival order: a write that waited for replication can fail after later writes that were refused on arrival.
    lane.writes.splice(lane.writes.findLastIndex(({ order }) => order < write.order) + 1, 0, write)
    this.#schedulePass()
  }

  /**
   * Each local attempt starts a new lane, which has no count of failures. The back-off is the time since the first failure
   * instead.
   */
  #localRetryMs({ failedSinceMs, outOfOrderSinceMs }: ForwardedWrite): number {
    const { initialMs, maxMs } = limits.forwardBackoff
    const nowMs = this.#clock.monotonicMs()
    return nowMs + Math.min(maxMs, initialMs + nowMs - (failedSinceMs ?? outOfOrderSinceMs ?? nowMs))
  }

  /** The pass waits for appends that are still being validated. If one fails, it must be queued ahead of the later writes. */
  #schedulePass(): void {
    if (this.#isPassScheduled) return
    this.#isPassScheduled = true
    this.#clock.endOfTurn(() => {
      this.#isPassScheduled = false
      const deferred = this.#deferredAppends()
      const lanes = [...this.#lanes.values()]
      if (deferred === undefined) this.#pass(lanes)
      else void deferred.then(() => this.#pass(lanes))
    })
  }

  #pass(lanes: readonly Lane[]): void {
    const nowMs = this.#clock.monotonicMs()
    const requests: PeerRequest[] = []
    for (const lane of lanes)
      if (this.#lanes.get(lane.key) === lane && !lane.isSending && lane.retryMs <= nowMs)
        this.#advance(lane, requests)
    for (const request of requests) void this.#send(request)

    let retryMs = Number.POSITIVE_INFINITY
    for (const lane of this.#lanes.values()) if (!lane.isSending) retryMs = Math.min(retryMs, lane.retryMs)
    this.#timer?.cancel()
    this.#timer = Number.isFinite(retryMs)
      ? this.#clock.schedule(Math.max(1, Math.ceil(retryMs - nowMs)), () => this.#schedulePass())
      : null
  }

  #advance(lane: Lane, requests: PeerRequest[]): void {
    // Drop abandoned writes. Their client retries on another connection, so they would be stored after its newer records.
    for (const write of lane.writes) if (!write.isSettled && write.origin.isAbandoned) write.settle()
    const [first] = this.#removeSettled(lane)
    if (first === undefined) return
    const route = this.#forwarder.route(first, lane.failures)
    if (typeof route === 'number') this.#addToRequest(lane, route, requests)
    else if (route === 'local') this.#retryLocally(lane)
    else if (route === 'no-leader') this.#onAttempt(lane, [...lane.writes], null)
    else
      for (const write of lane.writes.filter(({ topicId }) => topicId === first.topicId)) {
        write.errorCode = errorCode.UNKNOWN_TOPIC_OR_PARTITION
        write.settle()
      }
  }

  #retryLocally({ key, writes }: Lane): void {
    this.#lanes.delete(key)
    for (const write of writes) if (!write.isSettled) write.retryLocally()
  }

  #addToRequest(lane: Lane, brokerId: number, requests: PeerRequest[]): void {
    let request = requests.findLast((one) => one.brokerId === brokerId)
    if (request === undefined || !hasRoom(request, lane.writes[0] as ForwardedWrite)) {
      request = { brokerId, lanes: new Map(), writes: [], sizeBytes: 0 }
      requests.push(request)
    }

    const start = request.writes.length
    for (const write of lane.writes) {
      if (!hasRoom(request, write)) break
      // If the request expires now, the write may have been stored.
      write.errorCode = errorCode.REQUEST_TIMED_OUT
      request.writes.push(write)
      request.sizeBytes += write.sizeBytes
    }
    request.lanes.set(lane, request.writes.slice(start))
    lane.isSending = true
  }

  async #send({ brokerId, lanes, writes }: PeerRequest): Promise<void> {
    const responses = await this.#forwarder.send(brokerId, writes)
    for (const [lane, sent] of lanes) {
      assert(this.#lanes.get(lane.key) === lane, 'a lane lasts as long as its request')
      lane.isSending = false
      this.#onAttempt(lane, sent, responses)
    }
    this.#schedulePass()
  }

  /** `responses` is null if nothing was sent. */
  #onAttempt(
    lane: Lane,
    writes: readonly ForwardedWrite[],
    responses: ReadonlyMap<ForwardedWrite, LeaderResponse> | null,
  ): void {
    let hasFailed = false
    for (const write of writes) {
      if (write.isSettled) continue
      const response = responses?.get(write)
      write.errorCode = response?.errorCode ?? errorCode.NOT_LEADER_OR_FOLLOWER
      write.position = response?.position ?? write.position
      write.attempts = response?.attempts ?? write.attempts
      // If the leader did not respond, a client that can reach the next leader itself decides whether to retry.
      const isInDoubt = responses !== null && response === undefined && !write.mustNotFailEarly
      if (!isInDoubt && this.#forwarder.mayRetry(write)) hasFailed = true
      else write.settle(response)
    }

    lane.failures = hasFailed ? lane.failures + 1 : 0
    if (hasFailed) lane.retryMs = this.#clock.monotonicMs() + backoffMs(limits.forwardBackoff, lane.failures)
    this.#removeSettled(lane)
  }

  /** Also deletes the lane if no write remains. */
  #removeSettled(lane: Lane): readonly ForwardedWrite[] {
    lane.writes = lane.writes.filter(({ isSettled }) => !isSettled)
    if (lane.writes.length === 0) this.#lanes.delete(lane.key)
    return lane.writes
  }
}
