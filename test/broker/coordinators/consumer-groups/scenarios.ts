/** Conversations with a group coordinator about KIP-848. Each response becomes one line of a transcript. */
import { setTimeout as sleep } from 'node:timers/promises'
import { decodeAssignment } from '../../../../src/coordination/groups/consumer/classic-protocol.ts'
import { encodeToBuffer } from '../../../../src/protocol/codec/compile.ts'
import {
  consumerProtocolAssignment,
  consumerProtocolSubscription,
} from '../../../../src/protocol/consumer-protocol.ts'
import { errorName } from '../../../../src/protocol/errors.ts'
import { consumerGroupDescribe } from '../../../../src/protocol/messages/consumer-group-describe.ts'
import { consumerGroupHeartbeat } from '../../../../src/protocol/messages/consumer-group-heartbeat.ts'
import { createPartitions } from '../../../../src/protocol/messages/create-partitions.ts'
import { deleteGroups } from '../../../../src/protocol/messages/delete-groups.ts'
import { describeGroups } from '../../../../src/protocol/messages/describe-groups.ts'
import { findCoordinator } from '../../../../src/protocol/messages/find-coordinator.ts'
import { heartbeat } from '../../../../src/protocol/messages/heartbeat.ts'
import { joinGroup } from '../../../../src/protocol/messages/join-group.ts'
import { leaveGroup } from '../../../../src/protocol/messages/leave-group.ts'
import { listGroups } from '../../../../src/protocol/messages/list-groups.ts'
import { offsetCommit } from '../../../../src/protocol/messages/offset-commit.ts'
import { offsetDelete } from '../../../../src/protocol/messages/offset-delete.ts'
import { offsetFetch } from '../../../../src/protocol/messages/offset-fetch.ts'
import { syncGroup } from '../../../../src/protocol/messages/sync-group.ts'
import type { RawConnection } from '../../../cluster/support/raw-connection.ts'
import { createTopic } from '../../../cluster/support/raw-requests.ts'

const versioned = (message, version, body) =>
  Buffer.concat([Buffer.from([0, version]), encodeToBuffer(message, version, body)])

/** The group and its topic of four partitions have the scenario's name. */
class Conversation {
  readonly lines: string[] = []
  readonly #raw: RawConnection
  readonly #name: string
  readonly #settleMs: number
  /** What each member was last told. */
  readonly #members = new Map()
  topicId = ''

  constructor(raw: RawConnection, name: string, settleMs: number) {
    this.#raw = raw
    this.#name = name
    this.#settleMs = settleMs
  }

  #say(step, code, ...details) {
    let line = [
      `${step}:`,
      errorName(code),
      ...details.filter((detail) => detail != null && detail !== ''),
    ].join(' ')
    for (const [name, { memberId }] of this.#members) if (memberId) line = line.replaceAll(memberId, name)
    this.lines.push(line)
  }

  /** Kafka's coordinator learns of topics, and resolves regexes, in the background. */
  settle = () => sleep(this.#settleMs)

  async start() {
    this.topicId = await createTopic(this.#raw, this.#name, 4)
    await this.settle()
  }

  async grow(count) {
    await this.#raw.request(createPartitions, 3, {
      topics: [{ name: this.#name, count, assignments: null }],
      validateOnly: false,
      timeoutMs: 30_000,
    })
    await this.settle()
  }

  async #heartbeat(step, name, fields) {
    const before = this.#members.get(name)
    const body = { groupId: this.#name, memberId: name, memberEpoch: before?.epoch ?? 0, ...fields }
    const { errorCode, errorMessage, memberEpoch, assignment } = await this.#raw.request(
      consumerGroupHeartbeat,
      1,
      body,
    )
    const partitions = assignment?.topicPartitions.flatMap((topic) => topic.partitions).sort()
    if (errorCode === 0)
      this.#members.set(name, { epoch: memberEpoch, partitions: partitions ?? before?.partitions ?? [] })
    const extra = step === 'joins' || step === 'acknowledges' ? '' : JSON.stringify(fields)
    this.#say(
      `${name} ${step} ${extra}`.trim().replaceAll(this.topicId, 'ID'),
      errorCode,
      errorMessage,
      errorCode === 0 ? `epoch ${memberEpoch}` : '',
      partitions && `[${partitions}]`,
    )
  }

  join(name, fields = {}) {
    const subscription = { subscribedTopicNames: [this.#name], serverAssignor: 'range' }
    return this.#heartbeat('joins', name, {
      memberEpoch: 0,
      rebalanceTimeoutMs: 60_000,
      topicPartitions: [],
      ...subscription,
      ...fields,
    })
  }

  send = (name, fields = {}) => this.#heartbeat('sends', name, fields)
  owning = (partitions) => ({ topicPartitions: [{ topicId: this.topicId, partitions }] })
  acknowledge = (name, fields = {}) =>
    this.#heartbeat('acknowledges', name, { ...this.owning(this.#members.get(name).partitions), ...fields })

  async commit(name, epoch, partitionIndex, version = 9) {
    const topics = [
      { name: this.#name, partitions: [{ partitionIndex, committedOffset: 1n, committedMetadata: '' }] },
    ]
    const memberId = this.#members.get(name)?.memberId ?? name
    const response = await this.#raw.request(offsetCommit, version, {
      groupId: this.#name,
      memberId,
      generationIdOrMemberEpoch: epoch,
      topics,
    })
    this.#say(
      `"${name}" commits ${partitionIndex} at epoch ${epoch}, v${version}`,
      response.topics[0].partitions[0].errorCode,
    )
  }

  async fetch(memberId, memberEpoch) {
    const { groups } = await this.#raw.request(offsetFetch, 9, {
      groups: [{ groupId: this.#name, memberId, memberEpoch, topics: null }],
    })
    const partitions = groups[0].topics.flatMap((topic) =>
      topic.partitions.map(({ partitionIndex }) => partitionIndex),
    )
    this.#say(
      `${memberId} fetches offsets at epoch ${memberEpoch}`,
      groups[0].errorCode,
      `[${partitions.sort()}]`,
    )
  }

  async describe() {
    const [group] = (
      await this.#raw.request(consumerGroupDescribe, 1, {
        groupIds: [this.#name],
        includeAuthorizedOperations: true,
      })
    ).groups
    const list = ({ topicPartitions }) => topicPartitions.flatMap(({ partitions }) => partitions).sort()
    const members = group.members.map(
      (member) =>
        `${member.memberId}(type ${member.memberType}, epoch ${member.memberEpoch}, [${list(member.assignment)}] to [${list(member.targetAssignment)}])`,
    )
    const summary = `${group.groupState} ${group.groupEpoch}/${group.assignmentEpoch} ${group.assignorName} ${group.authorizedOperations}`
    this.#say('describe', group.errorCode, group.errorMessage ?? summary, ...members.sort())
    const [classic] = (await this.#raw.request(describeGroups, 6, { groups: [this.#name] })).groups
    const listed = (await this.#raw.request(listGroups, 5, {})).groups.find(
      ({ groupId }) => groupId === this.#name,
    )
    this.#say(
      'describe as classic, and list',
      classic.errorCode,
      classic.errorMessage,
      classic.groupState,
      listed?.groupType,
      listed?.groupState,
    )
  }

  async delete() {
    const topics = [{ name: this.#name, partitions: [{ partitionIndex: 0 }] }]
    const offsets = await this.#raw.request(offsetDelete, 0, { groupId: this.#name, topics })
    this.#say('delete an offset', offsets.errorCode || offsets.topics[0].partitions[0].errorCode)
    this.#say(
      'delete',
      (await this.#raw.request(deleteGroups, 2, { groupsNames: [this.#name] })).results[0].errorCode,
    )
  }

  #classic(name) {
    const { memberId = '', epoch: generationId, groupInstanceId = null } = this.#members.get(name) ?? {}
    return { groupId: this.#name, memberId, generationId, groupInstanceId }
  }

  /** A static member, whose id sorts as its name does. */
  async classicJoin(
    name,
    { owned = [], protocolType = 'consumer', protocol = 'range', instanceId = name } = {},
  ) {
    const metadata = versioned(consumerProtocolSubscription, 1, {
      topics: [this.#name],
      ownedPartitions: [{ topic: this.#name, partitions: owned }],
    })
    const timeouts = { sessionTimeoutMs: 60_000, rebalanceTimeoutMs: 60_000 }
    const body = {
      ...this.#classic(name),
      ...timeouts,
      groupInstanceId: instanceId,
      protocolType,
      protocols: [{ name: protocol, metadata }],
    }
    const { errorCode, memberId, generationId, leader, protocolName } = await this.#raw.request(
      joinGroup,
      9,
      body,
    )
    if (errorCode === 0)
      this.#members.set(name, { memberId, epoch: generationId, groupInstanceId: instanceId })
    this.#say(
      `${name} sends JoinGroup, owning [${owned}]`,
      errorCode,
      errorCode === 0 ? `generation ${generationId} ${protocolName} leader "${leader}"` : '',
    )
  }

  /** As the leader, the member gives itself `partitions`. */
  async classicSync(name, partitions = null, userData = null) {
    const member = this.#classic(name)
    const assignedPartitions = [{ topic: this.#name, partitions }]
    const assignments =
      partitions === null
        ? []
        : [
            {
              memberId: member.memberId,
              assignment: versioned(consumerProtocolAssignment, 0, { assignedPartitions, userData }),
            },
          ]
    // Version 3 is that of kafkajs, for which Sluice stores start offsets.
    const { errorCode, assignment } = await this.#raw.request(syncGroup, 4, { ...member, assignments })
    const assigned = decodeAssignment(assignment, { idOf: (topic) => topic })?.get(this.#name) ?? []
    this.#say(`${name} sends SyncGroup`, errorCode, `[${[...assigned].sort()}]`)
  }

  async classicHeartbeat(name, fields = {}) {
    this.#say(
      `${name} sends Heartbeat`,
      (await this.#raw.request(heartbeat, 4, { ...this.#classic(name), ...fields })).errorCode,
    )
  }

  async remove(...members) {
    const response = await this.#raw.request(leaveGroup, 5, { groupId: this.#name, members })
    this.#say(
      `remove ${JSON.stringify(members)}`,
      response.errorCode,
      ...response.members.map(({ errorCode }) => errorName(errorCode)),
    )
  }
}

export const scenarios: Record<string, (c: Conversation) => Promise<void>> = {
  async validation(c) {
    await c.describe()
    await c.send('a', { memberEpoch: 1 })
    await c.send('a', { memberEpoch: -1 })
    await c.send('a', { memberEpoch: -2 })
    await c.send('a', { memberEpoch: -3 })
    for (const fields of [
      { memberId: '' },
      { groupId: '' },
      { instanceId: '' },
      { rackId: '' },
      { rebalanceTimeoutMs: -1 },
      { topicPartitions: null },
      c.owning([0]),
      { subscribedTopicNames: null },
      { serverAssignor: 'sticky' },
      { subscribedTopicRegex: '(?=x)' },
      { subscribedTopicRegex: '[' },
    ])
      await c.join('a', fields)
    for (const name of 'abcde') await c.join(name)
    await c.send('z', { memberEpoch: -1 })
    await c.send('d', { memberEpoch: -1 })
    await c.send('z', { memberEpoch: 1 })
  },
  async handover(c) {
    await c.join('a')
    await c.acknowledge('a')
    await c.describe()
    await c.join('b')
    await c.send('a')
    await c.send('b')
    await c.describe()
    await c.commit('a', 2, 3)
    await c.send('a', c.owning([0, 1, 2]))
    await c.acknowledge('a')
    await c.send('b')
    await c.describe()
    for (const [epoch, partition] of [
      [2, 0],
      [2, 3],
      [1, 0],
      [4, 0],
      [3, 3],
    ])
      await c.commit('a', epoch, partition)
    await c.commit('a', 3, 0, 8)
    await c.commit('', -1, 0)
    await c.commit('z', 3, 0)
    for (const [member, epoch] of [
      ['a', 3],
      ['a', 2],
      ['z', 3],
      [null, -1],
    ])
      await c.fetch(member, epoch)
    await c.send('a', { memberEpoch: 2, ...c.owning([0, 1]) })
    await c.send('a', { memberEpoch: 2, ...c.owning([0, 1, 2]) })
    await c.send('a', { memberEpoch: 2 })
    await c.send('a', { memberEpoch: 9 })
    await c.join('a')
    await c.delete()
    await c.send('b', { memberEpoch: -1 })
    await c.describe()
    await c.send('a')
    await c.grow(6)
    await c.send('a')
    await c.send('a', { subscribedTopicNames: [] })
    await c.acknowledge('a')
    await c.send('a', { memberEpoch: -1 })
    await c.commit('', -1, 1)
    await c.delete()
    await c.describe()
  },
  async static(c) {
    await c.join('a', { instanceId: 'one' })
    await c.join('b', { instanceId: 'one' })
    await c.send('a', { instanceId: 'two' })
    await c.send('a', { instanceId: 'one', memberEpoch: -2 })
    await c.describe()
    await c.join('b', { instanceId: 'one' })
    await c.send('a', { instanceId: 'one', memberEpoch: 2 })
    await c.describe()
    await c.join('c')
    await c.remove({ memberId: '', groupInstanceId: 'one' }, { memberId: 'z', groupInstanceId: null })
    await c.send('c')
  },
  async migration(c) {
    await c.classicJoin('a')
    await c.classicSync('a', [0, 1, 2, 3])
    await c.commit('a', 1, 0)
    await c.describe()
    await c.send('b', { memberEpoch: 1 })
    await c.join('b', { instanceId: 'b' })
    await c.describe()
    await c.classicHeartbeat('a')
    await c.commit('a', 1, 3, 8)
    await c.classicJoin('a', { owned: [0, 1, 2, 3] })
    await c.classicSync('a')
    await c.send('b', { instanceId: 'b' })
    await c.classicHeartbeat('a')
    await c.classicJoin('a', { owned: [0, 1] })
    await c.classicSync('a')
    await c.classicHeartbeat('a')
    await c.classicHeartbeat('a', { generationId: 1 })
    await c.send('b', { instanceId: 'b' })
    await c.classicJoin('c', { protocol: 'other' })
    await c.classicJoin('c', { protocolType: 'connect' })
    await c.describe()
    await c.send('b', { instanceId: 'b', memberEpoch: -1 })
    await c.describe()
    await c.classicHeartbeat('a')
    await c.classicJoin('a', { owned: [0, 1] })
    await c.fetch(null, -1)
  },
  async 'custom-assignor'(c) {
    await c.classicJoin('a')
    await c.classicSync('a', [0], Buffer.from('data'))
    await c.join('b')
    await c.classicHeartbeat('a')
  },
  async 'other-protocol'(c) {
    await c.classicJoin('a', { protocolType: 'connect' })
    await c.join('b')
  },
  async 'empty-groups'(c) {
    await c.commit('', -1, 2)
    await c.join('a')
    await c.fetch('a', 2)
    await c.send('a', { memberEpoch: -1 })
    await c.classicJoin('b')
    await c.fetch(null, -1)
    await c.describe()
  },
}

/** Creates `__consumer_offsets`, and waits until the coordinators of all scenarios have loaded. */
export async function awaitCoordinators(raw: RawConnection): Promise<void> {
  for (const groupId of Object.keys(scenarios)) {
    await raw.request(findCoordinator, 3, { key: groupId, keyType: 0 })
    while ((await raw.request(describeGroups, 0, { groups: [groupId] })).groups[0].errorCode !== 0)
      await sleep(50)
  }
}

export async function transcriptOf(raw: RawConnection, name: string, settleMs: number): Promise<string[]> {
  const conversation = new Conversation(raw, name, settleMs)
  await conversation.start()
  await scenarios[name](conversation)
  return conversation.lines
}

/** The broker configs that the scenarios need. */
export const settings = { 'group.initial.rebalance.delay.ms': '0', 'group.consumer.max.size': '4' }
