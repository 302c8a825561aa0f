/** A group coordinator without a broker: one group `g`, an encoded log, and timers. Replies are immediate. */

import { Settings } from '../../../../src/broker/config/settings.ts'
import { groupsContext } from '../../../../src/broker/coordinators/groups/groups-context.ts'
import { TopicPatterns } from '../../../../src/broker/coordinators/groups/topic-patterns.ts'
import { configResourceType } from '../../../../src/coordination/configs/definition.ts'
import { applyDecision, applyRecord } from '../../../../src/coordination/groups/apply.ts'
import { decide } from '../../../../src/coordination/groups/decide.ts'
import { storedValueVersion } from '../../../../src/coordination/groups/record.ts'
import { emptyGroups } from '../../../../src/coordination/groups/state.ts'
import { timersAfterLoad } from '../../../../src/coordination/groups/timers-after-load.ts'
import { configResourceKey, emptyImage } from '../../../../src/coordination/metadata/image/image.ts'
import { OrderedMap } from '../../../../src/coordination/ordered-map.ts'
import { decodeGroupRecord, encodeGroupRecord } from '../../../../src/protocol/stored/groups.ts'

export const idOf = (topic: string): string => Buffer.from(topic.padEnd(16, '_')).toString('base64url')

export class TestCoordinator {
  nowMs = 1_000_000
  state = emptyGroups
  lastDecision = null
  readonly replies = new Map()
  #image = emptyImage
  #log = []
  #nextToken = 1
  readonly #timers = new Map()
  readonly #settings: Settings
  readonly #patterns = new TopicPatterns()

  constructor(topics: Record<string, number>, statics = {}) {
    this.#settings = new Settings(
      1,
      new Map(Object.entries({ 'group.initial.rebalance.delay.ms': '0', ...statics })),
    )
    for (const [name, count] of Object.entries(topics)) this.setTopic(name, count)
  }

  get group() {
    return this.state.consumerGroups.get('g')
  }

  get context() {
    const world = { clock: { wallMs: () => this.nowMs } }
    return groupsContext({ world, settings: this.#settings, quorum: { image: this.#image } }, this.#patterns)
  }

  /** A null count deletes the topic. */
  setTopic(name: string, count: number | null, id = idOf(name)) {
    const { topics, topicIds } = this.#image
    const partitions = OrderedMap.of(Array.from({ length: count }, (_, index) => [index, {}]))
    this.#image = {
      ...this.#image,
      topics: topics.with(id, { name, partitions }),
      topicIds: count === null ? topicIds.without(name) : topicIds.with(name, id),
    }
  }

  setGroupConfig(name: string, value: string) {
    const configs = this.#image.configs.with(
      configResourceKey({ type: configResourceType.group, name: 'g' }),
      { values: OrderedMap.of([[name, value]]) },
    )
    this.#image = { ...this.#image, configs }
  }

  execute(command) {
    const decision = decide(this.state, command, this.context)
    this.lastDecision = decision
    this.state = applyDecision(this.state, decision, BigInt(this.#log.length))
    this.#log.push(...decision.records.map((record) => encodeGroupRecord(record, storedValueVersion(record))))
    this.#changeTimers(decision.timers)
    for (const { token, body } of decision.replies) this.replies.set(token, body)
  }

  /** Returns undefined if the request is parked. */
  request(type: string, apiVersion: number, request, extra = {}) {
    const token = this.#nextToken++
    const client = {
      clientId: 'c',
      clientHost: '/::1',
      newMemberUuid: `uuid${token}`,
      mayDescribe: () => true,
    }
    this.execute({ type, token, apiVersion, request: { groupId: 'g', ...request }, ...client, ...extra })
    return this.replies.get(token)
  }

  heartbeat(memberId: string, memberEpoch: number, fields = {}, extra = {}) {
    const unchanged = {
      instanceId: null,
      rackId: null,
      subscribedTopicNames: null,
      subscribedTopicRegex: null,
      serverAssignor: null,
    }
    const start =
      memberEpoch === 0
        ? { rebalanceTimeoutMs: 10_000, topicPartitions: [] }
        : { rebalanceTimeoutMs: -1, topicPartitions: null }
    return this.request(
      'consumer-group-heartbeat',
      1,
      { memberId, memberEpoch, ...unchanged, ...start, ...fields },
      extra,
    )
  }

  advance(ms: number) {
    this.nowMs += ms
    for (const [key, { dueMs, command }] of this.#timers)
      if (dueMs <= this.nowMs && this.#timers.delete(key)) this.execute(command)
  }

  /** Compacts the first `share` of the log, then loads it. */
  reload(share = 1) {
    const clean = this.#log.slice(0, Math.floor(this.#log.length * share))
    const last = new Map(clean.map((record) => [record.key.toString('hex'), record]))
    this.#log = [
      ...clean.filter((record) => last.get(record.key.toString('hex')) === record),
      ...this.#log.slice(clean.length),
    ]
    this.state = this.#log.reduce(
      (state, { key, value }, offset) =>
        applyRecord(state, decodeGroupRecord(key, value).value, { offset: BigInt(offset), producerId: -1n }),
      emptyGroups,
    )
    this.#timers.clear()
    this.#changeTimers(timersAfterLoad(this.state, this.context))
  }

  #changeTimers(changes) {
    for (const { type, key, delayMs, command, keepsExisting } of changes) {
      if (type === 'cancel') this.#timers.delete(key)
      else if (!keepsExisting || !this.#timers.has(key))
        this.#timers.set(key, { dueMs: this.nowMs + delayMs, command })
    }
  }
}
