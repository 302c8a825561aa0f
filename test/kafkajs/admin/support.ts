/** What the programs for the admin share. */
import { kafkajs, outcomeOf, type Stage } from '../support/differential.ts'

export const FEW_RETRIES = { retry: { retries: 2, initialRetryTime: 1 } }

/** Gives a program an admin. That of kafkajs sees the true leaders too, with this client id. */
export const withAdmin =
  (program: (admin: kafkajs.Admin, stage: Stage) => Promise<unknown>, config?: kafkajs.AdminConfig) =>
  (stage: Stage) =>
    program(stage.kafka({ clientId: 'admin;sluice.direct', connectionTimeout: 30_000 }).admin(config), stage)

/** Calls the method with each argument in turn. */
export async function outcomesOf(method, ...inputs) {
  const outcomes = []
  for (const input of inputs) outcomes.push(await outcomeOf(() => method(input)))
  return outcomes
}

/** For lists whose order is the broker's choice. */
export const sortedBy = (field: string, items) => items.toSorted((a, b) => (a[field] < b[field] ? -1 : 1))

export const FIRST_RECORD_MS = Date.now() - 60_000

/** Partition 0 has the offsets 1 to 3, one second apart. Partition 1 is empty. */
export async function createFilledTopic(stage: Stage) {
  const topic = await stage.createTopic('topic', 2)
  const records = [0, 1, 2, 3].map((index) => ({
    partition: 0,
    value: 'x',
    timestampMs: FIRST_RECORD_MS + index * 1_000,
  }))
  await stage.client.producer().send(topic, records)
  await stage.client.admin.deleteRecords([{ topic, partition: 0, offset: 1 }])
  return topic
}

export async function joinGroup(stage: Stage, groupId: string, topic: string) {
  const consumer = stage.kafka({}, kafkajs).consumer({ groupId, maxWaitTimeInMs: 50 })
  await consumer.subscribe({ topic })
  await consumer.run({ eachMessage: async () => {} })
  return consumer
}

export const warningsOf = ({ logs }: Stage) =>
  logs.filter(({ namespace, label }) => namespace === 'Admin' && label === 'WARN').map(({ log }) => log)

export const ACL = {
  resourceType: 2,
  resourceName: 'orders',
  resourcePatternType: 3,
  principal: 'User:ann',
  host: '*',
  operation: 3,
  permissionType: 3,
}
export const ANY_ACL = { resourceType: 1, resourcePatternType: 1, operation: 1, permissionType: 1 }
