/**
 * Finds the sends of one producer for which a stopping broker can misjudge whether it has a gateway, or whether it is idle.
 *
 * The broker sees only the producer's writes. The manual lists the ways to be wrong:
 * - A producer with a gateway has just changed it. It has not written to the stopping broker yet, or has written to another one
 *   since its first write there. It is taken for one without a gateway, so a send can be repeated.
 * - A producer without one has written only to the broker that would be its gateway. It is taken for one with a gateway, so a send
 *   is refused as in a crash.
 * - A producer without one begins a send just as the broker closes its idle connection. The broker stores the request, but can no
 *   longer respond, so the send can be repeated.
 */
import { drainLimits } from '../../../coordination/producer-drain.ts'
import type { Clock } from '../../../runtime/clock.ts'

/** A producer's writes to a broker since that broker's last planned restart. */
interface Writes {
  readonly firstMs: number
  /** The broker was the client id's gateway at the first write. */
  readonly isAtGateway: boolean
  /** The time of the last request or response. */
  lastMs: number
  isAcknowledged: boolean
  /** The records of the last request that followed an idle time. */
  readonly labelsAfterIdle: readonly string[]
}

export class MisjudgedSends {
  readonly #clock: Clock
  readonly #hasGateway: boolean
  readonly #writes = new Map<number, Writes>()
  readonly #labels = new Set<string>()
  readonly #crossedLabels = new Set<string>()
  /** The stopping broker, if it can misjudge the producer. */
  #misjudgedBy: number | null = null

  constructor(clock: Clock, hasGateway: boolean) {
    this.#clock = clock
    this.#hasGateway = hasGateway
  }

  includes(labels: readonly string[]): boolean {
    return labels.some((label) => this.#labels.has(label))
  }

  /** Such a send may be repeated, but not lost. */
  hasCrossedClose(labels: readonly string[]): boolean {
    return labels.some((label) => this.#crossedLabels.has(label))
  }

  onSent(brokerId: number, labels: readonly string[], isAtGateway: boolean): void {
    const nowMs = this.#clock.monotonicMs()
    const earlier = this.#writes.get(brokerId)
    const wasIdle = earlier === undefined || nowMs - earlier.lastMs >= drainLimits.idleMs
    this.#writes.set(brokerId, {
      ...(earlier ?? { firstMs: nowMs, isAtGateway, isAcknowledged: false }),
      lastMs: nowMs,
      labelsAfterIdle: wasIdle ? labels : earlier.labelsAfterIdle,
    })
    if (brokerId === this.#misjudgedBy) for (const label of labels) this.#labels.add(label)
  }

  onAcknowledged(brokerId: number): void {
    const writes = this.#writes.get(brokerId)
    if (writes === undefined) return
    writes.lastMs = this.#clock.monotonicMs()
    writes.isAcknowledged = true
  }

  /** The broker closed the connection while a request with these records was in flight. */
  onClosed(brokerId: number, labels: readonly string[]): void {
    const afterIdle = this.#writes.get(brokerId)?.labelsAfterIdle ?? []
    if (!this.#hasGateway)
      for (const label of labels) if (afterIdle.includes(label)) this.#crossedLabels.add(label)
  }

  onBrokerStopping(brokerId: number): void {
    const here = this.#writes.get(brokerId)
    const elsewhere = [...this.#writes.values()].filter((writes) => writes !== here)
    const isMisleading = this.#hasGateway
      ? here?.isAcknowledged !== true || elsewhere.some(({ lastMs }) => lastMs >= here.firstMs)
      : here?.isAtGateway === true && !elsewhere.some(({ isAcknowledged }) => isAcknowledged)
    if (isMisleading) this.#misjudgedBy = brokerId
  }

  onBrokerStopped(brokerId: number): void {
    this.#misjudgedBy = null
    this.#writes.delete(brokerId)
  }
}
