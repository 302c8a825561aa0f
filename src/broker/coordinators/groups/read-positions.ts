/**
 * Moves a group's start offsets along with its members, in the partitions where it has no commit.
 *
 * When a member gives up its partitions, the start offsets move to where it has read. So a rebalance or a clean stop repeats nothing.
 * While it runs, they follow it at a distance of minutes. After a crash the group gets those again, because the member may have been
 * about to commit them.
 */
import { partitionName, type TopicPartition } from '../../../common/partitions.ts'
import { membersOf } from '../../../coordination/explain/group-changes.ts'
import type { StartUpdate } from '../../../coordination/groups/decision.ts'
import {
  candidateReads,
  nextStartOffset,
  provenOffset,
  shownStart,
} from '../../../coordination/groups/read-positions.ts'
import {
  assignmentOf,
  hasCommits,
  NO_OFFSET,
  positionsOf,
} from '../../../coordination/groups/start-offsets.ts'
import type { GroupsState } from '../../../coordination/groups/state.ts'
import type {
  ClientIdentity,
  ClientQuery,
  ClientReport,
  PartitionRead,
  ReportedPosition,
} from '../../../protocol/extensions/groups/read-positions.ts'
import type { Clock, Timer } from '../../../runtime/clock.ts'
import type { GroupCoordinators } from './group-coordinators.ts'
import { clientKey, partitionKey, type ReadQueries } from './read-queries.ts'

const SAMPLE_INTERVAL_MS = 5_000
/** Members with one client take turns, because each sample weighs the reads of all of them. */
const SAMPLES_PER_CLIENT_MAX = 32
const CHECKPOINT_INTERVAL_MS = 60_000
/** The default of `max.poll.interval.ms`: a consumer that commits at all is expected to do so within this time. */
export const CHECKPOINT_DELAY_MS = 300_000

interface Services {
  readonly world: { readonly clock: Clock; readonly calendar: Clock }
  readonly groups: Pick<GroupCoordinators, 'of' | 'stateOf' | 'context'>
  readonly readQueries: Pick<ReadQueries, 'send' | 'findReads'>
}

export interface MemberId {
  readonly groupId: string
  readonly memberId: string
}

interface MemberClient {
  readonly client: ClientIdentity
  readonly reportsPositions: boolean
}

interface ReadPartition extends TopicPartition {
  readonly topicId: string
  /** When the member requested the group's offset. An older fetch is not its own, or is from before it had this partition. */
  readonly sinceMs: number
}

interface Member extends MemberId {
  readonly client: ClientIdentity
  /** Its latest reports, by `partitionName`. Null if its positions are inferred from fetches. */
  readonly reported: Map<string, ReportedPosition> | null
  /** It is the same until the group moves to another coordinator. */
  readonly coordinator: unknown
  /** The partitions that it may have fetched, by `partitionName`. */
  readonly partitions: Map<string, ReadPartition>
  /** Its latest assignment, by `partitionName`. */
  assigned: ReadonlySet<string>
  /** The partitions of that assignment whose offsets it has yet to request. */
  unrequested: Set<string>
  /** How far it has read for certain, as of the last sample. */
  provenOffsets: ReadonlyMap<string, bigint>
  /** Oldest first, by the calendar. */
  checkpoints: { readonly atMs: number; readonly updates: readonly StartUpdate[] }[]
}

interface PartitionReads {
  readonly id: Omit<ReadPartition, 'sinceMs'>
  /** Since the member requested the group's offset. */
  readonly elapsedMs: number
  readonly candidates: readonly PartitionRead[]
}

interface Sample {
  /** Where the member began, which holds however it ends. */
  readonly starts: StartUpdate[]
  readonly positions: StartUpdate[]
  readonly provenOffsets: Map<string, bigint>
}

export class ReadPositions {
  readonly #services: () => Services
  /** By group id, and then by member id. */
  readonly #groups = new Map<string, Map<string, Member>>()
  /** The same members by `clientKey`, in the order of their next samples. */
  readonly #clients = new Map<string, Set<Member>>()
  #timer: Timer | null = null
  #isClosed = false

  constructor(services: () => Services) {
    this.#services = services
  }

  /** Call for each of a member's requests. One that this coordinator has taken over may be reading its partitions already. */
  onMemberRequest({ groupId, memberId }: MemberId, describe: () => MemberClient): void {
    const { groups, world } = this.#services()
    const state = groups.stateOf(groupId)
    if (this.#find({ groupId, memberId }) !== undefined || typeof state === 'number') return
    if (this.#isClosed || !membersOf(state, groupId).has(memberId)) return

    const { client, reportsPositions } = describe()
    const assignment = this.#assignmentOf(state, { groupId, memberId })
    const member: Member = {
      groupId,
      memberId,
      client,
      reported: reportsPositions ? new Map() : null,
      coordinator: groups.of(groupId),
      partitions: new Map(),
      assigned: new Set(assignment.map(partitionName)),
      unrequested: new Set(),
      provenOffsets: new Map(),
      checkpoints: [],
    }
    for (const id of assignment) this.#addPartition(member, id, Number.NEGATIVE_INFINITY)
    this.#groups.getOrInsertComputed(groupId, () => new Map()).set(memberId, member)
    this.#clients.getOrInsertComputed(clientKey(client), () => new Set()).add(member)
    this.#timer ??= world.clock.schedule(SAMPLE_INTERVAL_MS, () => void this.#sampleAll())
  }

  /** Call when the member gets an assignment. */
  onAssigned(id: MemberId): void {
    const member = this.#find(id)
    const state = this.#services().groups.stateOf(id.groupId)
    if (member === undefined || typeof state === 'number') return
    member.assigned = new Set(this.#assignmentOf(state, member).map(partitionName))
    member.unrequested = new Set(member.assigned)
  }

  /**
   * Call when a client requests a group's offsets. If it is a member that is about to look up partitions without a commit, and
   * `announces` is set, this returns a promise that resolves when the brokers expect those lookups.
   */
  onOffsetsRequested(
    groupId: string,
    client: ClientIdentity,
    requested: readonly TopicPartition[],
    announces: boolean,
  ): Promise<unknown> | null {
    const { groups, world, readQueries } = this.#services()
    const state = groups.stateOf(groupId)
    if (typeof state === 'number') return null

    const positionOf = positionsOf(state, groupId, groups.context())
    const starts = []
    for (const member of this.#groups.get(groupId)?.values() ?? []) {
      if (member.unrequested.size === 0 || !isSameClient(member.client, client)) continue
      for (const id of requested.filter((one) => member.unrequested.delete(partitionName(one)))) {
        const { topicId } = this.#addPartition(member, id, world.clock.monotonicMs())
        const position = positionOf(id)
        const startsThere = position.kind === 'start' && position.policy === 'end'
        if (position.kind !== 'committed')
          starts.push({
            groupId,
            topicId,
            partition: id.partition,
            offset: startsThere ? position.offset : NO_OFFSET,
          })
      }
    }
    const isDue = announces && starts.length > 0 && groups.context().config.hasStartOffsets(groupId)
    return isDue ? readQueries.send({ ...client, starts }) : null
  }

  onReported(id: MemberId, positions: readonly ReportedPosition[]): void {
    const member = this.#find(id)
    const { topics } = this.#services().groups.context()
    for (const position of positions) {
      const name = partitionName({
        topic: topics.nameOf(position.topicId) ?? '',
        partition: position.partition,
      })
      if (member?.partitions.has(name)) member.reported?.set(name, position)
    }
  }

  /** Call before a request with which the member gives up partitions. If it returns a promise, the request must wait for it. */
  onStopping(id: MemberId): Promise<void> | null {
    const member = this.#find(id)
    const stored = member === undefined ? null : this.#storePositions(member, true)
    if (member === undefined || stored === null) return null

    return stored.then(() => {
      member.checkpoints = []
      // A cooperative member gives up a partition only after the assignment that omits it.
      const state = this.#services().groups.stateOf(member.groupId)
      const assigned = new Set(
        typeof state === 'number' ? [] : this.#assignmentOf(state, member).map(partitionName),
      )
      for (const name of member.partitions.keys())
        if (!assigned.has(name)) {
          member.partitions.delete(name)
          member.reported?.delete(name)
        }
    })
  }

  /**
   * Whether the member is in the middle of records that only its next fetch can confirm, because its group starts at the end and has
   * no commit. Null if that cannot be.
   */
  isHandling(id: MemberId): Promise<boolean> | null {
    const { groups } = this.#services()
    const member = this.#find(id)
    const state = groups.stateOf(id.groupId)
    if (member === undefined || typeof state === 'number' || hasCommits(state, id.groupId)) return null

    const positionOf = positionsOf(state, id.groupId, groups.context())
    const partitions = this.#uncommitted(member).filter((one) => {
      const position = positionOf(one)
      return position.kind === 'start' && position.policy === 'end'
    })
    if (partitions.length === 0) return null
    return this.#queryReads(member, partitions).then((found) =>
      found.some(({ candidates }) => candidates.some(({ isHandling }) => isHandling)),
    )
  }

  /** How far the group's members had read a partition without a commit, a few seconds ago. */
  provenOffsetsOf(groupId: string): (id: TopicPartition) => bigint | undefined {
    const members = [...(this.#groups.get(groupId)?.values() ?? [])]
    const offsets = new Map(members.flatMap(({ provenOffsets }) => [...provenOffsets]))
    return (id) => offsets.get(partitionName(id))
  }

  /** How many groups have assigned each queried partition to a member with this client, whose fetches the brokers follow. */
  countGroups(query: ClientQuery): ClientReport['groupCounts'] {
    if (query.queried.length === 0) return []
    const groupIds = new Map<string, Set<string>>()
    for (const member of this.#clients.get(clientKey(query)) ?? [])
      if (member.reported === null && this.#isCurrent(member))
        for (const name of member.assigned)
          groupIds.getOrInsertComputed(name, () => new Set()).add(member.groupId)

    const { topics } = this.#services().groups.context()
    return query.queried.flatMap((id) => {
      const count = groupIds.get(
        partitionName({ topic: topics.nameOf(id.topicId) ?? '', partition: id.partition }),
      )?.size
      return count === undefined ? [] : { ...id, count }
    })
  }

  /** Call before a graceful stop. Members may lose their positions while this broker is away, and no other may have their reads. */
  async storeAll(): Promise<void> {
    const members = [...this.#groups.values()].flatMap((group) => [...group.values()])
    await Promise.all(members.map((member) => this.#storePositions(member, false)))
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  #find({ groupId, memberId }: MemberId): Member | undefined {
    const member = this.#groups.get(groupId)?.get(memberId)
    return member?.coordinator === this.#services().groups.of(groupId) ? member : undefined
  }

  #isCurrent(member: Member): boolean {
    const state = this.#services().groups.stateOf(member.groupId)
    if (typeof state === 'number' || this.#find(member) !== member) return false
    return membersOf(state, member.groupId).has(member.memberId)
  }

  #assignmentOf(state: GroupsState, { groupId, memberId }: MemberId): TopicPartition[] {
    return assignmentOf(state, groupId, memberId, this.#services().groups.context().topics)
  }

  #addPartition(member: Member, { topic, partition }: TopicPartition, sinceMs: number): ReadPartition {
    const topicId = this.#services().groups.context().topics.idOf(topic) ?? ''
    const added = { topic, partition, topicId, sinceMs }
    member.partitions.set(partitionName(added), added)
    member.reported?.delete(partitionName(added))
    return added
  }

  /** The member's partitions in which the group may have a start offset. */
  #uncommitted({ groupId, partitions }: Member): ReadPartition[] {
    const { groups } = this.#services()
    const state = groups.stateOf(groupId)
    const context = groups.context()
    if (typeof state === 'number' || !context.config.hasStartOffsets(groupId)) return []
    const positionOf = positionsOf(state, groupId, context)
    return [...partitions.values()].filter(
      (one) => context.topics.idOf(one.topic) === one.topicId && positionOf(one).kind !== 'committed',
    )
  }

  /** Moves the start offsets to where the member has read. Null if it has no partition without a commit. */
  #storePositions(member: Member, isStopping: boolean): Promise<void> | null {
    const partitions = this.#uncommitted(member)
    if (partitions.length === 0) return null
    return this.#sample(member, partitions, isStopping).then(({ starts, positions }) => {
      this.#store(member, starts)
      this.#store(member, positions)
    })
  }

  async #sample(member: Member, partitions: readonly ReadPartition[], isStopping: boolean): Promise<Sample> {
    const sample =
      member.reported === null
        ? await this.#infer(member, partitions, isStopping)
        : fromReports(member.reported, partitions)
    member.provenOffsets = isStopping ? new Map() : sample.provenOffsets
    return sample
  }

  async #queryReads(member: Member, partitions: readonly ReadPartition[]): Promise<PartitionReads[]> {
    const { world, readQueries } = this.#services()
    const found = await readQueries.findReads(member.client, partitions)
    const peers = this.#groups.get(member.groupId)
    return partitions.map(({ sinceMs, ...id }) => {
      const { reads = [], groupCount = 0 } = found.get(partitionKey(id)) ?? {}
      // A cooperative member still reads a partition that its assignment omits.
      const hasPartition = ({ client, assigned }: Member): boolean =>
        assigned.has(partitionName(id)) && isSameClient(client, member.client)
      const isCounted = hasPartition(member) || peers?.values().some(hasPartition)
      const elapsedMs = world.clock.monotonicMs() - sinceMs
      const candidates = candidateReads(
        reads,
        elapsedMs,
        Math.max(1, isCounted ? groupCount : groupCount + 1),
      )
      return { id, elapsedMs, candidates }
    })
  }

  async #infer(member: Member, partitions: readonly ReadPartition[], isStopping: boolean): Promise<Sample> {
    const { groups } = this.#services()
    const { groupId } = member
    const found = await this.#queryReads(member, partitions)

    const sample: Sample = { starts: [], positions: [], provenOffsets: new Map() }
    const state = groups.stateOf(groupId)
    if (typeof state === 'number') return sample
    const positionOf = positionsOf(state, groupId, groups.context())
    const facts = { hasCommits: hasCommits(state, groupId), isStopping }
    for (const { id, elapsedMs, candidates } of found) {
      const proven = provenOffset(candidates)
      if (proven !== null) sample.provenOffsets.set(partitionName(id), proven)

      const shown = shownStart(candidates, elapsedMs)
      if (shown !== null) sample.starts.push({ ...id, ...shown })
      const position = positionOf(id)
      const stored = position.kind === 'start' ? position.offset : NO_OFFSET
      const startOffset = shown !== null && shown.offset > stored ? shown.offset : stored
      if (startOffset >= 0n)
        sample.positions.push({ ...id, offset: nextStartOffset(candidates, { ...facts, startOffset }) })
    }
    return sample
  }

  /** If the write fails, the start offsets stay behind. That repeats records and loses none. */
  #store(member: Member, updates: readonly StartUpdate[]): void {
    const coordinator = this.#services().groups.of(member.groupId)
    if (updates.length > 0 && typeof coordinator !== 'number' && this.#find(member) === member)
      coordinator.execute({ type: 'starts-updated', groupId: member.groupId, updates })
  }

  async #sampleAll(): Promise<void> {
    const { world } = this.#services()
    const samples: Promise<void>[] = []
    for (const [key, members] of this.#clients) {
      for (const member of members) if (!this.#isCurrent(member)) this.#remove(member, members)
      if (members.size === 0) this.#clients.delete(key)

      for (const member of [...members.values().take(SAMPLES_PER_CLIENT_MAX)]) {
        members.delete(member)
        members.add(member)
        samples.push(this.#follow(member))
      }
    }
    await Promise.all(samples)

    const isIdle = this.#isClosed || this.#groups.size === 0
    this.#timer = isIdle ? null : world.clock.schedule(SAMPLE_INTERVAL_MS, () => void this.#sampleAll())
  }

  /** A new entry may have replaced the member, if its group has moved away and back. */
  #remove(member: Member, ofClient: Set<Member>): void {
    const group = this.#groups.get(member.groupId)
    ofClient.delete(member)
    if (group?.get(member.memberId) === member) group.delete(member.memberId)
    if (group?.size === 0) this.#groups.delete(member.groupId)
  }

  async #follow(member: Member): Promise<void> {
    const partitions = this.#uncommitted(member)
    if (partitions.length === 0) {
      member.provenOffsets = new Map()
      member.checkpoints = []
      return
    }
    const { starts, positions } = await this.#sample(member, partitions, false)
    this.#store(member, starts)

    const nowMs = this.#services().world.calendar.wallMs()
    const due = member.checkpoints.findLast(({ atMs }) => nowMs - atMs >= CHECKPOINT_DELAY_MS)
    if (due !== undefined) this.#store(member, due.updates)
    member.checkpoints = member.checkpoints.filter(({ atMs }) => nowMs - atMs < CHECKPOINT_DELAY_MS)
    const lastMs = member.checkpoints.at(-1)?.atMs ?? Number.NEGATIVE_INFINITY
    if (nowMs - lastMs >= CHECKPOINT_INTERVAL_MS) member.checkpoints.push({ atMs: nowMs, updates: positions })
  }
}

function fromReports(
  reported: ReadonlyMap<string, ReportedPosition>,
  partitions: readonly ReadPartition[],
): Sample {
  const positions = partitions.flatMap((id) => {
    const report = reported.get(partitionName(id))
    return report?.topicId === id.topicId ? { ...id, offset: report.offset } : []
  })
  return {
    starts: [],
    positions,
    provenOffsets: new Map(positions.map((one) => [partitionName(one), one.offset])),
  }
}

function isSameClient(a: ClientIdentity, b: ClientIdentity): boolean {
  return a.principal === b.principal && a.clientId === b.clientId && a.clientHost === b.clientHost
}
