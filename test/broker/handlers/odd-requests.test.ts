/**
 * Thousands of requests with unusual values, for nearly every API. None may crash a broker, cause an internal
 * error or go without a response, and the broker must still serve afterwards.
 */
import { expect, it } from 'vitest'
import { resumeGroup } from '../../../src/admin-tools/groups/pause.ts'
import { handlers } from '../../../src/broker/handlers/index.ts'
import { ClientError } from '../../../src/client/client-error.ts'
import { BrokerConnection } from '../../../src/client/network/connection.ts'
import { addRaftVoter } from '../../../src/protocol/messages/add-raft-voter.ts'
import { deleteTopics } from '../../../src/protocol/messages/delete-topics.ts'
import { joinGroup } from '../../../src/protocol/messages/join-group.ts'
import { produce } from '../../../src/protocol/messages/produce.ts'
import { removeRaftVoter } from '../../../src/protocol/messages/remove-raft-voter.ts'
import { syncGroup } from '../../../src/protocol/messages/sync-group.ts'
import { unregisterBroker } from '../../../src/protocol/messages/unregister-broker.ts'
import { updateFeatures } from '../../../src/protocol/messages/update-features.ts'
import type { Api } from '../../../src/protocol/schema/message.ts'
import { hostTurn } from '../../../src/runtime/node/timers/host-turn.ts'
import type { SeededRandom } from '../../../src/runtime/seeded-random.ts'
import { Simulation } from '../../../src/simulation/simulation.ts'
import { ManualMember } from '../../../src/simulation/workload/manual-member.ts'
import { createTopic } from '../../client/admin-calls.ts'
import { type Known, OddValues } from '../support/odd-values.ts'

const ANY_TIME = { 'message.timestamp.after.max.ms': '9223372036854775807' }
const CLEANED = { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0.01' }
const TOPICS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  orders: {},
  compacted: { ...CLEANED, ...ANY_TIME },
  stamped: { ...CLEANED, 'message.timestamp.type': 'LogAppendTime' },
  free: ANY_TIME,
  both: { ...ANY_TIME, 'cleanup.policy': 'compact,delete', 'compression.type': 'gzip' },
}
const SETTINGS = {
  'offsets.topic.num.partitions': '1',
  'group.initial.rebalance.delay.ms': '0',
  'log.retention.check.interval.ms': '1000',
  'log.cleaner.backoff.ms': '500',
}
/** These correctly dismantle the cluster when they succeed. */
const DESTRUCTIVE: readonly Api[] = [
  addRaftVoter,
  removeRaftVoter,
  unregisterBroker,
  updateFeatures,
  deleteTopics,
]
/** These may wait for other members, up to the members' timeouts. */
const LONG_WAITING: readonly Api[] = [joinGroup, syncGroup]
/** Sent more often, because most other requests depend on them. */
const FREQUENT: readonly Api[] = [produce, produce, produce, joinGroup, joinGroup, syncGroup, syncGroup]
const ANSWER_MS_MAX = 1_500
const QUIET_MS = 45_000

class OddClient {
  readonly #simulation: Simulation
  readonly #random: SeededRandom
  readonly #known: Known
  readonly #values: OddValues
  #connection: BrokerConnection | null = null

  constructor(simulation: Simulation, known: Known) {
    this.#simulation = simulation
    this.#random = simulation.random.stream('odd requests')
    this.#known = known
    this.#values = new OddValues(this.#random, known)
  }

  /** Sends one request. Returns the problem with its response, or null. */
  async send(): Promise<string | null> {
    const random = this.#random
    const served = handlers.filter(({ api }) => !DESTRUCTIVE.some(({ key }) => key === api.key))
    const frequent = FREQUENT.flatMap(({ key }) => served.filter(({ api }) => api.key === key))
    const { api, versions } = random.pick([...served, ...frequent])
    const version = versions.min + random.below(versions.max - versions.min + 1)
    const body = this.#values.request(api.request.fields, version)
    try {
      const connection = await this.#open()
      const options = { versionMax: version, timeoutMs: ANSWER_MS_MAX }
      this.#learn(await connection.request(api, body, options))
      return null
    } catch (error) {
      const mayWait = LONG_WAITING.some(({ key }) => key === api.key)
      // A value that does not fit its field is never sent.
      if (!(error instanceof ClientError)) return null
      return mayWait && error.code === 'TIMED_OUT' ? null : `${api.name} ${version}: ${error.message}`
    }
  }

  async #open(): Promise<BrokerConnection> {
    if (this.#connection?.isOpen) return this.#connection
    const { world } = this.#simulation.client('odd')
    const { host } = this.#random.pick(this.#simulation.nodes)
    const options = { clientId: 'odd', connectTimeoutMs: 1_000, requestTimeoutMs: 5_000 }
    this.#connection = await BrokerConnection.open(world.network, world.clock, host, 9092, options)
    return this.#connection
  }

  /** Remembers the member ids that the coordinator assigned. */
  #learn(answer: Readonly<Record<string, unknown>>): void {
    const { memberId, generationId } = answer
    if (typeof generationId === 'number' && generationId >= 0) this.#known.generation = generationId
    if (typeof memberId !== 'string' || memberId === '') return
    this.#known.memberIds.push(memberId)
    if (this.#known.memberIds.length > 8) this.#known.memberIds.splice(1, 1)
  }
}

async function start(seed: number, nodes: number): Promise<{ simulation: Simulation; known: Known }> {
  const simulation = new Simulation({ seed, nodes, settings: SETTINGS, hostTurn, keepsLines: true })
  await simulation.start()
  const admin = simulation.client('admin')
  for (const [name, configs] of Object.entries(TOPICS)) {
    const rolled = { ...configs, 'segment.ms': '3000' }
    const topic = { name, partitions: 2, replicationFactor: nodes, configs: rolled }
    await simulation.settled(createTopic(admin, topic))
  }
  const { topics } = await simulation.settled(admin.refresh(null))
  const topicIds = topics.map(({ topicId }) => topicId)
  return { simulation, known: { topics: Object.keys(TOPICS), topicIds, memberIds: [''], generation: -1 } }
}

/** Whether a group can still be joined and keeps its commits. */
async function servesGroups(simulation: Simulation): Promise<boolean> {
  const admin = simulation.client('late')
  await simulation.settled(
    createTopic(admin, { name: 'fresh', partitions: 1, replicationFactor: 1, configs: {} }),
  )
  const timeouts = { sessionTimeoutMs: 10_000, rebalanceTimeoutMs: 10_000 }
  const member = new ManualMember(admin, { groupId: 'team', topics: ['fresh'], ...timeouts })
  await simulation.settled(member.join())
  // One of the requests may have been a valid pause.
  await simulation.settled(resumeGroup(admin, { groupId: 'team' }))
  const share = await simulation.settled(member.join())
  const committing = member.commit(share.map((place) => ({ ...place, offset: 3 })))
  return share.length === 1 && (await simulation.settled(committing))
}

it.each([
  [1, 1, 1_500],
  [2, 1, 1_500],
  [3, 1, 1_500],
  [4, 3, 800],
])(
  'odd requests do no harm: seed %i, nodes: %i',
  async (seed, nodes, requests) => {
    const { simulation, known } = await start(seed, nodes)
    const client = new OddClient(simulation, known)
    const wrong: string[] = []
    for (let count = 0; count < requests; count++) {
      const told = await simulation.settled(client.send())
      if (told !== null) wrong.push(told)
    }
    // Let retention, compaction and expiry process what was written.
    await simulation.pass(QUIET_MS)
    expect(wrong).toEqual([])
    expect(simulation.transcript.lines.filter((line) => line.includes(' error '))).toEqual([])
    expect(simulation.nodes.every(({ isRunning }) => isRunning)).toBe(true)
    expect(await servesGroups(simulation)).toBe(true)
  },
  60_000,
)
