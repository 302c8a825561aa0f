/** Replays the conversations that were recorded with Kafka. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type BrokerProcess, startBroker } from '../../cluster/support/broker-process.ts'
import kafka from './kafka-4.3.1.json' with { type: 'json' }
import { BROKER_CONFIGS, scenarios, transcriptOf } from './scenarios.ts'

/** Kafka's line and Sluice's, by scenario. */
const DIFFERENCES: Record<string, Record<string, string>> = {
  // Kafka fails with an internal error.
  'unknown partitions': { UNKNOWN_SERVER_ERROR: 'p0 UNKNOWN_TOPIC_ID' },
  'the topic is deleted': { UNKNOWN_SERVER_ERROR: 'p0 UNKNOWN_TOPIC_ID' },
  'acquire modes': {
    UNKNOWN_SERVER_ERROR: 'INVALID_REQUEST',
    'p0 39-39#1 40-44#1 batches 35,40': 'p0 39-44#1 batches 35,40',
  },
  // Kafka delivers the deleted records of the first remaining batch.
  'the log start offset moves': { 'p0 10-14#1 batches 10': 'p0 12-14#1 batches 10' },
}

let broker: BrokerProcess

beforeAll(async () => {
  broker = await startBroker({ settings: { ...BROKER_CONFIGS, 'group.share.delivery.backoff.ms': '0' } })
})

afterAll(() => broker.close())

test.concurrent.each(Object.keys(scenarios))('%s', async (name) => {
  const expected = kafka[name].map((line) => DIFFERENCES[name]?.[line] ?? line)
  // Kafka 4.3 has no dead letters.
  const group = { 'errors.deadletterqueue.topic.name': '', ...scenarios[name].group }
  expect(await transcriptOf({ ...scenarios[name], group }, broker.port)).toEqual(expected)
})
