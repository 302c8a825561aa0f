/**
 * The requests of one member of a classic group, for any protocol type. Each method makes one attempt and throws the
 * coordinator's error. `ClassicMembership` decides when to call them.
 */

import { errorCode } from '../../protocol/errors.ts'
import { startsAtOnceTag, usesStartsTag } from '../../protocol/extensions/groups/group-tags.ts'
import { heartbeat } from '../../protocol/messages/heartbeat.ts'
import { type JoinGroupResponse, joinGroup } from '../../protocol/messages/join-group.ts'
import { leaveGroup } from '../../protocol/messages/leave-group.ts'
import { syncGroup } from '../../protocol/messages/sync-group.ts'
import { ClientError } from '../client-error.ts'
import type { Cluster } from '../cluster.ts'
import type { GroupMetadata } from '../types.ts'
import { CoordinatorLink, coordinatorError } from './coordinator-link.ts'

export interface MemberOptions {
  readonly groupId: string
  /** Makes the member static (KIP-345). */
  readonly instanceId: string | null
  readonly sessionTimeoutMs: number
  readonly rebalanceTimeoutMs: number
  /** The member starts at the end of partitions. A Sluice coordinator then stores that end before it assigns one. */
  readonly usesStarts?: boolean
  /** A Sluice coordinator starts an empty group without waiting for other members. */
  readonly startsAtOnce?: boolean | undefined
}

/** What the group's leader receives. */
export interface JoinedGroup {
  /** The name of the protocol that the coordinator selected. */
  readonly protocol: string
  readonly generation: number
  readonly members: readonly {
    readonly memberId: string
    readonly groupInstanceId: string | null
    readonly metadata: Buffer
  }[]
  /** A static leader has restarted, and the coordinator keeps the current assignment (KIP-814). */
  readonly skipAssignment: boolean
}

export interface JoinProtocol {
  /** Such as `consumer` or `connect`. */
  readonly type: string
  /** The supported protocols in order of preference. Called before every JoinGroup. */
  protocols(): readonly { readonly name: string; readonly metadata: Buffer }[]
  /** Called on the leader. Returns the assignments by member id. */
  assign(group: JoinedGroup): Promise<ReadonlyMap<string, Buffer>>
}

export interface Generation {
  readonly generation: number
  readonly protocol: string
  readonly leaderId: string
  readonly isLeader: boolean
  readonly assignment: Buffer
}

/** The coordinator may park a JoinGroup for the whole rebalance timeout. */
const RESPONSE_MARGIN_MS = 5_000
/** The last version for a single member. */
const LEAVE_VERSION = 2

/** True if the coordinator has removed the member, or has completed a generation without it. */
export function isFenced(error: unknown): boolean {
  // GROUP_ID_NOT_FOUND: the group was deleted or expired while empty. Joining recreates it.
  const codes = ['UNKNOWN_MEMBER_ID', 'ILLEGAL_GENERATION', 'GROUP_ID_NOT_FOUND']
  return error instanceof ClientError && codes.includes(error.code)
}

/** True if the member must join again, and keeps what it owns. */
export function isRebalancing(error: unknown): boolean {
  return error instanceof ClientError && ['REBALANCE_IN_PROGRESS', 'MEMBER_ID_REQUIRED'].includes(error.code)
}

export class ClassicMember {
  readonly link: CoordinatorLink
  readonly #cluster: Cluster
  readonly #options: MemberOptions
  #memberId = ''
  #generation = -1
  #sessionEndMs = Number.NEGATIVE_INFINITY

  constructor(cluster: Cluster, options: MemberOptions) {
    this.#cluster = cluster
    this.#options = options
    this.link = new CoordinatorLink(cluster, options.groupId)
  }

  get metadata(): GroupMetadata {
    const { groupId, instanceId } = this.#options
    return { groupId, memberId: this.#memberId, generation: this.#generation, instanceId }
  }

  /** The earliest monotonic time at which the coordinator may expire the session. */
  get sessionEndMs(): number {
    return this.#sessionEndMs
  }

  /** Joins the next generation and returns this member's assignment. */
  async join(protocol: JoinProtocol): Promise<Generation> {
    let joined = await this.#sendJoin(protocol)
    if (joined.errorCode === errorCode.MEMBER_ID_REQUIRED) {
      // The first response only supplies a member id (KIP-394).
      this.#memberId = joined.memberId
      joined = await this.#sendJoin(protocol)
    }
    this.#check(joined.errorCode)
    this.#memberId = joined.memberId
    this.#generation = joined.generationId

    const { generationId: generation, leader: leaderId, members, skipAssignment } = joined
    const name = joined.protocolName ?? ''
    const isLeader = leaderId === joined.memberId
    const assigned = isLeader
      ? await protocol.assign({ protocol: name, generation, members, skipAssignment })
      : []
    const body = {
      ...this.#identity(),
      protocolType: protocol.type,
      protocolName: name,
      assignments: skipAssignment
        ? []
        : [...assigned].map(([memberId, assignment]) => ({ memberId, assignment })),
      ...usesStartsTag.write(this.#options.usesStarts ? 1 : 0),
    }

    const sentMs = this.#cluster.world.clock.monotonicMs()
    const synced = await this.link.request(syncGroup, body, this.#parkedRequest())
    // A migration to or from KIP-848 can change the selected protocol after JoinGroup. The next one settles it.
    const hasMigrated = synced.errorCode === errorCode.INCONSISTENT_GROUP_PROTOCOL
    this.#check(hasMigrated ? errorCode.REBALANCE_IN_PROGRESS : synced.errorCode)
    this.#sessionEndMs = sentMs + this.#options.sessionTimeoutMs
    return { generation, protocol: name, leaderId, isLeader, assignment: synced.assignment }
  }

  async heartbeat(): Promise<void> {
    const { sessionTimeoutMs } = this.#options
    const sentMs = this.#cluster.world.clock.monotonicMs()
    const identity = this.#identity()
    // Give up early enough to find a new coordinator within the session.
    const { errorCode: code } = await this.link.request(heartbeat, identity, {
      timeoutMs: sessionTimeoutMs / 2,
    })
    if (identity.memberId !== this.#memberId || identity.generationId !== this.#generation) return
    if (code === 0 || code === errorCode.REBALANCE_IN_PROGRESS) this.#sessionEndMs = sentMs + sessionTimeoutMs
    this.#check(code)
  }

  /** Releases the assignment without waiting for the session timeout. A static member keeps it. */
  async leave(): Promise<void> {
    const { groupId, instanceId, sessionTimeoutMs } = this.#options
    if (this.#memberId === '' || instanceId !== null) return
    const body = { groupId, memberId: this.#memberId }
    const options = { versionMax: LEAVE_VERSION, timeoutMs: sessionTimeoutMs }
    this.#check((await this.link.request(leaveGroup, body, options)).errorCode)
    this.#memberId = ''
    this.#generation = -1
  }

  #identity() {
    const { groupId, instanceId } = this.#options
    return { groupId, generationId: this.#generation, memberId: this.#memberId, groupInstanceId: instanceId }
  }

  #parkedRequest(): { timeoutMs: number } {
    return { timeoutMs: this.#options.rebalanceTimeoutMs + RESPONSE_MARGIN_MS }
  }

  #sendJoin(protocol: JoinProtocol): Promise<JoinGroupResponse> {
    const { groupId, instanceId, sessionTimeoutMs, rebalanceTimeoutMs } = this.#options
    const body = {
      groupId,
      sessionTimeoutMs,
      rebalanceTimeoutMs,
      memberId: this.#memberId,
      groupInstanceId: instanceId,
      protocolType: protocol.type,
      protocols: protocol.protocols(),
      ...startsAtOnceTag.write(this.#options.startsAtOnce ? 1 : 0),
    }
    return this.link.request(joinGroup, body, this.#parkedRequest())
  }

  #check(code: number): void {
    if (code === 0) return
    const error = coordinatorError(this.#cluster, this.#options.groupId, code, HINTS.get(code))
    if (isFenced(error)) {
      this.#generation = -1
      if (code !== errorCode.ILLEGAL_GENERATION) this.#memberId = ''
    }
    throw error
  }
}

const HINTS = new Map<number, string>([
  [errorCode.FENCED_INSTANCE_ID, 'another member has joined with the same instanceId'],
  [
    errorCode.INCONSISTENT_GROUP_PROTOCOL,
    'its members use another protocol type, or none of these assignors',
  ],
  [
    errorCode.INVALID_SESSION_TIMEOUT,
    "sessionTimeoutMs is outside the broker's group.min.session.timeout.ms and group.max.session.timeout.ms",
  ],
])
