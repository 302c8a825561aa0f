/**
 * A group member that joins, commits, stalls past its session timeout, leaves or crashes. It records every
 * assignment and commit.
 *
 * After a stall it commits once before rejoining, which the coordinator must reject if the member was
 * evicted. It also sends commits from an earlier generation, as a delayed request would, and those must be
 * rejected too.
 */
import { ClientError, type TopicPartition } from '../../client/index.ts'
import { type Cluster, committedOffsets } from '../../client/internal.ts'
import { offsetCommit } from '../../protocol/messages/offset-commit.ts'
import type { SeededRandom } from '../../runtime/seeded-random.ts'
import type { History } from '../history.ts'
import { ManualMember } from './manual-member.ts'

const SESSION_MS = 1_500
const REBALANCE_MS = 3_000
const STEP_MS_MAX = 200
const STALL_MS_MAX = 4_000
const LATE_SHARE = 0.3
/** The last OffsetCommit version that uses topic names instead of ids. */
const COMMIT_VERSION_BY_NAME = 9
const ACTIONS = ['steps', 'steps', 'steps', 'steps', 'steps', 'stalls', 'leaves', 'crashes'] as const

/** A member's offsets, by assigned partition. */
type Positions = Map<string, TopicPartition & { offset: number }>

/** A member's assignment in one generation. */
interface Assignment {
  readonly memberId: string
  readonly generationId: number
  readonly positions: Positions
}

export class ErraticMember {
  readonly #cluster: Cluster
  readonly #history: History
  readonly #random: SeededRandom
  readonly #group: string
  readonly #topic: string

  constructor(cluster: Cluster, history: History, random: SeededRandom, group: string, topic: string) {
    this.#cluster = cluster
    this.#history = history
    this.#random = random
    this.#group = group
    this.#topic = topic
  }

  /** Runs one member incarnation after another. */
  async run(isOver: () => boolean): Promise<void> {
    while (!isOver()) {
      const member = new ManualMember(this.#cluster, {
        groupId: this.#group,
        topics: [this.#topic],
        sessionTimeoutMs: SESSION_MS,
        rebalanceTimeoutMs: REBALANCE_MS,
      })
      try {
        await this.#runMember(member, isOver)
      } catch (error) {
        if (!(error instanceof ClientError)) throw error
      }
      member.close()
      await this.#pause(STEP_MS_MAX)
    }
  }

  /** Runs until the member leaves, or crashes without sending LeaveGroup. */
  async #runMember(member: ManualMember, isOver: () => boolean): Promise<void> {
    let earlier: Assignment | null = null
    while (!isOver()) {
      const positions = await this.#join(member)
      const assignment = { memberId: member.memberId, generationId: member.generationId, positions }
      if (earlier !== null && this.#random.chance(LATE_SHARE)) await this.#commitLate(earlier, assignment)
      earlier = assignment
      const action = await this.#steps(member, positions, isOver)
      if (action === 'crashes') return
      if (action === 'leaves') break
    }
    await member.leave()
  }

  async #join(member: ManualMember): Promise<Positions> {
    const invokedMs = this.#nowMs()
    const assignment = await member.join()
    const { memberId, generationId } = member
    const partitions = assignment.map(({ topic, partition }) => `${topic}-${partition}`)
    this.#history.joins.push({
      group: this.#group,
      member: memberId,
      generation: generationId,
      assignment: partitions,
      invokedMs,
      endedMs: this.#nowMs(),
    })
    const fetchedMs = this.#nowMs()
    const committed =
      assignment.length === 0 ? [] : await committedOffsets(this.#cluster, this.#group, assignment)
    return new Map(
      committed.map(({ topic, partition, offset }) => {
        const key = `${this.#group} ${topic}-${partition}`
        this.#history.offsetReads.push({ group: key, offset, invokedMs: fetchedMs })
        return [key, { topic, partition, offset }]
      }),
    )
  }

  /** Commits and sends heartbeats while the assignment is valid. Returns what the member does next. */
  async #steps(
    member: ManualMember,
    positions: Positions,
    isOver: () => boolean,
  ): Promise<'joins again' | 'leaves' | 'crashes'> {
    while (!isOver()) {
      const action = this.#random.pick(ACTIONS)
      if (action === 'leaves' || action === 'crashes') return action
      await this.#pause(action === 'stalls' ? STALL_MS_MAX : STEP_MS_MAX)
      if (!(await this.#commit(member, positions))) return 'joins again'
      if (!(await member.heartbeat())) return 'joins again'
    }
    return 'leaves'
  }

  async #commit(member: ManualMember, positions: Positions): Promise<boolean> {
    const invokedMs = this.#nowMs()
    const commits = [...positions].map(([group, position]) => {
      position.offset = Math.max(0, position.offset + 1)
      const commit = {
        group,
        offset: position.offset,
        invokedMs,
        acknowledgedMs: Number.POSITIVE_INFINITY,
        generation: member.generationId,
      }
      this.#history.commits.push(commit)
      return commit
    })
    const isKept = await member.commit([...positions.values()])
    if (isKept) for (const commit of commits) commit.acknowledgedMs = this.#nowMs()
    return isKept
  }

  /** Sends a commit from the previous generation. */
  async #commitLate(earlier: Assignment, { memberId, generationId }: Assignment): Promise<void> {
    const generation = earlier.generationId
    if (earlier.memberId !== memberId || generation >= generationId || earlier.positions.size === 0) return
    const invokedMs = this.#nowMs()
    const commits = [...earlier.positions].map(([group, { offset }]) => {
      const acknowledgedMs = Number.POSITIVE_INFINITY
      const commit = { group, offset: offset + 1, invokedMs, acknowledgedMs, generation }
      this.#history.commits.push(commit)
      return commit
    })
    const topics = [...earlier.positions.values()].map(({ topic, partition, offset }) => ({
      name: topic,
      partitions: [{ partitionIndex: partition, committedOffset: BigInt(offset + 1), committedMetadata: '' }],
    }))
    const body = { groupId: this.#group, generationIdOrMemberEpoch: generation, memberId, topics }
    const response = await this.#cluster.atCoordinator(this.#group, (node) =>
      this.#cluster.request(node, offsetCommit, body, { versionMax: COMMIT_VERSION_BY_NAME }),
    )
    const isRefused = response.topics.some(({ partitions }) =>
      partitions.some(({ errorCode }) => errorCode !== 0),
    )
    if (!isRefused) for (const commit of commits) commit.acknowledgedMs = this.#nowMs()
  }

  #pause(limitMs: number): Promise<void> {
    return this.#cluster.pause(this.#random.between(0, limitMs))
  }

  #nowMs(): number {
    return this.#cluster.world.clock.monotonicMs()
  }
}
