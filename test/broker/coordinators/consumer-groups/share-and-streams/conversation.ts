/** A conversation with the coordinator of a share or streams group. Each response becomes one line of a transcript. */
import { setTimeout as sleep } from 'node:timers/promises'
import { errorName } from '../../../../../src/protocol/errors.ts'
import { consumerGroupDescribe } from '../../../../../src/protocol/messages/consumer-group-describe.ts'
import { consumerGroupHeartbeat } from '../../../../../src/protocol/messages/consumer-group-heartbeat.ts'
import { createPartitions } from '../../../../../src/protocol/messages/create-partitions.ts'
import { deleteGroups } from '../../../../../src/protocol/messages/delete-groups.ts'
import { deleteTopics } from '../../../../../src/protocol/messages/delete-topics.ts'
import { describeGroups } from '../../../../../src/protocol/messages/describe-groups.ts'
import { heartbeat } from '../../../../../src/protocol/messages/heartbeat.ts'
import { incrementalAlterConfigs } from '../../../../../src/protocol/messages/incremental-alter-configs.ts'
import { joinGroup } from '../../../../../src/protocol/messages/join-group.ts'
import { leaveGroup } from '../../../../../src/protocol/messages/leave-group.ts'
import { listGroups } from '../../../../../src/protocol/messages/list-groups.ts'
import { offsetCommit } from '../../../../../src/protocol/messages/offset-commit.ts'
import { offsetDelete } from '../../../../../src/protocol/messages/offset-delete.ts'
import { offsetFetch } from '../../../../../src/protocol/messages/offset-fetch.ts'
import { syncGroup } from '../../../../../src/protocol/messages/sync-group.ts'
import type { RawConnection } from '../../../../cluster/support/raw-connection.ts'
import { createTopic } from '../../../../cluster/support/raw-requests.ts'

const GROUP_RESOURCE = 32

/** The group and its topic of two partitions have the scenario's name. */
export class Conversation {
  readonly lines: string[] = []
  readonly raw: RawConnection
  readonly name: string
  readonly #settleMs: number
  readonly #topicNames = new Map<string, string>()

  constructor(raw: RawConnection, name: string, settleMs: number) {
    this.raw = raw
    this.name = name
    this.#settleMs = settleMs
  }

  say(step, code, ...details) {
    const texts = details
      .filter((detail) => detail != null && detail !== '')
      .map((detail) => (typeof detail === 'string' ? detail : text(detail)))
    let line = [`${step}:`, errorName(code), ...texts].join(' ')
    for (const [id, name] of this.#topicNames) line = line.replaceAll(id, `#${name}`)
    this.lines.push(line.replaceAll(this.name, 'G').replaceAll('A'.repeat(22), '#0'))
  }

  /** Waits for work in the background. Kafka's coordinator also needs time to learn of new metadata. */
  async settle(isDone = async () => true) {
    while (!(await isDone())) await sleep(10)
    await sleep(this.#settleMs)
  }

  async createTopic(suffix = '', partitions = 2) {
    this.#topicNames.set(await createTopic(this.raw, this.name + suffix, partitions), this.name + suffix)
    await this.settle()
  }

  async deleteTopic(suffix = '') {
    await this.raw.request(deleteTopics, 5, { topicNames: [this.name + suffix], timeoutMs: 30_000 })
    await this.settle()
  }

  async grow(count, suffix = '') {
    const topics = [{ name: this.name + suffix, count, assignments: null }]
    await this.raw.request(createPartitions, 3, { topics, validateOnly: false, timeoutMs: 30_000 })
    await this.settle()
  }

  async configure(name, value) {
    const configs = [{ name, configOperation: 0, value }]
    const resources = [{ resourceType: GROUP_RESOURCE, resourceName: this.name, configs }]
    const { responses } = await this.raw.request(incrementalAlterConfigs, 1, {
      resources,
      validateOnly: false,
    })
    this.say(`set ${name}=${value}`, responses[0].errorCode)
    await this.settle()
  }

  async list() {
    const { groups, errorCode } = await this.raw.request(listGroups, 5, {})
    this.say('list', errorCode, ...groups.filter(({ groupId }) => groupId === this.name))
  }

  async delete() {
    const { results } = await this.raw.request(deleteGroups, 2, { groupsNames: [this.name] })
    this.say('delete', results[0].errorCode)
  }

  async commit(memberId, epoch, partitionIndex = 0, version = 9) {
    const partitions = [{ partitionIndex, committedOffset: 1n, committedMetadata: '' }]
    const { topics } = await this.raw.request(offsetCommit, version, {
      groupId: this.name,
      memberId,
      generationIdOrMemberEpoch: epoch,
      topics: [{ name: this.name, partitions }],
    })
    this.say(
      `"${memberId}" commits ${partitionIndex} at epoch ${epoch}, v${version}`,
      topics[0].partitions[0].errorCode,
    )
  }

  async fetch(memberId, memberEpoch) {
    const request = { groups: [{ groupId: this.name, memberId, memberEpoch, topics: null }] }
    const [{ errorCode, topics }] = (await this.raw.request(offsetFetch, 9, request)).groups
    const indexes = topics.flatMap(({ partitions }) => partitions.map(({ partitionIndex }) => partitionIndex))
    this.say(`${memberId} fetches offsets at epoch ${memberEpoch}`, errorCode, indexes.sort())
  }

  async deleteOffset() {
    const topics = [{ name: this.name, partitions: [{ partitionIndex: 0 }] }]
    const response = await this.raw.request(offsetDelete, 0, { groupId: this.name, topics })
    this.say('delete an offset', response.errorCode || response.topics[0].partitions[0].errorCode)
  }

  async joinAsConsumer(memberEpoch = 0) {
    const { errorCode, errorMessage } = await this.raw.request(consumerGroupHeartbeat, 1, {
      groupId: this.name,
      memberId: 'consumer',
      memberEpoch,
      rebalanceTimeoutMs: 60_000,
      subscribedTopicNames: [this.name],
      topicPartitions: [],
    })
    this.say(`a consumer sends epoch ${memberEpoch}`, errorCode, errorMessage)
  }

  /** Returns a function that leaves again. */
  async joinAsClassic() {
    const protocols = [{ name: 'range', metadata: Buffer.alloc(0) }]
    const join = {
      groupId: this.name,
      memberId: '',
      sessionTimeoutMs: 30_000,
      rebalanceTimeoutMs: 30_000,
      protocolType: 'other',
      protocols,
    }
    const { errorCode, memberId } = await this.raw.request(joinGroup, 3, join)
    this.say('a classic member joins', errorCode)
    return () => this.raw.request(leaveGroup, 2, { groupId: this.name, memberId })
  }

  /** The requests of classic and consumer groups. */
  async useOtherProtocols() {
    const groupId = this.name
    const member = { groupId, memberId: 'a', generationId: 2 }
    await this.joinAsConsumer()
    await this.joinAsConsumer(-1)
    this.say('classic heartbeat', (await this.raw.request(heartbeat, 4, member)).errorCode)
    this.say('sync', (await this.raw.request(syncGroup, 4, { ...member, assignments: [] })).errorCode)
    const left = await this.raw.request(leaveGroup, 4, { groupId, members: [{ memberId: 'a' }] })
    this.say(
      'classic leave',
      left.errorCode,
      left.members.map(({ errorCode }) => errorName(errorCode)),
    )
    const [classic] = (await this.raw.request(describeGroups, 6, { groups: [groupId] })).groups
    this.say('describe as classic', classic.errorCode, classic.errorMessage)
    const request = { groupIds: [groupId], includeAuthorizedOperations: false }
    const [consumer] = (await this.raw.request(consumerGroupDescribe, 1, request)).groups
    this.say('describe as consumer', consumer.errorCode, consumer.errorMessage)
  }
}

/** JSON without quotes and nulls. Lists are sorted, because their order has no meaning. */
export function text(value): string {
  if (Array.isArray(value)) return `[${value.map(text).sort().join(' ')}]`
  if (typeof value !== 'object' || value === null) return String(value)
  const fields = Object.entries(value).filter(([, field]) => field !== null)
  return `{${fields.map(([name, field]) => `${name}=${text(field)}`).join(' ')}}`
}
