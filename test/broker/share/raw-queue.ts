/** A share group on one topic, driven by raw requests to a single broker, which may be Sluice or Kafka. */
import { randomUUID } from 'node:crypto'
import { errorName } from '../../../src/protocol/errors.ts'
import { findCoordinator } from '../../../src/protocol/messages/find-coordinator.ts'
import { incrementalAlterConfigs } from '../../../src/protocol/messages/incremental-alter-configs.ts'
import { initializeShareGroupState } from '../../../src/protocol/messages/initialize-share-group-state.ts'
import { readShareGroupStateSummary } from '../../../src/protocol/messages/read-share-group-state-summary.ts'
import {
  type ShareAcknowledgeRequestInput,
  shareAcknowledge,
} from '../../../src/protocol/messages/share-acknowledge.ts'
import { type ShareFetchRequestInput, shareFetch } from '../../../src/protocol/messages/share-fetch.ts'
import { RawConnection } from '../../cluster/support/raw-connection.ts'
import { batchesIn, batchOf, createTopic, produceTo } from '../../cluster/support/raw-requests.ts'
import { until } from '../../support/wait.ts'

export const [GAP, ACCEPT, RELEASE, REJECT, RENEW] = [0, 1, 2, 3, 4]
const GROUP_RESOURCE = 32
const SHARE_KEY = 2

/** The first offset, the last offset, and one type for all or one for each. */
export type Ack = readonly [number, number, ...number[]]

export interface QueueOptions {
  readonly partitions?: number
  readonly group?: Readonly<Record<string, string>>
  readonly topic?: Readonly<Record<string, string>>
}

async function untilNoError(what: string, attempt: () => Promise<number | undefined>): Promise<void> {
  let code: number | undefined
  await until(what, 30_000, async () => (code = await attempt()) === 0, 20).catch((cause) => {
    throw new Error(`${what} failed with ${errorName(code ?? -1)}`, { cause })
  })
}

export class RawQueue {
  /** Of both the topic and the group. */
  readonly name = `queue-${randomUUID()}`
  readonly port: number
  readonly admin: RawConnection
  readonly members: RawMember[] = []
  topicId = ''
  #stateEpoch = 0

  private constructor(port: number, admin: RawConnection) {
    this.port = port
    this.admin = admin
  }

  static async create(port: number, options: QueueOptions = {}): Promise<RawQueue> {
    const queue = new RawQueue(port, await RawConnection.open(port))
    await queue.configure({ 'share.auto.offset.reset': 'earliest', ...options.group })
    queue.topicId = await createTopic(queue.admin, queue.name, options.partitions, options.topic)
    for (let partition = 0; partition < (options.partitions ?? 1); partition++)
      await queue.initialize(-1, partition)
    return queue
  }

  async configure(configs: Readonly<Record<string, string>>): Promise<void> {
    const changes = Object.entries(configs).map(([name, value]) => ({ name, value, configOperation: 0 }))
    const { responses } = await this.admin.request(incrementalAlterConfigs, 1, {
      resources: [{ resourceType: GROUP_RESOURCE, resourceName: this.name, configs: changes }],
      validateOnly: false,
    })
    if (responses[0]?.errorCode !== 0) throw new Error(String(responses[0]?.errorMessage))
  }

  /** Does what the group coordinator does before it assigns a partition, or to reset one. */
  initialize(startOffset: number, partition = 0, groupId = this.name): Promise<void> {
    const { admin, topicId } = this
    const partitions = [{ partition, stateEpoch: ++this.#stateEpoch, startOffset: BigInt(startOffset) }]
    return untilNoError('InitializeShareGroupState', async () => {
      const coordinatorKeys = [`${groupId}:${topicId}:${partition}`]
      await admin.request(findCoordinator, 6, { keyType: SHARE_KEY, coordinatorKeys })
      const body = { groupId, topics: [{ topicId, partitions }] }
      return (await admin.request(initializeShareGroupState, 0, body)).results[0]?.partitions[0]?.errorCode
    })
  }

  /** Appends one batch for each size. */
  async produce(sizes: readonly number[], partition = 0, timestampMs = Date.now()): Promise<void> {
    for (const size of sizes) {
      const values = Array.from({ length: size }, (_, index) => `job-${index}`)
      const batch = batchOf(values, {}, timestampMs)
      await untilNoError(
        'Produce',
        async () => (await produceTo(this.admin, this.name, batch, { partition })).errorCode,
      )
    }
  }

  /** How many offsets of partition 0 are durably complete, and so no part of the lag. */
  async summary(): Promise<string> {
    const { results } = await this.admin.request(readShareGroupStateSummary, 1, {
      groupId: this.name,
      topics: [{ topicId: this.topicId, partitions: [{ partition: 0, leaderEpoch: -1 }] }],
    })
    const state = results[0]?.partitions[0]
    return `${Number(state?.startOffset) + Number(state?.deliveryCompleteCount)} complete`
  }

  async member(version = 2): Promise<RawMember> {
    const member = new RawMember(this, await RawConnection.open(this.port), version)
    this.members.push(member)
    return member
  }

  /** The same queue on a restarted broker. */
  async reconnect(port: number): Promise<RawQueue> {
    const { name, topicId } = this
    return Object.assign(new RawQueue(port, await RawConnection.open(port)), { name, topicId })
  }

  close(): void {
    this.admin.close()
    for (const { connection } of this.members) connection.close()
  }
}

/** Its methods describe the response in one line. An acquired range reads `first-last#deliveryCount`. */
export class RawMember {
  readonly id = randomUUID()
  readonly connection: RawConnection
  readonly #queue: RawQueue
  readonly #version: number
  epoch = 0
  /** Of the latest fetch. */
  throttleTimeMs = 0

  constructor(queue: RawQueue, connection: RawConnection, version: number) {
    this.#queue = queue
    this.connection = connection
    this.#version = version
  }

  topics(acks: readonly Ack[] = [], partitions: readonly number[] = [0], topicId = this.#queue.topicId) {
    const acknowledgementBatches = acks.map(([first, last, ...acknowledgeTypes]) => ({
      firstOffset: BigInt(first),
      lastOffset: BigInt(last),
      acknowledgeTypes,
    }))
    const each = partitions.map((partitionIndex) => ({
      partitionIndex,
      partitionMaxBytes: 0,
      acknowledgementBatches,
    }))
    return [{ topicId, partitions: each }]
  }

  async fetch(overrides: Partial<ShareFetchRequestInput> = {}): Promise<string> {
    const response = await this.connection.request(shareFetch, this.#version, {
      ...this.#session(),
      maxWaitMs: 5_000,
      minBytes: 1,
      maxBytes: 50_000_000,
      maxRecords: 500,
      batchSize: 500,
      topics: this.topics(),
      forgottenTopicsData: [],
      ...overrides,
    })
    if (response.errorCode !== 0) return errorName(response.errorCode)
    this.throttleTimeMs = response.throttleTimeMs
    this.epoch = (overrides.shareSessionEpoch ?? this.epoch) + 1
    const lines = response.responses.flatMap(({ partitions }) =>
      partitions.map((part) => {
        const batches = batchesIn(part.records).map(({ header }) => header.baseOffset)
        return [
          `p${part.partitionIndex}`,
          ...(part.errorCode === 0 ? [] : [errorName(part.errorCode)]),
          ...(part.acknowledgeErrorCode === 0 ? [] : [`ack ${errorName(part.acknowledgeErrorCode)}`]),
          ...part.acquiredRecords.map((one) => `${one.firstOffset}-${one.lastOffset}#${one.deliveryCount}`),
          ...(batches.length === 0 ? [] : [`batches ${batches}`]),
        ].join(' ')
      }),
    )
    return lines.sort().join('; ') || 'empty'
  }

  /** A fetch that is expected to acquire nothing. */
  poll(overrides: Partial<ShareFetchRequestInput> = {}): Promise<string> {
    return this.fetch({ maxWaitMs: 300, ...overrides })
  }

  async ack(acks: readonly Ack[], overrides: Partial<ShareAcknowledgeRequestInput> = {}): Promise<string> {
    const response = await this.connection.request(shareAcknowledge, this.#version, {
      ...this.#session(),
      topics: this.topics(acks),
      ...overrides,
    })
    if (response.errorCode !== 0) return errorName(response.errorCode)
    this.epoch++
    const parts = response.responses.flatMap(({ partitions }) => partitions)
    return parts.map((part) => `p${part.partitionIndex} ${errorName(part.errorCode)}`).join('; ') || 'empty'
  }

  #session() {
    return { groupId: this.#queue.name, memberId: this.id, shareSessionEpoch: this.epoch }
  }
}
