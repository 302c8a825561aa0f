/** Conversations about streams groups (KIP-1071). */

import { describeConfigs } from '../../../../../src/protocol/messages/describe-configs.ts'
import { metadata } from '../../../../../src/protocol/messages/metadata.ts'
import { streamsGroupDescribe } from '../../../../../src/protocol/messages/streams-group-describe.ts'
import { streamsGroupHeartbeat } from '../../../../../src/protocol/messages/streams-group-heartbeat.ts'
import {
  internal,
  noTasks,
  streamsJoin,
  subtopology,
} from '../../../../cluster/support/typical/streams-groups.ts'
import { Conversation, text } from './conversation.ts'

const copartitioned = (sourceTopics, repartitionSourceTopics = []) => ({
  copartitionGroups: [{ sourceTopics, sourceTopicRegex: [], repartitionSourceTopics }],
})

export class StreamsConversation extends Conversation {
  /** What each member last received. */
  readonly #members = new Map()
  subtopologies = [subtopology('0', { sourceTopics: [this.name] })]

  async #heartbeat(step, memberId, fields) {
    const before = this.#members.get(memberId) ?? {
      memberEpoch: 0,
      endpointInformationEpoch: 0,
      tasks: noTasks,
    }
    const request = { groupId: this.name, memberId, ...before, ...fields }
    const response = await this.raw.request(streamsGroupHeartbeat, 0, request)
    const {
      errorCode,
      errorMessage,
      memberEpoch,
      endpointInformationEpoch,
      activeTasks,
      standbyTasks,
      warmupTasks,
    } = response
    const { throttleTimeMs, heartbeatIntervalMs, memberId: _, errorCode: __, ...shown } = response
    const tasks = activeTasks === null ? before.tasks : { activeTasks, standbyTasks, warmupTasks }
    if (errorCode === 0) this.#members.set(memberId, { memberEpoch, endpointInformationEpoch, tasks })
    this.say(`${memberId} ${step}`, errorCode, errorCode === 0 ? shown : errorMessage)
  }

  join = (memberId, fields = {}) =>
    this.#heartbeat(`joins ${fields.topology ? 'with another topology' : text(fields)}`, memberId, {
      ...streamsJoin(this.name, this.subtopologies, memberId),
      ...fields,
    })

  joinWith = (memberId, ...subtopologies) => this.join(memberId, { topology: { epoch: 0, subtopologies } })
  send = (memberId, fields = {}) => this.#heartbeat(`sends ${text(fields)}`, memberId, fields)
  acknowledge = (memberId) => this.#heartbeat('acknowledges', memberId, this.#members.get(memberId).tasks)
  leave = (memberId) => this.send(memberId, { memberEpoch: -1 })

  async describe(groupId = this.name) {
    const request = { groupIds: [groupId], includeAuthorizedOperations: true }
    const [{ errorCode, errorMessage, ...group }] = (await this.raw.request(streamsGroupDescribe, 0, request))
      .groups
    const members = group.members.map(({ clientId, clientHost, ...member }) => member)
    this.say('describe', errorCode, errorCode === 0 ? { ...group, members } : errorMessage)
  }

  /** Waits until the coordinator has created the topics. */
  async created(...suffixes) {
    for (const name of suffixes.map((suffix) => this.name + suffix)) {
      const request = { topics: [{ name }], allowAutoTopicCreation: false }
      const topic = async () => (await this.raw.request(metadata, 9, request)).topics[0]
      await this.settle(async () => (await topic()).errorCode === 0)
      const resources = [{ resourceType: 2, resourceName: name, configurationKeys: ['cleanup.policy'] }]
      const { results } = await this.raw.request(describeConfigs, 4, { resources })
      this.say(name, 0, `${(await topic()).partitions.length} partitions`, results[0].configs[0].value)
    }
  }

  /** Tries a topology in a group of its own. */
  async try(suffix, ...subtopologies) {
    await this.join('t', { groupId: this.name + suffix, topology: { epoch: 0, subtopologies } })
  }
}

export const streamsScenarios: Record<string, (group: StreamsConversation) => Promise<void>> = {
  async 'streams-validation'(group) {
    const source = { sourceTopics: [group.name] }
    const tasks = (subtopologyId, ...partitions) => [{ subtopologyId, partitions }]
    await group.describe()
    await group.describe('')
    for (const memberEpoch of [1, -1, -2, -3]) await group.send('a', { memberEpoch })
    await group.join('')
    for (const fields of [
      { groupId: '' },
      { rackId: '' },
      { instanceId: '' },
      { instanceId: 'i' },
      { rebalanceTimeoutMs: -1 },
      { topology: null },
      { activeTasks: null },
      { standbyTasks: tasks('0', 0) },
      { warmupTasks: null },
      { warmupTasks: tasks('0', 0) },
      { taskOffsets: [] },
      { taskEndOffsets: [] },
    ])
      await group.join('a', fields)
    await group.joinWith('a', subtopology('0', { sourceTopicRegex: ['a.*'] }))
    await group.joinWith(
      'a',
      subtopology('0', { ...source, stateChangelogTopics: [internal('log', { partitions: 2 })] }),
    )
    await group.joinWith('a', subtopology('0', { sourceTopics: ['__consumer_offsets'] }))
    await group.joinWith('a', subtopology('0', { sourceTopics: ['not valid'] }))
    await group.joinWith('a', subtopology('0', {}))
    await group.joinWith('a', subtopology('0', { repartitionSourceTopics: [internal('unwritten')] }))
    await group.joinWith(
      'a',
      subtopology('0', { repartitionSourceTopics: [internal('loop')], repartitionSinkTopics: ['loop'] }),
    )
    await group.list()
    await group.join('a')
    await group.send('a', { activeTasks: [] })
    await group.send('a', { topology: { epoch: 0, subtopologies: [] } })
    await group.send('a', { ...noTasks, activeTasks: tasks('7', 0) })
    await group.send('a', { ...noTasks, standbyTasks: tasks('0', 2) })
    await group.send('a', { memberEpoch: 9 })
    await group.send('x', { memberEpoch: 2 })
    await group.leave('x')
    await group.joinWith('b', subtopology('1', source))
    await group.join('b', { topology: { epoch: 1, subtopologies: group.subtopologies } })
  },

  async 'streams-members'(group) {
    await group.join('a', {
      userEndpoint: { host: 'a', port: 1 },
      rackId: 'r',
      clientTags: [{ key: 'k', value: 'v' }],
    })
    await group.describe()
    await group.acknowledge('a')
    await group.send('a')
    await group.commit('a', 2)
    await group.commit('a', 2, 0, 8)
    await group.commit('a', 3)
    await group.commit('x', 2)
    await group.commit('', -1)
    for (const [member, epoch] of [
      ['a', 2],
      ['a', 1],
      ['x', 2],
      [null, -1],
    ])
      await group.fetch(member, epoch)
    await group.deleteOffset()
    await group.grow(3)
    await group.send('a')
    await group.commit('a', 2, 0)
    await group.commit('a', 2, 2)
    await group.send('a', { memberEpoch: 2 })
    await group.send('a', { memberEpoch: 2, ...noTasks })
    await group.join('b', { userEndpoint: { host: 'b', port: 2 } })
    await group.list()
    await group.delete()
    await group.leave('a')
    await group.list()
    await group.send('b')
    await group.send('b', { userEndpoint: { host: 'b', port: 3 } })
    await group.join('b')
    await group.leave('b')
    await group.describe()
    await group.commit('', -1)
    await group.deleteOffset()
    await group.delete()
    await group.list()
    await group.fetch(null, -1)
  },

  async 'streams-standbys'(group) {
    await group.createTopic('-in', 1)
    await group.createTopic('-log', 1)
    const stateChangelogTopics = [internal(`${group.name}-log`)]
    group.subtopologies = [subtopology('0', { sourceTopics: [`${group.name}-in`], stateChangelogTopics })]
    await group.join('a', { userEndpoint: { host: 'a', port: 1 } })
    await group.join('b', { userEndpoint: { host: 'b', port: 2 } })
    await group.configure('streams.num.standby.replicas', '1')
    await group.send('b')
    await group.acknowledge('a')
    await group.acknowledge('b')
    await group.describe()
    await group.leave('a')
    await group.send('b')
    await group.acknowledge('b')
    await group.join('c')
    await group.send('b', { shutdownApplication: true })
    await group.send('c')
    await group.leave('b')
    await group.send('c')
    await group.leave('c')
    await group.join('d')
    await group.join('e')
    await group.send('e', { memberEpoch: -1, shutdownApplication: true })
    await group.send('d')
  },

  async 'streams-topics'(group) {
    const named = (suffix) => group.name + suffix
    const compacted = { topicConfigs: [{ key: 'cleanup.policy', value: 'compact' }] }
    group.subtopologies = [
      subtopology('0', {
        sourceTopics: [named('-late')],
        repartitionSinkTopics: [named('-by-key'), named('-fixed')],
      }),
      subtopology('1', {
        sourceTopics: [group.name],
        repartitionSourceTopics: [internal(named('-by-key'))],
        stateChangelogTopics: [internal(named('-log'), compacted)],
        ...copartitioned([0], [0]),
      }),
      subtopology('2', {
        repartitionSourceTopics: [internal(named('-fixed'), { partitions: 1, replicationFactor: 1 })],
      }),
    ]
    await group.join('a')
    await group.describe()
    await group.createTopic('-late', 3)
    await group.send('a')
    await group.created('-by-key', '-fixed', '-log')
    await group.send('a')
    await group.describe()
    await group.grow(4)
    await group.acknowledge('a')
    await group.acknowledge('a')
    await group.list()
    const both = [group.name, named('-late')]
    await group.try('1', subtopology('0', { sourceTopics: both, ...copartitioned([0, 1]) }))
    await group.try('2', subtopology('0', { sourceTopics: both }))
    await group.try('3', subtopology('0', { sourceTopics: ['absent', 'gone'] }))
    await group.try(
      '4',
      subtopology('0', { sourceTopics: both, repartitionSinkTopics: [named('-x')] }),
      subtopology('1', {
        sourceTopics: [group.name],
        repartitionSourceTopics: [internal(named('-x'), { partitions: 9 })],
        ...copartitioned([0], [0]),
      }),
    )
    await group.try('5')
  },

  async 'streams-and-others'(group) {
    await group.commit('', -1)
    await group.describe()
    await group.send('a', { memberEpoch: 1 })
    await group.join('a')
    await group.fetch(null, -1)
    await group.useOtherProtocols()
    await group.joinAsClassic()
    await group.leave('a')
    await group.joinAsConsumer()
    const leave = await group.joinAsClassic()
    await group.list()
    await group.fetch(null, -1)
    await group.join('a')
    await leave()
    await group.join('a')
    await group.join('a', { groupId: 'share-members' })
  },
}
