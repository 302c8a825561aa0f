/** A kafkajs group with default options, which remembers the values that it has received. */
import kafkajs, { type Consumer, type KafkaConfig } from 'kafkajs'

export class DefaultGroup {
  readonly received = new Set<string>()
  readonly crashes: string[] = []
  deliveries = 0
  commits = 0
  readonly #members: Consumer[] = []

  /** Resolves when the member has joined. */
  async addMember(
    groupId: string,
    config: KafkaConfig,
    subscription: kafkajs.ConsumerSubscribeTopics,
    options = {},
  ) {
    const consumer = new kafkajs.Kafka({ logLevel: kafkajs.logLevel.NOTHING, ...config }).consumer({
      groupId,
      ...options,
    })
    this.#members.push(consumer)
    consumer.on(consumer.events.COMMIT_OFFSETS, () => this.commits++)
    consumer.on(consumer.events.CRASH, ({ payload: { error, restart } }) =>
      this.crashes.push(`${error.message}${restart ? '' : ' (for good)'}`),
    )
    await consumer.connect()
    await consumer.subscribe(subscription)
    await consumer.run({
      eachMessage: async ({ message }) => {
        this.deliveries++
        this.received.add(String(message.value))
      },
    })
  }

  /** Replaces each member in turn with one that `add` starts, as a rolling deploy does. */
  async deploy(add: () => Promise<void>): Promise<void> {
    for (const member of [...this.#members]) {
      await member.disconnect()
      this.#members.splice(this.#members.indexOf(member), 1)
      await add()
    }
  }

  async close(): Promise<void> {
    await Promise.all(this.#members.splice(0).map((member) => member.disconnect()))
  }
}
