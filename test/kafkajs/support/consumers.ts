/** Steps that the programs for consumers share. */
import { type Stage, until } from './differential.ts'

/** kafkajs reacts to most calls only after its fetch has returned. */
export const QUICK = { maxWaitTimeInMs: 40, heartbeatInterval: 40 }
export const retryOf = (retries: number) => ({ retries, initialRetryTime: 5, maxRetryTime: 10 })
export const SHORT_SESSIONS = { configs: { 'group.min.session.timeout.ms': 10 } }
/** A kafkajs member whose fetch the broker ends for a rebalance emits no REBALANCING. One that hears of it from a heartbeat does. */
export const withoutRebalancing = (events) => events.filter(([key]) => key !== 'REBALANCING')

/** Appends one batch. */
export async function append({ client }: Stage, topic: string, count: number, partition = 0) {
  await using producer = client.producer()
  await producer.send(
    topic,
    Array.from({ length: count }, () => ({ value: 'v', partition })),
  )
}

/** A topic with a partition for each count. */
export async function topicWith(stage: Stage, counts: number[], name = 'topic') {
  const topic = await stage.createTopic(name, counts.length)
  await Promise.all(counts.map((count, partition) => append(stage, topic, count, partition)))
  return topic
}

/** By partition. */
export async function committed({ client, name }: Stage, topic: string, partitionCount = 1) {
  await using consumer = client.consumer({ groupId: name('group') })
  const partitions = Array.from({ length: partitionCount }, (_, partition) => ({ topic, partition }))
  const offsets = await consumer.committed(partitions)
  return partitions.map((_, index) => offsets.find(({ partition }) => partition === index)?.offset ?? null)
}

/** Their number and order depend on timing. */
const FREQUENT = /^(REQUEST|FETCH|HEARTBEAT)/

function withoutVarying(payload) {
  if (payload === undefined) return payload
  const varying = ['memberId', 'leaderId', 'duration'].filter((name) => name in payload)
  return { ...payload, ...Object.fromEntries(varying.map((name) => [name, typeof payload[name]])) }
}

/** A subscribed consumer that records its events and records. */
export async function memberOf(
  stage: Stage,
  topics,
  { fromBeginning = true, kafka = stage.kafka(), ...config } = {},
) {
  // kafkajs gives up on a coordinator that is still loading.
  await committed(stage, 'any')
  const consumer = kafka.consumer({ groupId: stage.name('group'), ...QUICK, ...config })
  const all = []
  for (const [key, type] of Object.entries(consumer.events))
    consumer.on(type, ({ payload }) => all.push([key, withoutVarying(payload)]))
  await consumer.subscribe({ topics: [topics].flat(), fromBeginning })

  const payloads = (key: string) => all.filter(([name]) => name === key).map(([, payload]) => payload)
  const offsets = []
  return {
    consumer,
    payloads,
    /** Of the records that `run` has delivered. */
    offsets,
    events: () => all.filter(([key]) => !FREQUENT.test(key)),
    awaitEvent: (key: string, count = 1) => until(() => payloads(key).length >= count),
    awaitRecords: (count: number) => until(() => offsets.length >= count),
    /** Whatever the consumer was about to deliver has arrived after this. */
    awaitFetches() {
      return this.awaitEvent('FETCH', payloads('FETCH').length + 3)
    },
    run: (handler = (_offset: number, _payload): unknown => undefined, runConfig = {}) =>
      consumer.run({
        ...runConfig,
        async eachMessage(payload) {
          offsets.push(Number(payload.message.offset))
          await handler(Number(payload.message.offset), payload)
        },
      }),
  }
}

/** Calls `action` the first time only. */
export function once(action) {
  let isDone = false
  return (...values) => {
    if (isDone) return undefined
    isDone = true
    return action(...values)
  }
}

/** Makes the brokers treat the stage's group as Kafka does. */
export async function withoutStartOffsets({ client, name }): Promise<void> {
  if (process.env.KAFKA_BOOTSTRAP) return
  await client.admin.alterConfigs([
    { type: 'group', name: name('group'), set: { 'start.offsets.enable': false } },
  ])
}
