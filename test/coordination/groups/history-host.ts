/**
 * A coordinator host for random histories. Records commit late or never, and a successor has only the log.
 *
 * After every write, the host compares the live state with the state replayed from the log.
 */
import { isDeepStrictEqual } from 'node:util'
import { applyDecision, applyRecord } from '../../../src/coordination/groups/apply.ts'
import { decide } from '../../../src/coordination/groups/decide.ts'
import type {
  GroupCommand,
  GroupEvent,
  GroupReply,
  GroupsConfig,
  GroupsContext,
  GroupsDecision,
} from '../../../src/coordination/groups/decision.ts'
import { errorReply } from '../../../src/coordination/groups/error-reply.ts'
import { storedValueVersion } from '../../../src/coordination/groups/record.ts'
import { emptyGroups, type GroupsState } from '../../../src/coordination/groups/state.ts'
import { timersAfterLoad } from '../../../src/coordination/groups/timers-after-load.ts'
import { errorCode } from '../../../src/protocol/errors.ts'
import { decodeGroupRecord, encodeGroupRecord } from '../../../src/protocol/stored/groups.ts'
import { plain } from '../metadata/support.ts'
import { parkedTokens } from './parked-tokens.ts'

export type ClientCommand = Extract<GroupCommand, { readonly token: number }>

interface Armed {
  readonly dueMs: number
  readonly command: GroupEvent
}

interface Written {
  readonly key: Buffer
  readonly value: Buffer | null
}

const TIMER_RETRY_MS = 1_000
const COMMIT_TIMEOUT_MS = 5_000

export class HistoryHost {
  readonly config: GroupsConfig
  readonly topics = new Map<string, { readonly id: string; readonly partitions: number }>()
  nowMs = 1_000_000
  state: GroupsState = emptyGroups
  /** Whether the log rejects appends. */
  isFull = false
  readonly #answer: (reply: GroupReply) => void
  readonly #waiting = new Map<number, ClientCommand>()
  readonly #timers = new Map<string, Armed>()
  #log: Written[] = []
  #fromLog: GroupsState = emptyGroups
  #committedEnd = 0
  /** The last state that matched the log. */
  #compared: GroupsState = emptyGroups
  #held: { readonly endOffset: number; readonly lateMs: number; replies: readonly GroupReply[] }[] = []

  constructor(config: GroupsConfig, answer: (reply: GroupReply) => void) {
    this.config = config
    this.#answer = answer
  }

  get logEnd(): number {
    return this.#log.length
  }

  get waitingCount(): number {
    return this.#waiting.size
  }

  get context(): GroupsContext {
    const { topics } = this
    return {
      nowMs: this.nowMs,
      config: this.config,
      topics: {
        idOf: (topic) => topics.get(topic)?.id,
        nameOf: (id) => [...topics].find(([, topic]) => topic.id === id)?.[0],
        partitionCount: (topic) => topics.get(topic)?.partitions ?? 0,
        hasPartition: (topic, partition) =>
          partition >= 0 && partition < (topics.get(topic)?.partitions ?? 0),
      },
    }
  }

  /** Returns the decision, or null if the log rejected it. */
  request(command: ClientCommand): GroupsDecision | null {
    this.#waiting.set(command.token, command)
    const decision = this.#execute(command)
    if (decision === null) this.#reply(errorReply(command, errorCode.COORDINATOR_NOT_AVAILABLE))
    return decision
  }

  event(command: GroupEvent): GroupsDecision | null {
    return this.#execute(command)
  }

  #execute(command: GroupCommand): GroupsDecision | null {
    const decision = decide(this.state, command, this.context)
    if (decision.records.length > 0 && this.isFull) return null
    const baseOffset = BigInt(this.#log.length)
    for (const record of decision.records) this.#write(encodeGroupRecord(record, storedValueVersion(record)))
    this.state = applyDecision(this.state, decision, baseOffset)
    this.#changeTimers(decision.timers)
    const [first] = decision.replies
    if (first?.api === 'join-group' && first.body.errorCode === errorCode.MEMBER_ID_REQUIRED)
      this.#reply(first)
    else {
      const lateMs = this.nowMs + COMMIT_TIMEOUT_MS
      this.#held.push({ endOffset: this.#log.length, lateMs, replies: decision.replies })
    }
    return decision
  }

  #write(record: Written): void {
    this.#log.push(record)
    const decoded = decodeGroupRecord(record.key, record.value)
    if (!decoded.ok) throw new Error(JSON.stringify(decoded.error))
    const position = { offset: BigInt(this.#log.length - 1), producerId: -1n }
    this.#fromLog = applyRecord(this.#fromLog, decoded.value, position)
  }

  /** Commits up to `endOffset` and sends the replies. */
  commit(endOffset = this.#log.length): void {
    this.#committedEnd = Math.max(this.#committedEnd, endOffset)
    while (this.#held[0] !== undefined && this.#held[0].endOffset <= this.#committedEnd) {
      for (const reply of this.#held.shift()?.replies ?? []) this.#reply(reply)
    }
  }

  /** Fails the requests that have waited too long for a commit. */
  timeOutPending(): void {
    for (const decided of this.#held) {
      if (decided.lateMs > this.nowMs) return
      for (const { token } of decided.replies) {
        const asked = this.#waiting.get(token)
        if (asked !== undefined) this.#reply(errorReply(asked, errorCode.COORDINATOR_NOT_AVAILABLE))
      }
      decided.replies = []
    }
  }

  #reply(reply: GroupReply): void {
    if (!this.#waiting.delete(reply.token))
      throw new Error(`a reply without a request: ${reply.api} ${reply.token}`)
    this.#answer(reply)
  }

  /** Fails over to a coordinator whose log has only `keptCount` of the uncommitted decisions. */
  failOver(keptCount: number): void {
    const keptEnd = this.#held[keptCount - 1]?.endOffset ?? this.#committedEnd
    const former = [...this.#waiting.values()]
    this.#waiting.clear()
    this.#held = []
    this.#timers.clear()
    const kept = this.#log.slice(0, keptEnd)
    this.#log = []
    this.#fromLog = emptyGroups
    for (const record of kept) this.#write(record)
    this.#committedEnd = kept.length
    this.state = this.#fromLog
    this.#changeTimers(timersAfterLoad(this.state))
    for (const command of former) this.#answer(errorReply(command, errorCode.NOT_COORDINATOR))
  }

  get uncommittedCount(): number {
    return this.#held.length
  }

  /** Fires the due timers in the order that `pick` chooses. */
  fireTimers(pick: (count: number) => number): void {
    for (;;) {
      const due = [...this.#timers].filter(([, { dueMs }]) => dueMs <= this.nowMs)
      const [key, armed] = due[pick(due.length)] ?? []
      if (key === undefined || armed === undefined) return
      this.#timers.delete(key)
      const { command } = armed
      if (this.#execute(command) === null)
        this.#changeTimers([{ type: 'set', key, delayMs: TIMER_RETRY_MS, command }])
    }
  }

  #changeTimers(changes: GroupsDecision['timers']): void {
    for (const change of changes) {
      if (change.type === 'cancel') this.#timers.delete(change.key)
      else this.#timers.set(change.key, { dueMs: this.nowMs + change.delayMs, command: change.command })
    }
  }

  /** Describes the first inconsistency, or returns null. */
  problem(): string | null {
    const known = new Set([
      ...parkedTokens(this.state),
      ...this.#held.flatMap(({ replies }) => replies.map((reply) => reply.token)),
    ])
    for (const [token, command] of this.#waiting)
      if (!known.has(token)) return `${command.type} ${token} is forgotten`
    const { groups, offsets } = this.#compared
    if (
      this.state.offsets !== offsets &&
      !isDeepStrictEqual(plain(this.state.offsets), plain(this.#fromLog.offsets))
    )
      return 'the log has other offsets'
    if (this.state.groups !== groups) return this.#otherGroup()
    this.#compared = this.state
    return null
  }

  #otherGroup(): string | null {
    for (const group of this.state.groups.values()) {
      const logged = this.#fromLog.groups.get(group.id)
      if (!isDeepStrictEqual(plain(group.stored), plain(logged?.stored ?? null)))
        return `the log has another group: ${JSON.stringify([plain(group.stored), plain(logged?.stored ?? null)])}`
      const isSettled = group.stored !== null && (group.phase === 'Stable' || group.phase === 'Empty')
      if (isSettled && !isDeepStrictEqual(settled(group), settled(logged)))
        return `a successor knows another group: ${JSON.stringify([settled(group), settled(logged)])}`
    }
    for (const { id } of this.#fromLog.groups.values())
      if (!this.state.groups.has(id)) return `group ${id} comes back`
    this.#compared = this.state
    return null
  }
}

type Group = GroupsState['groups'] extends { get(key: string): infer G } ? G : never

/** The state that a successor must have for a group that is not rebalancing. */
function settled(group: Group): unknown {
  if (group === undefined) return undefined
  const { phase, generation, protocolType, protocolName, leaderId, stateChangedMs } = group
  const members = [...group.members.values()].map((member) => ({
    id: member.id,
    instanceId: member.instanceId,
    sessionTimeoutMs: member.sessionTimeoutMs,
    rebalanceTimeoutMs: member.rebalanceTimeoutMs,
    assignment: member.assignment.toString('hex'),
    subscription: member.protocols.find(({ name }) => name === protocolName)?.metadata.toString('hex'),
  }))
  const instances = [...group.instances]
  return { phase, generation, protocolType, protocolName, leaderId, stateChangedMs, members, instances }
}
