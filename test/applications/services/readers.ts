/** One consumer group of a service, with its members. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Consumer, Kafka, KafkaMessage, Producer } from 'kafkajs'
import { Arrivals, type Ledger } from './ledger.ts'
import type { Group } from './service.ts'

/** The default is five minutes. */
export const METADATA_MS = 3_000
const SLOW_CALL_MS = 1_000
const SLOW_CALL_INTERVAL_MS = 2_000

interface Member {
  readonly consumer: Consumer
  readonly topics: readonly string[]
  readonly isPaused: boolean
  /** Of an exactly-once stage. */
  readonly producer: Producer | null
  joinCount: number
}

interface Call {
  readonly topic: string
  readonly partition: number
  readonly messages: KafkaMessage[]
  heartbeat(): Promise<void>
}

/** Keeps the next call of the group's handler from returning. */
interface Hold {
  readonly sendsHeartbeats: boolean
  isTaken: boolean
  isReleased: boolean
}

export interface Context {
  readonly ledger: Ledger
  readonly resultsTopic: string
  kafkaOf(role: string): Kafka
}

export class Readers {
  /** Oldest first. */
  readonly members: Member[] = []
  readonly handled: Arrivals
  readonly #id: string
  readonly #group: Group
  readonly #context: Context
  /** By topic, how many records were acknowledged before the first subscription, and before the first join. */
  readonly #starts = new Map<string, { subscribed: number; joined: number }>()
  /** The missing and unwanted records that have been counted. */
  readonly #counted = new Set<string>()
  readonly #running = new Set<string>()
  readonly #commits = new Set<Promise<unknown>>()
  #hold: Hold | null = null
  #slowCallMs = 0
  #memberCount = 0

  constructor(id: string, group: Group, context: Context) {
    this.#id = id
    this.#group = group
    this.#context = context
    this.handled = new Arrivals(context.ledger, 'handled')
  }

  /** The topics whose records must arrive now. */
  get topics(): string[] {
    return [...this.#starts.keys()].filter(
      (topic) =>
        this.members.length > 0 && this.members.every((one) => !one.isPaused && one.topics.includes(topic)),
    )
  }

  get isIdle(): boolean {
    return this.#running.size + this.#commits.size === 0
  }

  /** Resolves when the member has joined. */
  async start(topics: string[], isPaused: boolean): Promise<void> {
    const { ledger, kafkaOf } = this.#context
    const name = `${this.#id}-${this.#memberCount++}`
    const kafka = kafkaOf(name)
    const consumer = kafka.consumer({
      groupId: this.#id,
      metadataMaxAge: METADATA_MS,
      maxWaitTimeInMs: 700,
      heartbeatInterval: 600,
      // It outlasts a handler that waits for a restart.
      sessionTimeout: 300_000,
    })
    const producer =
      this.#group.commit === 'transaction'
        ? kafka.producer({ transactionalId: name, maxInFlightRequests: 1, metadataMaxAge: METADATA_MS })
        : null
    const member: Member = { consumer, topics, isPaused, producer, joinCount: 0 }
    this.members.push(member)

    const subscribed = topics.map((topic) => ledger.acknowledged(topic).length)
    const joined = Promise.withResolvers<void>()
    consumer.on(consumer.events.CRASH, () => ledger.count('crashes'))
    consumer.on(consumer.events.GROUP_JOIN, () => {
      if (member.joinCount++ > 0) ledger.count('rejoins')
      if (isPaused) consumer.pause(topics.map((topic) => ({ topic })))
      joined.resolve()
    })
    await Promise.all([consumer.connect(), producer?.connect()])
    await consumer.subscribe({ topics })
    await consumer.run({
      autoCommit: this.#group.commit === 'auto',
      ...(this.#group.handler === 'eachBatch'
        ? {
            eachBatch: ({ batch: { topic, partition, messages }, heartbeat }) =>
              this.#handle(member, { topic, partition, messages, heartbeat }),
          }
        : { eachMessage: (call) => this.#handle(member, { ...call, messages: [call.message] }) }),
    })
    await joined.promise

    for (const [index, topic] of topics.entries())
      this.#starts.getOrInsert(topic, {
        subscribed: subscribed[index],
        joined: ledger.acknowledged(topic).length,
      })
  }

  async stopOldest(): Promise<void> {
    const { consumer, producer } = this.members.shift()
    await consumer.disconnect()
    await producer?.disconnect()
  }

  hold(sendsHeartbeats: boolean): Hold {
    this.#hold = { sendsHeartbeats, isTaken: false, isReleased: false }
    return this.#hold
  }

  /** Call it when the group has the last record of each partition. */
  countSkips(): void {
    const { ledger } = this.#context
    for (const topic of this.topics) {
      const { subscribed, joined } = this.#starts.get(topic)
      for (const [index, value] of ledger.acknowledged(topic).entries()) {
        const isHandled = this.handled.values.has(value)
        if (this.#counted.has(value) || (isHandled ? index >= subscribed : index < joined)) continue
        this.#counted.add(value)
        ledger.count(isHandled ? 'unwanted' : 'missing')
      }
    }
  }

  async #handle(member: Member, call: Call): Promise<void> {
    const values = call.messages.map(({ value }) => String(value))
    for (const value of values) {
      if (this.#running.has(value)) this.#context.ledger.count('handled at once')
      this.#running.add(value)
    }
    try {
      await this.#work(call)
      for (const value of values) this.handled.add(value)
      await this.#commit(member, call)
    } finally {
      for (const value of values) this.#running.delete(value)
    }
  }

  async #work({ heartbeat }: Call): Promise<void> {
    const hold = this.#hold
    if (hold?.isTaken === false) {
      hold.isTaken = true
      while (!hold.isReleased) {
        await sleep(200)
        if (hold.sendsHeartbeats) await heartbeat()
      }
    }
    if (!this.#group.isSlow) return

    const isDue = performance.now() - this.#slowCallMs > SLOW_CALL_INTERVAL_MS
    await sleep(isDue ? SLOW_CALL_MS : 30)
    if (isDue) this.#slowCallMs = performance.now()
  }

  async #commit({ consumer, producer }: Member, { topic, partition, messages }: Call): Promise<void> {
    const { ledger, resultsTopic } = this.#context
    const offset = String(Number(messages.at(-1).offset) + 1)
    switch (this.#group.commit) {
      case 'manual':
        return consumer.commitOffsets([{ topic, partition, offset }])
      case 'background': {
        const commit = consumer
          .commitOffsets([{ topic, partition, offset }])
          .catch(() => ledger.count('rejected'))
          .finally(() => this.#commits.delete(commit))
        this.#commits.add(commit)
        return
      }
      case 'transaction': {
        const results = messages.map(({ value }) => `${this.#id}/${value}`)
        const transaction = await producer.transaction()
        try {
          await transaction.send({
            topic: resultsTopic,
            messages: results.map((value) => ({ partition: 0, value })),
          })
          await transaction.sendOffsets({
            consumerGroupId: this.#id,
            topics: [{ topic, partitions: [{ partition, offset }] }],
          })
        } catch (error) {
          await transaction.abort()
          throw error
        }
        await transaction.commit()
        ledger.acknowledged(resultsTopic).push(...results)
      }
    }
  }
}
