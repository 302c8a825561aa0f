/** One request sequence on one broker: its topics and groups, and the ids that this broker assigned. */

import { errorCode } from '../../src/protocol/errors.ts'
import { createTopics } from '../../src/protocol/messages/create-topics.ts'
import { deleteGroups } from '../../src/protocol/messages/delete-groups.ts'
import { deleteTopics } from '../../src/protocol/messages/delete-topics.ts'
import { describeConfigs } from '../../src/protocol/messages/describe-configs.ts'
import { describeGroups } from '../../src/protocol/messages/describe-groups.ts'
import { describeLogDirs } from '../../src/protocol/messages/describe-log-dirs.ts'
import { describeProducers } from '../../src/protocol/messages/describe-producers.ts'
import { describeShareGroupOffsets } from '../../src/protocol/messages/describe-share-group-offsets.ts'
import { describeTransactions } from '../../src/protocol/messages/describe-transactions.ts'
import { fetch } from '../../src/protocol/messages/fetch.ts'
import { findCoordinator } from '../../src/protocol/messages/find-coordinator.ts'
import { incrementalAlterConfigs } from '../../src/protocol/messages/incremental-alter-configs.ts'
import { initProducerId } from '../../src/protocol/messages/init-producer-id.ts'
import { listOffsets } from '../../src/protocol/messages/list-offsets.ts'
import { metadata } from '../../src/protocol/messages/metadata.ts'
import { offsetFetch } from '../../src/protocol/messages/offset-fetch.ts'
import type { Fields, StructInput, StructValue } from '../../src/protocol/schema/field.ts'
import type { Api } from '../../src/protocol/schema/message.ts'
import { type Check, until } from '../support/wait.ts'
import { TRANSACTION_TIMEOUT_MS, TransactionalProducer } from './transactional-producer.ts'
import { isStruct, type Outcome, type Request, type Struct, Wire } from './wire.ts'

export const TOPIC_RESOURCE = 2
const TIMEOUT_MS = 30_000
const FETCH_BYTES = 1_000_000
const TOPIC_CONFIG_SOURCE = 1
const EARLIEST = -2n
const TRANSACTION_COORDINATOR = 1
const READ_COMMITTED = 1
/** A marker with an edge value can keep a transaction from ever completing. */
const COMPLETION_MS_MAX = 3_000

export class Session {
  /** Starts every name in this sequence, so that sequences can share a broker. */
  readonly prefix: string
  /** Records get timestamps near this time, out of retention's reach. */
  readonly startMs: number
  /** Most requests belong to transactions. */
  readonly isTransactional: boolean
  readonly wire: Wire
  readonly transactional: TransactionalProducer
  readonly topicIds = new Map<string, string>()
  /** Oldest first. */
  readonly memberIds: string[] = []
  generationId = -1
  fetchSession = { id: 0, epoch: 0 }
  producerId = -1n
  brokerId = -1
  clusterId: string | null = null
  logDir = ''
  #barriers = 0
  #isCompletionStuck = false

  constructor(address: string, prefix: string, startMs: number, isTransactional: boolean) {
    this.wire = new Wire(address)
    this.prefix = prefix
    this.startMs = startMs
    this.isTransactional = isTransactional
    this.transactional = new TransactionalProducer(this.name('t'))
  }

  name(suffix: string): string {
    return `${this.prefix}${suffix}`
  }

  /** Creates topics `a` and `b`, and waits until the broker serves them, groups, producer ids and transactions. */
  async open(): Promise<void> {
    const cluster = await this.#call(metadata, 12, { topics: [] })
    const [broker, ...others] = cluster.brokers
    if (broker === undefined || others.length > 0)
      throw new Error('The differential test needs a single-node cluster')
    this.brokerId = broker.nodeId
    this.clusterId = cluster.clusterId
    const topics = Object.entries({ a: 2, b: 2, barrier: 1 }).map(([suffix, numPartitions]) => ({
      name: this.name(suffix),
      numPartitions,
      replicationFactor: 1,
      assignments: [],
      configs: [],
    }))
    await this.#call(createTopics, 7, { topics, timeoutMs: TIMEOUT_MS })
    await this.awaitMetadata()
    this.logDir = (await this.#call(describeLogDirs, 4, { topics: [] })).results[0]?.logDir ?? ''
    await soon('the group coordinator', async () => {
      await this.#call(findCoordinator, 3, { key: this.name('g') })
      const { groups } = await this.#call(describeGroups, 5, { groups: this.#groups })
      return groups.every((group) => group.errorCode === errorCode.NONE)
    })
    await soon('a producer id', async () => {
      const request = { transactionalId: null, transactionTimeoutMs: TIMEOUT_MS }
      this.producerId = (await this.#call(initProducerId, 4, request)).producerId
      return this.producerId >= 0n
    })
    await soon('the transaction coordinator', async () => {
      await this.#call(findCoordinator, 3, { key: this.name('t'), keyType: TRANSACTION_COORDINATOR })
      const states = await this.#transactions()
      return states.every((state) => state.errorCode === errorCode.TRANSACTIONAL_ID_NOT_FOUND)
    })
    await soon('a transactional producer id', async () => {
      await this.#initTransactions()
      return this.transactional.producerId >= 0n
    })
  }

  /** Kafka responds to EndTxn before it has written the markers. */
  async awaitCompletion(): Promise<void> {
    const deadlineMs = Date.now() + COMPLETION_MS_MAX
    await soon('the markers', async () => {
      const isPrepared = (await this.#transactions()).some(({ transactionState }) =>
        transactionState.startsWith('Prepare'),
      )
      this.#isCompletionStuck = isPrepared && (this.#isCompletionStuck || Date.now() > deadlineMs)
      return !isPrepared || this.#isCompletionStuck
    })
  }

  /** Remembers the ids that later requests refer to. */
  learn({ api, body }: Request, response: Outcome): void {
    if (!isStruct(response)) return
    this.transactional.learn({ body }, response)
    const { memberId, generationId, sessionId, errorCode: code } = response
    if (api.name === 'JoinGroup' && body.groupId === this.name('g')) {
      const isAssigned = code === errorCode.NONE || code === errorCode.MEMBER_ID_REQUIRED
      if (isAssigned && memberId !== body.memberId) this.memberIds.push(String(memberId))
      if (code === errorCode.NONE) this.generationId = Number(generationId)
    }
    if (api.name === 'Fetch' && sessionId)
      this.fetchSession = { id: Number(sessionId), epoch: Number(body.sessionEpoch) + 1 }
  }

  /**
   * Kafka responds to an admin request before the broker has applied it. A later change that is visible proves that the
   * earlier ones are visible; a second one proves that the broker has also finished acting on them.
   */
  async awaitMetadata(): Promise<void> {
    const resource = { resourceType: TOPIC_RESOURCE, resourceName: this.name('barrier') }
    const name = 'retention.bytes'
    for (let round = 0; round < 2; round++) {
      const value = String(++this.#barriers)
      const configs = [{ name, configOperation: 0, value }]
      await this.#call(incrementalAlterConfigs, 1, {
        resources: [{ ...resource, configs }],
        validateOnly: false,
      })
      await soon('a metadata change', async () => {
        const { results } = await this.#call(describeConfigs, 4, {
          resources: [{ ...resource, configurationKeys: [name] }],
        })
        return results[0]?.configs[0]?.value === value
      })
    }
  }

  /** Everything that a client can read back: topics, configs, records, committed offsets, groups and transactions. */
  async readState(): Promise<Struct> {
    await this.awaitCompletion()
    const topics = await this.#topics()
    for (const { name, topicId } of topics) this.topicIds.set(name, topicId)
    const configs = await this.#call(describeConfigs, 4, {
      resources: topics.map(({ name }) => ({
        resourceType: TOPIC_RESOURCE,
        resourceName: name,
        configurationKeys: null,
      })),
    })
    const overrides = configs.results.map(({ resourceName, configs }) => ({
      resourceName,
      configs: configs.filter(({ configSource }) => configSource === TOPIC_CONFIG_SOURCE),
    }))
    const starts = await this.#call(listOffsets, 7, {
      replicaId: -1,
      topics: topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, timestamp: EARLIEST })),
      })),
    })
    const fromStart = {
      maxWaitMs: 0,
      minBytes: 0,
      topics: starts.topics.map(({ name, partitions }) => ({
        topic: name,
        partitions: partitions.map(({ partitionIndex, offset }) => ({
          partition: partitionIndex,
          fetchOffset: offset,
          partitionMaxBytes: FETCH_BYTES,
        })),
      })),
    }
    const logs = await this.#call(fetch, 12, fromStart)
    const committed = await this.#call(fetch, 12, { ...fromStart, isolationLevel: READ_COMMITTED })
    const producers = await this.#call(describeProducers, 0, {
      topics: topics.map(({ name, partitions }) => ({
        name,
        partitionIndexes: partitions.map(({ partitionIndex }) => partitionIndex),
      })),
    })
    this.transactional.learnSequences(producers)
    const { groups } = await this.#call(describeGroups, 5, { groups: this.#groups })
    return {
      topics,
      overrides,
      logs: logs.responses,
      committedLogs: committed.responses,
      producers: producers.topics,
      transactions: await this.#transactions(),
      offsets: await this.#offsets(false),
      stableOffsets: await this.#offsets(true),
      groups,
      shareOffsets: await this.#shareOffsets(),
    }
  }

  async close(): Promise<void> {
    try {
      // Aborts an open transaction.
      await this.#initTransactions()
      const topicNames = (await this.#topics()).map(({ name }) => name)
      await this.#call(deleteTopics, 5, { topicNames, timeoutMs: TIMEOUT_MS })
      await this.#call(deleteGroups, 2, { groupsNames: [...this.#groups, this.name('s')] })
    } finally {
      this.wire.close()
    }
  }

  get #groups(): string[] {
    return [this.name('g'), this.name('h')]
  }

  async #offsets(requireStable: boolean) {
    const groups = this.#groups.map((groupId) => ({ groupId, topics: null }))
    return (await this.#call(offsetFetch, 8, { groups, requireStable })).groups
  }

  async #shareOffsets() {
    return (
      await this.#call(describeShareGroupOffsets, 0, { groups: [{ groupId: this.name('s'), topics: null }] })
    ).groups
  }

  async #transactions() {
    const transactionalIds = [this.name('t'), this.name('u')]
    return (await this.#call(describeTransactions, 0, { transactionalIds })).transactionStates
  }

  async #initTransactions(): Promise<void> {
    const body = { transactionalId: this.name('t'), transactionTimeoutMs: TRANSACTION_TIMEOUT_MS }
    this.transactional.learn({ body }, await this.#call(initProducerId, 4, body))
  }

  async #topics() {
    const { topics } = await this.#call(metadata, 12, { topics: null })
    return topics.flatMap((topic) =>
      topic.name?.startsWith(this.prefix) ? { ...topic, name: topic.name } : [],
    )
  }

  async #call<Q extends Fields, R extends Fields>(
    api: Api<Q, R>,
    version: number,
    body: StructInput<Q>,
  ): Promise<StructValue<R>> {
    const outcome = await this.wire.send({ api, version, body })
    if (!isStruct(outcome)) throw new Error(`${api.name} for ${this.prefix}*: ${outcome}`)
    return outcome as StructValue<R>
  }
}

/** Polls often, because each of the many cases waits several times. */
const soon = <T>(what: string, check: Check<T>) => until(what, TIMEOUT_MS, check, 5)
