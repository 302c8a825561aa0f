/**
 * Replays requests recorded from Kafka 4.3.1 against a broker process, and compares response shapes and error
 * codes.
 *
 * The recording's topics and groups are recreated by name, and its topic ids are mapped to the new ones.
 * Run-specific values (offsets, times, ids, messages) are not compared. `skipReason` lists the exchanges that
 * cannot be replayed.
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { type JsonObject, messageFromJson, messageToJson } from '../../../src/protocol/codec/json.ts'
import { deleteRecords } from '../../../src/protocol/messages/delete-records.ts'
import { findCoordinator } from '../../../src/protocol/messages/find-coordinator.ts'
import { apiByKey } from '../../../src/protocol/messages/index.ts'
import { offsetCommit } from '../../../src/protocol/messages/offset-commit.ts'
import { ZERO_UUID } from '../../../src/protocol/uuid.ts'
import { readGoldenLines } from '../../protocol/golden-files.ts'
import { type BrokerProcess, startBroker } from '../support/broker-process.ts'
import { RawConnection } from '../support/raw-connection.ts'
import { batchOf, createTopic, produceTo } from '../support/raw-requests.ts'
import { RawProducer } from '../support/raw-transactions.ts'

interface Exchange {
  readonly api: string
  readonly key: number
  readonly version: number
  readonly listener: string
  readonly hex: string
  readonly request?: JsonObject
  readonly response?: JsonObject
  readonly closed?: boolean
}

/** Returns null if the exchange is compared. */
function skipReason({ api, version, listener, request, response, closed }: Exchange): string | null {
  if (listener === 'controller') return 'there is no listener for controllers'
  if (response === undefined && closed !== true)
    return 'its response was recorded raw (basics.test.ts covers it)'
  if (/Acls|Sasl|Scram|Quotas/.test(api))
    return 'it was recorded on a secured cluster (test/broker/security/acls compares those)'
  if (/^(Consumer|Share)Group/.test(api) || (api === 'DescribeGroups' && version >= 6))
    return 'it needs a consumer or share group (test/broker/coordinators/consumer-groups compares those)'
  if (api === 'Fetch' && version === 11 && isBelowLogStart(request))
    return 'kafkajs continues at the log start offset (missed-records.test.ts covers it)'
  return null
}

/** The recording had deleted the first records of `plain`. */
const isBelowLogStart = (request): boolean =>
  request.topics.some(({ topic, partitions }) => topic === 'plain' && partitions[0]?.fetchOffset === '3')

/** Lists with run-specific elements. Only their type is compared. */
const RUN_SPECIFIC_LISTS = new Set([
  'apiKeys',
  'supportedFeatures',
  'finalizedFeatures',
  'abortedTransactions',
  'activeProducers',
  'configs',
  'configResources',
  'brokers',
])
/** Tagged fields that are run-specific, or omitted when they have their default. */
const RUN_SPECIFIC_FIELDS = new Set([
  'finalizedFeaturesEpoch',
  'finalizedFeatures',
  'supportedFeatures',
  'currentLeader',
  'nodeEndpoints',
])
/** The fields that identify a list element. */
const NAMES = new Set([
  'name',
  'topic',
  'topicId',
  'groupId',
  'partitionIndex',
  'index',
  'partition',
  'key',
  'resourceName',
])

/** The recording's topics and their relevant configs. */
const TOPICS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  plain: { 'retention.ms': '86400000' },
  txn: {},
  compact: { 'cleanup.policy': 'compact' },
}

let broker: BrokerProcess
let raw: RawConnection
/** Topic names by id, for both the recording and this run. */
const nameOfId = new Map<string, string>()
const ourIds = new Map<string, string>()

const exchanges = readGoldenLines<Exchange>('exchanges')

/** Learns the recording's topic ids from the responses that also have the names. */
function collectIds(value: unknown): void {
  if (Array.isArray(value)) value.forEach(collectIds)
  else if (typeof value === 'object' && value !== null) {
    const { name, topicId } = value as Record<string, unknown>
    if (typeof name === 'string' && typeof topicId === 'string' && topicId !== ZERO_UUID && name in TOPICS)
      nameOfId.set(topicId, name)
    Object.values(value).forEach(collectIds)
  }
}

beforeAll(async () => {
  broker = await startBroker({ settings: { 'offsets.topic.num.partitions': '1' } })
  raw = await RawConnection.open(broker.port)
  for (const { response } of exchanges) collectIds(response)
  for (const [name, configs] of Object.entries(TOPICS)) {
    const id = await createTopic(raw, name, 1, configs)
    ourIds.set(name, id)
    nameOfId.set(id, name)
  }
  const now = Date.now()
  const values = Array.from({ length: 120 }, (_, index) => `${index}`)
  await produceTo(raw, 'plain', batchOf(values, {}, now))
  await produceTo(raw, 'txn', batchOf(values.slice(0, 34), {}, now))
  const topics = [{ name: 'plain', partitions: [{ partitionIndex: 0, offset: 15n }] }]
  await raw.request(deleteRecords, 2, { topics, timeoutMs: 1_000 })
  await raw.request(findCoordinator, 4, { coordinatorKeys: ['classic', 'modern'] })
  for (const groupId of ['classic', 'modern']) {
    const partitions = [{ partitionIndex: 0, committedOffset: 20n, committedMetadata: '' }]
    const committed = [...ourIds.keys()].map((name) => ({ name, partitions }))
    await raw.request(offsetCommit, 9, { groupId, memberId: '', topics: committed })
  }
  const ended = await RawProducer.start(raw, 'tx-a')
  await ended.add('txn')
  await ended.end(true)
  await (await RawProducer.start(raw, 'tx-b')).add('txn')
})

afterAll(async () => {
  raw.close()
  await broker.close()
})

/** Replaces the recording's topic ids at any depth. */
function withOurIds(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withOurIds)
  if (typeof value === 'string') return ourIds.get(nameOfId.get(value) ?? '') ?? value
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(Object.entries(value).map(([name, part]) => [name, withOurIds(part)]))
}

/** Matches the topics and groups of features that are not served. */
function isRunSpecific(element: unknown): boolean {
  if (typeof element !== 'object' || element === null) return false
  const { name, groupId } = element as Record<string, unknown>
  return name === '__share_group_state' || name === '__transaction_state' || groupId === 'sharing'
}

/** Keeps field names, error codes and identifying names. Other values are reduced to present or null. */
function skeleton(value: unknown, field = ''): unknown {
  if (Array.isArray(value)) {
    if (RUN_SPECIFIC_LISTS.has(field)) return 'list'
    return value
      .filter((element) => !isRunSpecific(element))
      .map((element) => skeleton(element, field))
      .sort((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1))
  }
  if (typeof value === 'object' && value !== null)
    return Object.fromEntries(
      Object.entries(value)
        .filter(([name]) => !RUN_SPECIFIC_FIELDS.has(name))
        .map(([name, part]) => [name, skeleton(part, name)]),
    )
  if (field === 'errorCode') return value
  if (field === 'topicId' && value !== ZERO_UUID) return nameOfId.get(String(value)) ?? 'some id'
  if (NAMES.has(field)) return value
  return '·'
}

async function answerTo(exchange: Exchange): Promise<unknown> {
  const api = apiByKey(exchange.key)
  const fresh = await RawConnection.open(broker.port)
  try {
    if (api === undefined || exchange.request === undefined) {
      fresh.write(Buffer.from(exchange.hex, 'hex'))
      await fresh.closed
      return 'closed'
    }
    const json = withOurIds(exchange.request) as JsonObject
    const body = messageFromJson(api.request, exchange.version, json)
    const answer = await fresh.request(api, exchange.version, body)
    return messageToJson(api.response, exchange.version, answer)
  } finally {
    fresh.close()
  }
}

const compared = exchanges.filter((exchange) => skipReason(exchange) === null)

test('the skipped exchanges, by reason', () => {
  const counts = new Map<string, number>()
  for (const exchange of exchanges) {
    const reason = skipReason(exchange)
    if (reason !== null) counts.set(reason, (counts.get(reason) ?? 0) + 1)
  }
  for (const [reason, count] of counts) console.log(`${count} exchanges skipped: ${reason}`)
  expect(compared.length).toBeGreaterThan(300)
})

describe("response shapes and error codes match Kafka's", () => {
  const names = [...new Set(compared.map(({ api }) => api))]
  test.each(names)('%s', async (name) => {
    const differences: unknown[] = []
    for (const exchange of compared.filter(({ api }) => api === name)) {
      const ours = await answerTo(exchange).catch((error: unknown) => String(error))
      const wanted = exchange.closed === true ? '·' : skeleton(exchange.response)
      const got = skeleton(ours)
      if (JSON.stringify(got) !== JSON.stringify(wanted))
        differences.push({ version: exchange.version, request: exchange.request, wanted, got })
    }
    expect(differences).toEqual([])
  })
})

test('no request failed with an internal error', () => {
  expect(broker.errors()).not.toContain('Request failed with an internal error')
})
