/** The consumer instances of this proxy. They exist only in its memory. */

import type { Timer } from '../../../runtime/clock.ts'
import { randomUuid } from '../../../runtime/random.ts'
import { repeat } from '../../../runtime/scheduling/waiting.ts'
import { Shares } from '../../common/security/shares.ts'
import type { ServiceWorld } from '../../common/world.ts'
import type { Caller } from '../callers.ts'
import { restError } from '../errors.ts'
import { ConsumerInstance, type InstanceOptions } from './consumer-instance.ts'

export interface InstanceLimits {
  readonly countMax: number
  readonly idleTimeoutMs: number
}

const SWEEP_INTERVAL_MS_MAX = 10_000

export class ConsumerInstances {
  readonly #instances = new Map<string, ConsumerInstance>()
  /** Give an instance's share back. */
  readonly #releases = new Map<string, () => void>()
  readonly #shares: Shares
  readonly #limits: InstanceLimits
  readonly #world: ServiceWorld
  readonly #timer: Timer

  constructor(world: ServiceWorld, limits: InstanceLimits) {
    this.#world = world
    this.#limits = limits
    this.#shares = new Shares(limits.countMax)
    this.#timer = repeat(world.clock, Math.min(SWEEP_INTERVAL_MS_MAX, limits.idleTimeoutMs), () =>
      this.#sweep(),
    )
  }

  newName(): string {
    return `rest-consumer-${randomUuid(this.#world.random)}`
  }

  create(caller: Caller, group: string, name: string, options: InstanceOptions): void {
    const key = keyOf(caller, group, name)
    if (this.#instances.has(key))
      throw restError(
        'nameTaken',
        'Consumer with specified consumer ID already exists in the specified consumer group.',
      )
    const release = this.#shares.take(caller.identity)
    if (release === null)
      throw restError(
        'tooMany',
        `The proxy has ${this.#instances.size} of ${this.#limits.countMax} consumer instances, and keeps some for other users. Delete some, or raise consumer.instances.max.`,
      )
    try {
      this.#instances.set(key, new ConsumerInstance(this.#world, caller, options))
      this.#releases.set(key, release)
    } catch (error) {
      release()
      throw error
    }
  }

  get(caller: Caller, group: string, name: string): ConsumerInstance {
    const instance = this.#instances.get(keyOf(caller, group, name))
    if (instance !== undefined) return instance
    throw restError(
      'topicNotFound',
      `Consumer instance not found. It ends after ${this.#limits.idleTimeoutMs} ms without a request, and exists on one proxy only.`,
    )
  }

  async delete(caller: Caller, group: string, name: string): Promise<void> {
    const instance = this.get(caller, group, name)
    this.#remove(keyOf(caller, group, name))
    await instance.run(caller, () => instance.close())
  }

  async close(): Promise<void> {
    this.#timer.cancel()
    await Promise.all([...this.#instances.values()].map((instance) => instance.close()))
  }

  #remove(key: string): void {
    this.#instances.delete(key)
    this.#releases.get(key)?.()
    this.#releases.delete(key)
  }

  #sweep(): void {
    for (const [key, instance] of this.#instances) {
      if (instance.idleMs < this.#limits.idleTimeoutMs) instance.leaveIfAbsent()
      else {
        this.#remove(key)
        void instance.expire()
      }
    }
  }
}

/** Includes the caller, so that an instance is invisible to other users. */
function keyOf({ identity }: Caller, group: string, name: string): string {
  return JSON.stringify([identity, group, name])
}
