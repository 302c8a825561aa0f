/**
 * The command topic, which every server of a service applies in the same order.
 *
 * There is no leader. Any server appends a command, which names the catalog that it was planned on. If another command came first,
 * every server ignores it, and its author plans it again.
 */

import type { Client, ConsumerRecord, Producer } from '../../../client/index.ts'
import { messageOf } from '../../../common/errors.ts'
import { randomUuid } from '../../../runtime/random.ts'
import { timeoutSignal } from '../../../runtime/scheduling/waiting.ts'
import { TopicReader } from '../../common/topic-reader.ts'
import type { ServiceWorld } from '../../common/world.ts'
import { applyCommand, type Catalog, type Command, EMPTY_CATALOG } from '../catalog/catalog.ts'
import { SqlError } from '../errors.ts'

const TIMEOUT_MS = 30_000
/** Below the default of `max.message.bytes`. */
const COMMAND_BYTES_MAX = 1_000_000
const SECRET_KEY = 'secret-'

export class CommandLog {
  /** The first one in the topic. With it, servers authenticate each other. */
  secret = ''
  catalog: Catalog = EMPTY_CATALOG
  /** By command id, the last statement that took effect. */
  readonly statuses = new Map<string, string>()
  /** Every statement that took effect. */
  readonly statements = new Set<string>()
  onChange = (): void => {}
  readonly #world: ServiceWorld
  readonly #topic: string
  readonly #reader: TopicReader
  readonly #producer: Producer
  /** By key, whether the records that this server awaits took effect. */
  readonly #outcomes = new Map<string, boolean>()

  constructor(client: Client, world: ServiceWorld, topic: string) {
    this.#world = world
    this.#topic = topic
    this.#producer = client.producer()
    this.#reader = new TopicReader(client, world.clock, topic, (record) => this.#apply(record))
  }

  get failure(): Promise<never> {
    return this.#reader.failure
  }

  async load(): Promise<void> {
    await this.catchUp()
    const { random } = this.#world
    if (this.secret === '')
      await this.#append(SECRET_KEY + randomUuid(random), random.bytes(32).toString('hex'))
  }

  async catchUp(): Promise<Catalog> {
    await this.#reader.catchUp(timeoutSignal(this.#world.clock, TIMEOUT_MS))
    return this.catalog
  }

  /** Returns whether it took effect. */
  async submit(command: Command): Promise<boolean> {
    // Keys are unique, so that compaction removes nothing.
    const key = randomUuid(this.#world.random)
    const value = JSON.stringify(command)
    if (Buffer.byteLength(value) > COMMAND_BYTES_MAX)
      throw new SqlError(`The statement's plan is larger than ${COMMAND_BYTES_MAX} bytes`)

    this.#outcomes.set(key, false)
    try {
      await this.#append(key, value)
      return this.#outcomes.get(key) === true
    } finally {
      this.#outcomes.delete(key)
    }
  }

  async close(): Promise<void> {
    await Promise.all([this.#reader.close(), this.#producer.close()])
  }

  async #append(key: string, value: string): Promise<void> {
    const signal = timeoutSignal(this.#world.clock, TIMEOUT_MS)
    const { offset } = await this.#producer.send(this.#topic, { key, value }, { signal })
    await this.#reader.reach(offset + 1, signal)
  }

  #apply({ key: keyBytes, value, offset }: ConsumerRecord): void {
    const key = String(keyBytes)
    if (key.startsWith(SECRET_KEY)) {
      this.secret ||= String(value)
      return
    }

    try {
      const command = JSON.parse(String(value)) as Command
      const next = applyCommand(this.catalog, command)
      if (next === this.catalog) return
      this.catalog = next
      this.statuses.set(command.id, command.statement)
      this.statements.add(command.statement)
    } catch (error) {
      // Skipping it would let this server diverge from the others.
      throw new Error(`Cannot apply offset ${offset} of topic ${this.#topic}: ${messageOf(error)}`)
    }

    if (this.#outcomes.has(key)) this.#outcomes.set(key, true)
    this.onChange()
  }
}
