/**
 * A well-behaved eager or cooperative group member for random histories.
 *
 * It joins, assigns partitions if it is the leader, consumes, commits and rejoins. It can die at any time. A
 * static member's next incarnation has the same instance id.
 */

import type { GroupReply } from '../../../src/coordination/groups/decision.ts'
import { compile, encodeToBuffer } from '../../../src/protocol/codec/compile.ts'
import {
  consumerProtocolAssignment,
  consumerProtocolSubscription,
} from '../../../src/protocol/consumer-protocol.ts'
import { errorCode } from '../../../src/protocol/errors.ts'
import { ZERO_UUID } from '../../../src/protocol/uuid.ts'
import type { ClientCommand } from './history-host.ts'

type Body<A extends GroupReply['api']> = Extract<GroupReply, { readonly api: A }>['body']

export interface Surroundings {
  readonly nowMs: () => number
  readonly partitionsOf: (topic: string) => number
  readonly send: (member: HistoryMember, command: (token: number) => ClientCommand) => number
  readonly say: (line: string) => void
}

export interface MemberFacts {
  readonly name: string
  readonly groupId: string
  readonly instanceId: string | null
  readonly protocols: readonly string[]
  readonly topics: readonly string[]
  readonly joinVersion: number
  readonly sessionTimeoutMs: number
  readonly rebalanceTimeoutMs: number
}

const REQUEST_TIMEOUT_MS = 10_000
const HEARTBEAT_MS = 2_000
const SUBSCRIPTION_VERSION = 1
const VERSION_BYTES = Buffer.from([0, SUBSCRIPTION_VERSION])

export class HistoryMember {
  readonly facts: MemberFacts
  readonly #around: Surroundings
  memberId = ''
  generation = -1
  stage: 'out' | 'joining' | 'syncing' | 'in' | 'dead' = 'out'
  owned: readonly string[] = []
  #protocols: readonly string[]
  #protocol: string | null = null
  /** The partition counts that this member assigned as leader. Null if it is not the leader. */
  #divided: string | null = null
  #awaits: { readonly token: number; readonly untilMs: number } | null = null
  #beats: { readonly token: number; readonly untilMs: number } | null = null
  #beatMs = 0
  #position = 0

  constructor(facts: MemberFacts, around: Surroundings) {
    this.facts = facts
    this.#protocols = facts.protocols
    this.#around = around
  }

  act(commits: boolean): void {
    if (this.stage === 'dead') return
    const nowMs = this.#around.nowMs()
    if (this.#awaits !== null && nowMs >= this.#awaits.untilMs) {
      // The client drops the connection, but the request may still arrive.
      this.#awaits = null
      this.stage = 'out'
    }
    if (this.#beats !== null && nowMs >= this.#beats.untilMs) this.#beats = null
    if (this.stage === 'in' && this.#divided !== null && this.#divided !== this.#counts) this.stage = 'out'
    if (this.stage === 'out') this.#join()
    if (this.stage !== 'in' && !(this.stage === 'joining' && this.generation >= 0)) return
    if (this.#beats === null && nowMs >= this.#beatMs) this.#beat()
    if (commits && this.owned.length > 0) this.#commit()
  }

  get #counts(): string {
    return ['a', 'b'].map((topic) => this.#around.partitionsOf(topic)).join(' ')
  }

  get #keepsWhileJoining(): boolean {
    return this.#protocols.every((name) => name === 'cooperative')
  }

  #join(): void {
    const { groupId, instanceId, topics, joinVersion, sessionTimeoutMs, rebalanceTimeoutMs } = this.facts
    if (!this.#keepsWhileJoining) this.owned = []
    const ownedPartitions = byTopic(this.owned)
    const metadata = Buffer.concat([
      VERSION_BYTES,
      encodeToBuffer(consumerProtocolSubscription, SUBSCRIPTION_VERSION, {
        topics: [...topics],
        ownedPartitions,
      }),
    ])
    const request = {
      groupId,
      memberId: this.memberId,
      groupInstanceId: joinVersion >= 5 ? instanceId : null,
      sessionTimeoutMs,
      rebalanceTimeoutMs,
      protocolType: 'consumer',
      protocols: this.#protocols.map((name) => ({ name, metadata })),
      reason: null,
    }
    this.stage = 'joining'
    this.#ask(rebalanceTimeoutMs + 5_000, (token) => ({
      type: 'join-group',
      token,
      apiVersion: joinVersion,
      clientId: this.facts.name,
      clientHost: '/h',
      newMemberUuid: `u${token}`,
      request,
    }))
  }

  #ask(timeoutMs: number, command: (token: number) => ClientCommand): void {
    const untilMs = this.#around.nowMs() + timeoutMs
    this.#awaits = { token: this.#around.send(this, command), untilMs }
  }

  get #identity() {
    const { groupId, instanceId, joinVersion } = this.facts
    return { groupId, memberId: this.memberId, groupInstanceId: joinVersion >= 5 ? instanceId : null }
  }

  #beat(): void {
    const request = { ...this.#identity, generationId: this.generation }
    const untilMs = this.#around.nowMs() + REQUEST_TIMEOUT_MS
    const token = this.#around.send(this, (token) => ({ type: 'heartbeat', token, apiVersion: 4, request }))
    this.#beats = { token, untilMs }
    this.#beatMs = this.#around.nowMs() + HEARTBEAT_MS
  }

  #commit(): void {
    const topics = byTopic(this.owned).map(({ topic, partitions }) => ({
      name: topic,
      topicId: ZERO_UUID,
      partitions: partitions.map((partitionIndex) => ({
        partitionIndex,
        committedOffset: BigInt(++this.#position),
        committedLeaderEpoch: -1,
        committedMetadata: null,
      })),
    }))
    const request = {
      ...this.#identity,
      generationIdOrMemberEpoch: this.generation,
      retentionTimeMs: -1n,
      topics,
    }
    this.#around.send(this, (token) => ({ type: 'offset-commit', token, apiVersion: 9, request }))
  }

  /** Changes the member's assignment protocols. */
  change(protocols: readonly string[]): void {
    this.#protocols = protocols
    if (this.stage === 'in') this.stage = 'out'
  }

  leave(): void {
    if (this.stage === 'dead') return
    const { memberId } = this
    const members = [{ memberId, groupInstanceId: this.#identity.groupInstanceId, reason: null }]
    const { groupId } = this.facts
    if (memberId !== '') {
      const request = { groupId, memberId, members }
      this.#around.send(this, (token) => ({ type: 'leave-group', token, apiVersion: 5, request }))
    }
    this.stage = 'dead'
    this.owned = []
  }

  hear(reply: GroupReply): void {
    if (this.stage === 'dead') return
    if (reply.api === 'heartbeat') {
      if (this.#beats?.token !== reply.token) return
      this.#beats = null
      if (this.stage === 'in') this.#refused(reply.body.errorCode ?? 0)
      return
    }
    if (this.#awaits?.token !== reply.token) return
    this.#awaits = null
    if (reply.api === 'join-group') this.#joined(reply.body)
    else if (reply.api === 'sync-group') this.#synced(reply.body)
  }

  /** Returns true if the code makes the member rejoin. */
  #refused(code: number): boolean {
    switch (code) {
      case 0:
        return false
      case errorCode.UNKNOWN_MEMBER_ID:
        this.memberId = ''
        this.generation = -1
        this.owned = []
        break
      case errorCode.ILLEGAL_GENERATION:
        this.generation = -1
        this.owned = []
        break
      case errorCode.INCONSISTENT_GROUP_PROTOCOL:
      case errorCode.GROUP_MAX_SIZE_REACHED:
        // These errors are fatal to clients.
        this.leave()
        return true
      case errorCode.FENCED_INSTANCE_ID:
        this.stage = 'dead'
        this.owned = []
        return true
      default:
        break
    }
    this.stage = 'out'
    return true
  }

  #joined(body: Body<'join-group'>): void {
    if (body.errorCode === errorCode.MEMBER_ID_REQUIRED) {
      this.memberId = body.memberId ?? ''
      this.stage = 'out'
      return
    }
    if (this.#refused(body.errorCode ?? 0)) return
    this.memberId = body.memberId ?? ''
    this.generation = body.generationId ?? -1
    this.#protocol = body.protocolName ?? null
    this.stage = 'syncing'
    const leads = body.leader === this.memberId
    // A previous leader may have assigned fewer partitions, so a kept assignment says nothing about the
    // current counts.
    this.#divided = leads ? (body.skipAssignment === true ? '' : this.#counts) : null
    const assignments = leads && body.skipAssignment !== true ? this.#divide(body.members) : []
    const { groupId } = this.facts
    const request = {
      ...this.#identity,
      groupId,
      generationId: this.generation,
      protocolType: 'consumer',
      protocolName: this.#protocol,
      assignments,
    }
    this.#ask(REQUEST_TIMEOUT_MS, (token) => ({ type: 'sync-group', token, apiVersion: 5, request }))
  }

  #divide(members: Body<'join-group'>['members']) {
    const known = (members ?? []).map(({ memberId, metadata }) => {
      const decoded = compile(consumerProtocolSubscription, SUBSCRIPTION_VERSION).decode(metadata, 2)
      if (!decoded.ok) throw new Error('no subscription')
      const owned = decoded.value.ownedPartitions.flatMap(({ topic, partitions }) =>
        partitions.map((p) => `${topic}/${p}`),
      )
      return { memberId, topics: decoded.value.topics, owned: new Set(owned), share: [] as string[] }
    })
    const topics = new Set(known.flatMap((member) => member.topics))
    for (const topic of topics) {
      const takers = known.filter((member) => member.topics.includes(topic))
      for (let partition = 0; partition < this.#around.partitionsOf(topic); partition++) {
        const name = `${topic}/${partition}`
        const taker = takers[partition % takers.length]
        // A cooperative member must revoke a partition before another member gets it.
        const isHeld = known.some((member) => member !== taker && member.owned.has(name))
        if (taker !== undefined && !isHeld) taker.share.push(name)
      }
    }
    return known.map(({ memberId, share }) => ({
      memberId,
      assignment: Buffer.concat([
        VERSION_BYTES,
        encodeToBuffer(consumerProtocolAssignment, SUBSCRIPTION_VERSION, {
          assignedPartitions: byTopic(share),
        }),
      ]),
    }))
  }

  #synced(body: Body<'sync-group'>): void {
    if (this.#refused(body.errorCode ?? 0)) return
    const share = partitionsIn(body.assignment)
    const givesUp = this.owned.some((name) => !share.includes(name))
    this.owned = share
    this.stage = givesUp ? 'out' : 'in'
  }
}

export function partitionsIn(assignment: Buffer): string[] {
  if (assignment.length === 0) return []
  const decoded = compile(consumerProtocolAssignment, SUBSCRIPTION_VERSION).decode(assignment, 2)
  if (!decoded.ok) throw new Error('no assignment')
  return decoded.value.assignedPartitions.flatMap(({ topic, partitions }) =>
    partitions.map((p) => `${topic}/${p}`),
  )
}

function byTopic(names: readonly string[]): { topic: string; partitions: number[] }[] {
  const topics = new Map<string, number[]>()
  for (const name of names) {
    const [topic = '', partition] = name.split('/')
    topics.set(topic, [...(topics.get(topic) ?? []), Number(partition)])
  }
  return [...topics].map(([topic, partitions]) => ({ topic, partitions }))
}
