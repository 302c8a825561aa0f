/**
 * Supervises the brokers of `sluice start --brokers N`, and removes those beyond N.
 *
 * The first broker starts first and stops last. It may be the only voter, and its lock keeps a second supervisor away from
 * the layout. It also registers the host before a new cluster places replicas on voters that are still absent.
 */

import type { HostSiblings } from '../broker/config/broker-config.ts'
import type { HostLayout } from '../broker/config/hosts/host-layout.ts'
import type { HostBroker, HostPlan } from '../broker/config/hosts/host-plan.ts'
import type { BrokerRemoval } from '../cli/cluster/broker-removal.ts'
import { formatAddress } from '../common/address.ts'
import { backoffMs } from '../common/backoff.ts'
import { messageOf } from '../common/errors.ts'
import type { Clock } from '../runtime/clock.ts'
import type { ProcessListener, StartedProcess } from '../runtime/processes.ts'
import type { Terminal } from '../runtime/terminal.ts'
import { SupervisedBroker } from './supervised-broker.ts'

const BROKER_REMOVAL_BACKOFF = { initialMs: 1_000, maxMs: 60_000 }

export interface HostParts {
  readonly clock: Pick<Clock, 'schedule' | 'monotonicMs'>
  readonly terminal: Pick<Terminal, 'write' | 'writeError'>
  readonly removal: BrokerRemoval
  /** Only the first broker gets `siblings`. Its health checks answer for them. */
  spawn(broker: HostBroker, listener: ProcessListener, siblings: HostSiblings | null): StartedProcess
  /** Whether one of the broker's directories has been in use. */
  hasData(broker: HostBroker): boolean
  store(layout: HostLayout): void
  /** Called once all brokers are ready. Resolves to false if the host must stop. */
  startServices(): Promise<boolean>
  stopServices(): Promise<void>
}

interface Member {
  readonly broker: HostBroker
  readonly process: SupervisedBroker
  /** The broker is cordoned, or is about to be. */
  isDraining: boolean
}

export class HostSupervisor {
  readonly #plan: HostPlan
  readonly #parts: HostParts
  readonly #members: Member[]
  readonly #exitCode = Promise.withResolvers<number>()
  #isStopping = false
  #hasFailed = false
  #hasStartedSiblings = false

  constructor(plan: HostPlan, stored: HostLayout | null, parts: HostParts) {
    this.#plan = plan
    this.#parts = parts
    // A broker with data that the layout lacks has been removed, so the controller cordons it when it returns.
    const isCordoned = (broker: HostBroker, index: number): boolean =>
      stored !== null && (stored.brokers[index]?.isDraining ?? parts.hasData(broker))
    this.#members = plan.brokers.map((broker, index) => ({
      broker,
      isDraining: index >= plan.count || isCordoned(broker, index),
      process: new SupervisedBroker({
        id: broker.id,
        clock: parts.clock,
        terminal: parts.terminal,
        spawn: (listener) => parts.spawn(broker, listener, index === 0 ? this.#siblings() : null),
        // A lower number must bring the host up even if a broker that leaves cannot start.
        onGivenUp: index < plan.count ? (problem) => this.#fail(problem) : null,
      }),
    }))
  }

  /** Resolves to the exit code when all brokers have stopped. */
  run(): Promise<number> {
    this.#start().catch((error: unknown) => this.#fail(messageOf(error)))
    return this.#exitCode.promise
  }

  /** A second call reaches all brokers, which then exit at once. */
  stop(): void {
    if (this.#isStopping) {
      for (const { process } of this.#members) void process.stop()
      return
    }
    this.#isStopping = true
    for (const { process } of this.#members) process.expectExit()
    void this.#stopInOrder()
  }

  async #stopInOrder(): Promise<void> {
    await this.#parts.stopServices()
    for (const members of [this.#members.slice(1), this.#members.slice(0, 1)]) {
      const areClean = await Promise.all(members.map(({ process }) => process.stop()))
      if (areClean.includes(false)) this.#hasFailed = true
    }
    this.#exitCode.resolve(this.#hasFailed ? 1 : 0)
  }

  #fail(problem: string): void {
    this.#parts.terminal.writeError(`sluice: ${problem}; stopping the brokers of this host\n`)
    this.#hasFailed = true
    if (!this.#isStopping) this.stop()
  }

  async #start(): Promise<void> {
    if (!(await this.#startAll(this.#members.slice(0, 1)))) return
    // A broker is in the layout before it can receive a replica.
    this.#store()
    const { count } = this.#plan
    this.#hasStartedSiblings = true
    const staying = this.#startAll(this.#members.slice(1, count))
    const leaving = this.#startAll(this.#members.slice(count))
    if (!(await staying)) return
    if (!(await this.#parts.startServices())) throw new Error('a service failed to start')

    if (!(await leaving)) return
    for (let retries = 0; !this.#isStopping && this.#members.some(({ isDraining }) => isDraining); retries++)
      await this.#resize().catch((error: unknown) => this.#awaitRetry(error, retries))
  }

  #siblings(): HostSiblings {
    const ids = this.#members.map(({ broker }) => broker.id)
    const { count } = this.#plan
    return { staying: ids.slice(1, count), leaving: ids.slice(count), startLater: !this.#hasStartedSiblings }
  }

  async #startAll(members: readonly Member[]): Promise<boolean> {
    const areReady = await Promise.all(members.map(({ process }) => process.start()))
    return !areReady.includes(false) && !this.#isStopping
  }

  async #resize(): Promise<void> {
    const { count } = this.#plan
    // All are cordoned first, so that no replica moves to a broker that leaves next. One that stays after all is uncordoned.
    for (const [index, member] of this.#members.entries()) {
      if (!member.isDraining) continue
      await this.#parts.removal.setCordoned(member.broker.id, index >= count)
      member.isDraining = index >= count
    }
    this.#store()

    for (const member of this.#members.slice(count).reverse()) await this.#remove(member)
  }

  /** The broker leaves the layout last. After a crash at any step, the next start runs it and repeats the steps. */
  async #remove({ broker, process }: Member): Promise<void> {
    const { removal, terminal } = this.#parts
    await terminal.write(`draining broker ${broker.id}\n`)
    await removal.drain(broker.id)
    await process.stop()
    try {
      await removal.unregister(broker.id)
    } catch (error) {
      if (!this.#isStopping) void process.start()
      throw error
    }

    this.#members.pop()
    this.#store()
    await terminal.write(`removed broker ${broker.id}; you can delete ${broker.directories.join(', ')}\n`)
  }

  async #awaitRetry(error: unknown, retries: number): Promise<void> {
    if (this.#isStopping) return
    const { terminal, clock } = this.#parts
    const delayMs = backoffMs(BROKER_REMOVAL_BACKOFF, retries)
    terminal.writeError(
      `sluice: cannot change to --brokers ${this.#plan.count} yet: ${messageOf(error)}. The brokers keep running; retrying in ${delayMs} ms\n`,
    )
    await new Promise<void>((resolve) => clock.schedule(delayMs, resolve))
  }

  #store(): void {
    const brokers = this.#members.map(({ broker: { id, listeners, directories }, isDraining }) => ({
      id,
      listeners: listeners.map((listener) => `${listener.name}://${formatAddress(listener)}`),
      directories,
      isDraining,
    }))
    this.#parts.store({ hostId: this.#plan.hostId, count: this.#plan.count, brokers })
  }
}
