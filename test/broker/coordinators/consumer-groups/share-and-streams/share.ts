/** Conversations about share groups (KIP-932). */
import { alterShareGroupOffsets } from '../../../../../src/protocol/messages/alter-share-group-offsets.ts'
import { deleteShareGroupOffsets } from '../../../../../src/protocol/messages/delete-share-group-offsets.ts'
import { describeShareGroupOffsets } from '../../../../../src/protocol/messages/describe-share-group-offsets.ts'
import { shareGroupDescribe } from '../../../../../src/protocol/messages/share-group-describe.ts'
import { shareGroupHeartbeat } from '../../../../../src/protocol/messages/share-group-heartbeat.ts'
import { batchOf, produceTo } from '../../../../cluster/support/raw-requests.ts'
import { Conversation, text } from './conversation.ts'

export class ShareConversation extends Conversation {
  readonly #epochs = new Map<string, number>()

  async send(memberId, fields = {}) {
    const memberEpoch = this.#epochs.get(memberId) ?? 0
    const request = { groupId: this.name, memberId, memberEpoch, ...fields }
    const { errorCode, errorMessage, ...rest } = await this.raw.request(shareGroupHeartbeat, 1, request)
    if (errorCode === 0) this.#epochs.set(memberId, rest.memberEpoch)
    const result = errorCode === 0 ? [`epoch ${rest.memberEpoch}`, rest.assignment?.topicPartitions] : []
    this.say(`${memberId} sends ${text(fields)}`, errorCode, errorMessage, ...result)
  }

  join = (memberId, fields = {}) =>
    this.send(memberId, { memberEpoch: 0, subscribedTopicNames: [this.name], ...fields })
  leave = (memberId) => this.send(memberId, { memberEpoch: -1 })

  async #offsets(topics, groupId = this.name) {
    return (await this.raw.request(describeShareGroupOffsets, 1, { groups: [{ groupId, topics }] })).groups[0]
  }

  initialized = (count) =>
    this.settle(
      async () => (await this.#offsets(null)).topics.flatMap(({ partitions }) => partitions).length === count,
    )

  async describe(groupId = this.name) {
    const request = { groupIds: [groupId], includeAuthorizedOperations: true }
    const [{ errorCode, errorMessage, ...group }] = (await this.raw.request(shareGroupDescribe, 1, request))
      .groups
    const members = group.members.map(({ clientId, clientHost, ...member }) => member)
    this.say('describe', errorCode, errorCode === 0 ? { ...group, members } : errorMessage)
  }

  async offsets(topics = null, groupId = this.name) {
    const group = await this.#offsets(topics, groupId)
    this.say(`offsets ${text(topics)}`, group.errorCode, group.errorMessage, group.topics)
  }

  async alter(offsets, topicName = this.name, groupId = this.name) {
    const partitions = offsets.map(([partitionIndex, offset]) => ({
      partitionIndex,
      startOffset: BigInt(offset),
    }))
    const response = await this.raw.request(alterShareGroupOffsets, 0, {
      groupId,
      topics: [{ topicName, partitions }],
    })
    this.say(
      `alter ${topicName} ${offsets.join(' ')}`,
      response.errorCode,
      response.errorMessage,
      response.responses,
    )
  }

  async deleteOffsets(names = [this.name], groupId = this.name) {
    const topics = names.map((topicName) => ({ topicName }))
    const response = await this.raw.request(deleteShareGroupOffsets, 0, { groupId, topics })
    this.say(`delete offsets of ${names}`, response.errorCode, response.errorMessage, response.responses)
  }

  produce = (count) => produceTo(this.raw, this.name, batchOf(Array(count).fill('v'), {}, Date.now()))
}

export const shareScenarios: Record<string, (group: ShareConversation) => Promise<void>> = {
  async 'share-validation'(group) {
    await group.describe()
    await group.describe('')
    for (const memberEpoch of [1, -1, -2]) await group.send('a', { memberEpoch })
    await group.join('')
    await group.join('m'.repeat(37), { groupId: ' ' })
    await group.join('a', { groupId: '' })
    await group.join('a', { rackId: '' })
    await group.join('a', { subscribedTopicNames: null })
    await group.join('a', { subscribedTopicNames: [] })
    await group.offsets()
    await group.offsets(null, '')
    await group.offsets([
      { topicName: group.name, partitions: [0, 7] },
      { topicName: 'absent', partitions: [0] },
    ])
    await group.offsets([])
    await group.deleteOffsets()
    await group.deleteOffsets([])
    await group.deleteOffsets([group.name], '')
    await group.alter([[0, 0]], group.name, '')
    await group.delete()
  },

  async 'share-members'(group) {
    await group.join('a', { rackId: 'r' })
    await group.initialized(2)
    await group.describe()
    await group.send('a')
    await group.send('a')
    await group.send('a', { subscribedTopicNames: [group.name] })
    await group.send('a', { memberEpoch: 2 })
    await group.send('a', { memberEpoch: 1 })
    await group.send('a', { memberEpoch: 9 })
    await group.send('x', { memberEpoch: 3 })
    await group.leave('x')
    await group.join('a')
    await group.describe()
    await group.list()
    await group.delete()
    await group.grow(3)
    await group.send('a')
    await group.initialized(3)
    await group.send('a')
    await group.join('b', { subscribedTopicNames: ['absent'] })
    await group.join('c', { subscribedTopicNames: ['absent'] })
    await group.join('d')
    await group.join('b', { subscribedTopicNames: ['absent'] })
    await group.send('a', { subscribedTopicNames: [] })
    for (const member of ['a', 'b', 'c']) await group.leave(member)
    await group.describe()
    await group.list()
    await group.delete()
    await group.list()
    await group.offsets()
    await group.join('a', { subscribedTopicNames: ['absent'] })
  },

  async 'share-offsets'(group) {
    await group.produce(10)
    await group.alter([[0, 4]])
    await group.describe()
    await group.offsets()
    await group.alter([
      [0, 2],
      [1, 0],
      [5, 0],
    ])
    await group.alter([[0, 2]], 'absent')
    await group.alter([])
    await group.offsets([{ topicName: group.name, partitions: [0, 1] }])
    await group.join('a')
    await group.alter([[0, 1]])
    await group.deleteOffsets()
    await group.leave('a')
    await group.offsets()
    await group.createTopic('-other')
    await group.deleteOffsets(['absent', `${group.name}-other`])
    await group.deleteOffsets([])
    await group.deleteOffsets()
    await group.offsets()
    await group.deleteOffsets()
    await group.join('a')
    await group.initialized(2)
    await group.offsets()
    await group.leave('a')
    await group.alter([[0, 3]])
    await group.delete()
    await group.offsets([{ topicName: group.name, partitions: [0] }])
    await group.alter([[0, 5]])
    await group.offsets()
    await group.deleteTopic()
    await group.offsets()
    await group.delete()
  },

  async 'share-and-others'(group) {
    await group.join('a', { subscribedTopicNames: ['absent'] })
    await group.useOtherProtocols()
    await group.joinAsClassic()
    await group.commit('a', 2)
    await group.commit('', -1)
    await group.fetch(null, -1)
    await group.deleteOffset()
    await group.leave('a')
    await group.commit('', -1)
    await group.joinAsClassic()
    await group.delete()
    await group.commit('', -1)
    await group.join('a')
    await group.leave('a')
    await group.describe()
    await group.offsets()
    await group.alter([[0, 0]])
    await group.deleteOffsets()
  },
}
