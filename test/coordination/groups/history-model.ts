/**
 * A model of the coordinator's guarantees: partition ownership, committed offsets and generations.
 *
 * It observes requests, decisions and replies, but never derives the expected result from a decision.
 */
import type { GroupEvent, GroupReply, GroupsDecision } from '../../../src/coordination/groups/decision.ts'
import type { GroupsState } from '../../../src/coordination/groups/state.ts'
import { errorCode as codes } from '../../../src/protocol/errors.ts'
import type { ClientCommand, HistoryHost } from './history-host.ts'
import { partitionsIn } from './history-member.ts'

interface Owner {
  readonly memberId: string
  readonly generation: number
}

interface Committed {
  readonly logEnd: number
  readonly key: string
  /** Null if deleted. */
  readonly offset: bigint | null
  readonly atMs: number
}

const INCONSISTENT = codes.INCONSISTENT_GROUP_PROTOCOL
const FULL = codes.GROUP_MAX_SIZE_REACHED

export class GroupModel {
  readonly #host: HistoryHost
  readonly #asked = new Map<number, { readonly asked: ClientCommand; readonly life: number }>()
  /** Counts group deletions. A request from before a deletion does not apply to the recreated group. */
  #deletionCount = 0
  readonly #owners = new Map<string, Owner>()
  readonly #told = new Map<string, number>()
  readonly #neededMs = new Map<string, number>()
  #journal: Committed[] = []
  /** The offsets in the log, by partition. */
  readonly #offsets = new Map<string, Committed>()
  #compared: GroupsState['offsets'] | null = null
  #problem: string | null = null
  refusesSome = false
  acceptedCount = 0
  sharedCount = 0

  constructor(host: HistoryHost) {
    this.#host = host
  }

  problem(): string | null {
    return this.#problem ?? this.#host.problem() ?? this.#lostOffset()
  }

  #fail(problem: string): void {
    this.#problem ??= problem
  }

  #note(key: string, offset: bigint | null): void {
    const entry = { logEnd: this.#host.logEnd, key, offset, atMs: this.#host.nowMs }
    this.#journal.push(entry)
    this.#offsets.set(key, entry)
  }

  #lostOffset(): string | null {
    if (this.#host.state.offsets === this.#compared) return null
    this.#compared = this.#host.state.offsets
    const known = new Map<string, bigint>()
    // A deleted topic leaves a record without a commit, for its successor.
    for (const [group, topics] of this.#host.state.offsets)
      for (const [topic, partitions] of topics)
        for (const [partition, { offset }] of partitions)
          if (offset !== -1n) known.set(`${group}/${topic}/${partition}`, offset)
    for (const [key, { offset }] of this.#offsets) {
      if ((known.get(key) ?? null) !== offset) return `${key} is at ${known.get(key)}, and not at ${offset}`
      known.delete(key)
    }
    return known.size === 0 ? null : `${[...known]} come from nowhere`
  }

  request(asked: ClientCommand): GroupsDecision | null {
    this.#asked.set(asked.token, { asked, life: this.#deletionCount })
    const before = this.#host.state
    const decision = this.#host.request(asked)
    if (decision === null) return null
    if (asked.type === 'offset-commit') this.#committed(asked, decision)
    if (asked.type === 'delete-groups') {
      const [reply] = decision.replies
      if (reply?.api === 'delete-groups' && reply.body.results[0]?.errorCode === 0) {
        const groupId = asked.groupIds[0] ?? ''
        if ((before.groups.get(groupId)?.members.size ?? 0) > 0)
          this.#fail('a group with members was deleted')
        this.#forget(`${groupId}/`)
      }
    }
    if (asked.type === 'offset-delete') {
      const [reply] = decision.replies
      if (reply?.api !== 'offset-delete') return decision
      for (const { name, partitions } of reply.body.topics ?? [])
        for (const { partitionIndex, errorCode } of partitions ?? [])
          if (errorCode === 0) this.#forget(`${asked.request.groupId}/${name}/${partitionIndex}`)
    }
    return decision
  }

  #forget(prefix: string): void {
    if (prefix.endsWith('/')) {
      this.#told.delete(prefix)
      this.#deletionCount++
      for (const key of this.#owners.keys()) if (key.startsWith(prefix)) this.#owners.delete(key)
    }
    for (const [key, { offset }] of this.#offsets)
      if (offset !== null && (key === prefix || (prefix.endsWith('/') && key.startsWith(prefix))))
        this.#note(key, null)
  }

  #committed(asked: Extract<ClientCommand, { type: 'offset-commit' }>, decision: GroupsDecision): void {
    const [reply] = decision.replies
    if (reply?.api !== 'offset-commit') return
    const { groupId, memberId, generationIdOrMemberEpoch: generation } = asked.request
    const codes = reply.body.topics?.flatMap(
      ({ partitions }) => partitions?.map(({ errorCode }) => errorCode) ?? [],
    )
    let at = 0
    for (const { name, partitions } of asked.request.topics)
      for (const { partitionIndex, committedOffset } of partitions) {
        if (codes?.[at++] !== 0) continue
        const key = `${groupId}/${name}/${partitionIndex}`
        this.#note(key, committedOffset)
        this.acceptedCount++
        const owner = this.#owners.get(key)
        if (generation < 0 || owner === undefined) continue
        const isFormer = owner.generation > generation
        if (isFormer || (owner.generation === generation && owner.memberId !== memberId))
          this.#fail(
            `${memberId} of ${generation} commits ${key}, which ${owner.memberId} of ${owner.generation} has`,
          )
      }
  }

  event(event: GroupEvent): void {
    const before = [...this.#offsets]
    if (this.#host.event(event) === null) return
    if (event.type === 'topics-deleted') {
      for (const [key, { offset }] of before)
        if (offset !== null && event.topics.some((topic) => key.split('/')[1] === topic)) this.#forget(key)
      return
    }
    if (event.type !== 'expire-offsets') return
    for (const [key, { offset, atMs }] of before) {
      const [group = '', topic = '', partition] = key.split('/')
      if (offset === null || this.#host.state.offsets.get(group)?.get(topic)?.get(Number(partition))) continue
      const neededMs = this.#neededMs.get(`${group}/${topic}`) ?? 0
      // In a group with members, retention of an unsubscribed topic counts from its last commit.
      const isAlone = (this.#host.state.groups.get(group)?.members.size ?? 0) === 0
      const sinceMs = isAlone || neededMs === this.#host.nowMs ? Math.max(atMs, neededMs) : atMs
      if (this.#host.nowMs - sinceMs < this.#host.config.offsetsRetentionMs)
        this.#fail(`${key} expires after ${this.#host.nowMs - sinceMs} ms`)
      this.#forget(key)
    }
    for (const groupId of ['g', 'h']) if (!this.#host.state.groups.has(groupId)) this.#forget(`${groupId}/`)
  }

  /** Records which topics are subscribed now. */
  trackSubscriptions(): void {
    for (const group of this.#host.state.groups.values()) {
      if (group.phase === 'Empty') continue
      for (const { protocols } of group.members.values())
        for (const topic of readTopics(protocols[0]?.metadata))
          this.#neededMs.set(`${group.id}/${topic}`, this.#host.nowMs)
    }
  }

  moved(): void {
    this.#journal = this.#journal.filter(({ logEnd }) => logEnd <= this.#host.logEnd)
    this.#offsets.clear()
    // Members whose join was not committed never existed.
    this.#neededMs.clear()
    for (const entry of this.#journal) this.#offsets.set(entry.key, entry)
  }

  told(reply: GroupReply): void {
    const { asked, life } = this.#asked.get(reply.token) ?? {}
    this.#asked.delete(reply.token)
    if (asked === undefined) throw new Error('a reply without a request')
    if (life !== this.#deletionCount) return
    if (reply.api === 'join-group' && asked.type === 'join-group') {
      const { errorCode, generationId = -1 } = reply.body
      if (errorCode === INCONSISTENT || errorCode === FULL) this.refusesSome = true
      const last = this.#told.get(`${asked.request.groupId}/`) ?? -1
      if (errorCode === 0 && generationId < last) this.#fail(`generation ${generationId} follows ${last}`)
    }
    if (reply.api !== 'sync-group' || asked.type !== 'sync-group' || reply.body.errorCode !== 0) return
    const { groupId, memberId, generationId: generation } = asked.request
    this.#told.set(`${groupId}/`, Math.max(generation, this.#told.get(`${groupId}/`) ?? -1))
    for (const name of partitionsIn(reply.body.assignment)) {
      const key = `${groupId}/${name}`
      const owner = this.#owners.get(key)
      const mayCommit =
        owner !== undefined && this.#host.state.groups.get(groupId)?.members.has(owner.memberId)
      if (mayCommit && owner.memberId !== memberId && owner.generation >= generation)
        this.#fail(
          `${key} belongs to ${owner.memberId} and ${memberId} in ${owner.generation} and ${generation}`,
        )
      this.#owners.set(key, { memberId, generation })
      this.sharedCount++
    }
  }
}

const known = new WeakMap<Buffer, readonly string[]>()

/** The topics in a member's subscription. */
function readTopics(subscription: Buffer | undefined): readonly string[] {
  if (subscription === undefined) return []
  const before = known.get(subscription)
  if (before !== undefined) return before
  const topics = ['a', 'b'].filter((topic) => subscription.includes(Buffer.from([0, 1, topic.charCodeAt(0)])))
  known.set(subscription, topics)
  return topics
}
