/**
 * One seeded random history of a few groups.
 *
 * Requests and responses are lost, delayed and duplicated. Coordinators fail over and lose uncommitted
 * records. Topics are created and deleted, and operators intervene. After the faults end, each group must
 * assign all partitions, and become empty when its members die.
 */
import type { GroupReply } from '../../../src/coordination/groups/decision.ts'
import { ZERO_UUID } from '../../../src/protocol/uuid.ts'
import { Random } from '../random.ts'
import { type ClientCommand, HistoryHost } from './history-host.ts'
import { HistoryMember, type MemberFacts, type Surroundings } from './history-member.ts'
import { GroupModel } from './history-model.ts'

interface Message {
  readonly dueMs: number
  readonly arrive: () => void
}

type Step = () => void

const STEP_MS = 500
const TOPICS = ['a', 'b'] as const
const PLACES = 5
const STRATEGIES: readonly [readonly string[], ...(readonly string[])[]] = [
  ['range'],
  ['range', 'cooperative'],
  ['cooperative', 'range'],
  ['cooperative'],
]
const REMEMBERED = 30

export class RandomHistory {
  /** The transcript, if enabled. */
  readonly lines: string[] = []
  readonly promises: GroupModel
  readonly #isTold: boolean
  readonly #dice: Random
  readonly #host: HistoryHost
  readonly #groups: readonly string[]
  readonly #members: (HistoryMember | null)[] = Array.from({ length: PLACES }, () => null)
  readonly #askers = new Map<number, HistoryMember>()
  readonly #steps: readonly (readonly [weight: number, step: Step])[]
  readonly #weightSum: number
  /** A returning static member gets its old assignment, so it must keep its subscription. */
  readonly #staticTopics: readonly string[]
  readonly #sent: ClientCommand[] = []
  #network: Message[] = []
  #isCalm = false
  #commitsLate = false
  #tokens = 0
  #topicIds = 0

  constructor(seed: number, isTold = false) {
    this.#isTold = isTold
    this.#dice = new Random(seed)
    this.#host = new HistoryHost(
      {
        sessionTimeoutMsMin: 1_000,
        sessionTimeoutMsMax: 60_000,
        groupSizeMax: this.#dice.of([100, 100, 100, 3]),
        initialRebalanceDelayMs: this.#dice.of([0, 3_000]),
        offsetMetadataBytesMax: 100,
        offsetsRetentionMs: 40_000,
        idleGroupsMax: null,
        commitDelayMs: () => 0,
        hasStartOffsets: () => true,
      },
      (reply) => this.#answered(reply),
    )
    this.promises = new GroupModel(this.#host)
    this.#staticTopics = this.#someTopics()
    this.#groups = this.#dice.below(3) === 0 ? ['g', 'h'] : ['g']
    for (const topic of TOPICS) this.#createTopic(topic)
    const rare = this.#rare().filter(() => this.#dice.below(2) === 0)
    this.#steps = [[60, () => this.#pass(1 + this.#dice.below(8))], [6, () => this.#start()], ...rare]
    this.#weightSum = this.#steps.reduce((sum, [weight]) => sum + weight, 0)
  }

  say(line: string): void {
    if (this.#isTold) this.lines.push(`${this.#host.nowMs - 1_000_000} ${line}`)
  }

  /** The first problem, or null. */
  run(stepCount: number): string | null {
    for (let count = 0; count < stepCount; count++) {
      let at = this.#dice.below(this.#weightSum)
      this.#steps.find(([weight]) => (at -= weight) < 0)?.[1]()
      const problem = this.promises.problem()
      if (problem !== null) return problem
    }
    return this.#heal()
  }

  #createTopic(name: string): void {
    const id = Buffer.from(`topic-${++this.#topicIds}`.padEnd(16, '.')).toString('base64url')
    this.#host.topics.set(name, { id, partitions: 1 + this.#dice.below(4) })
  }

  #rare(): (readonly [number, Step])[] {
    const dice = this.#dice
    const host = this.#host
    return [
      [4, () => this.#die()],
      [3, () => this.#someMember()?.leave()],
      [2, () => this.#move()],
      [2, () => this.#freeze()],
      [2, () => (this.#commitsLate = !this.#commitsLate)],
      [1, () => (host.isFull = !host.isFull)],
      [2, () => this.#changeTopic()],
      [2, () => this.promises.event({ type: 'expire-offsets' })],
      [
        1,
        () =>
          this.#operate({ type: 'delete-groups', token: 0, apiVersion: 2, groupIds: [dice.of(['g', 'h'])] }),
      ],
      [2, () => this.#operate(this.#deletion())],
      [2, () => this.#operate(this.#foreignCommit())],
      [1, () => this.#pass(150)],
      [4, () => this.#repeat()],
      [2, () => this.#operate(this.#expulsion())],
      [2, () => this.#someMember()?.change(dice.of(STRATEGIES))],
    ]
  }

  #someMember(): HistoryMember | null {
    return this.#members[this.#dice.below(PLACES)] ?? null
  }

  #surroundings: Surroundings = {
    nowMs: () => this.#host.nowMs,
    partitionsOf: (topic) => this.#host.topics.get(topic)?.partitions ?? 0,
    send: (member, command) => this.#send(member, command),
    say: (line) => this.say(line),
  }

  #someTopics(): readonly string[] {
    return this.#dice.of([['a'], ['a', 'b'], ['b']])
  }

  /** Starts a member in a free slot. A static member reuses its instance id. */
  #start(): void {
    const place = this.#dice.below(PLACES)
    const former = this.#members[place] ?? null
    if (former !== null && former.stage !== 'dead') return
    const isStatic = place < 2
    const groupId = this.#groups[place % this.#groups.length] ?? 'g'
    const facts: MemberFacts = {
      name: `m${place}`,
      groupId,
      instanceId: isStatic ? `i${place}` : null,
      protocols: this.#dice.of(STRATEGIES),
      topics: isStatic ? this.#staticTopics : this.#someTopics(),
      joinVersion: isStatic ? 9 : this.#dice.of([1, 3, 4, 9]),
      sessionTimeoutMs: this.#dice.of([6_000, 10_000]),
      rebalanceTimeoutMs: this.#dice.of([5_000, 20_000]),
    }
    this.say(`${facts.name} starts: ${JSON.stringify(facts)}`)
    this.#members[place] = new HistoryMember(facts, this.#surroundings)
  }

  #die(): void {
    const member = this.#someMember()
    if (member === null) return
    this.say(`${member.facts.name} dies`)
    member.stage = 'dead'
    member.owned = []
  }

  #move(): void {
    const kept = this.#dice.below(this.#host.uncommittedCount + 1)
    this.say(
      `another coordinator, with ${kept} of ${this.#host.uncommittedCount} records that were not committed`,
    )
    this.#host.failOver(kept)
    this.promises.moved()
  }

  /** Freezes the coordinator. Everything that queued up then arrives at once, in random order. */
  #freeze(): void {
    const forMs = 500 + this.#dice.below(15_000)
    this.say(`the coordinator stands still for ${forMs} ms`)
    this.#host.nowMs += forMs
  }

  #changeTopic(): void {
    const name = this.#dice.of(TOPICS)
    const topic = this.#host.topics.get(name)
    if (topic === undefined) this.#createTopic(name)
    else if (this.#dice.below(2) === 0)
      this.#host.topics.set(name, { ...topic, partitions: topic.partitions + 1 })
    else {
      this.#host.topics.delete(name)
      if (this.#dice.below(3) === 0) this.#createTopic(name)
      this.promises.event({ type: 'topics-deleted', topics: [name] })
    }
    this.say(`topic ${name} is now ${JSON.stringify(this.#host.topics.get(name))}`)
  }

  #deletion(): ClientCommand {
    const topics = [{ name: this.#dice.of(TOPICS), partitions: [{ partitionIndex: this.#dice.below(3) }] }]
    return {
      type: 'offset-delete',
      token: 0,
      apiVersion: 0,
      request: { groupId: this.#dice.of(['g', 'h']), topics },
    }
  }

  /** A client outside the group commits an offset. */
  #foreignCommit(): ClientCommand {
    const partitions = [
      { partitionIndex: 0, committedOffset: 7n, committedLeaderEpoch: -1, committedMetadata: 'tool' },
    ]
    const request = {
      groupId: this.#dice.of(['g', 'h']),
      generationIdOrMemberEpoch: -1,
      memberId: '',
      groupInstanceId: null,
      retentionTimeMs: -1n,
      topics: [{ name: this.#dice.of(TOPICS), topicId: ZERO_UUID, partitions }],
    }
    return { type: 'offset-commit', token: 0, apiVersion: 9, request }
  }

  /** An operator removes static members by instance id. */
  #expulsion(): ClientCommand {
    const members = ['i0', 'i1'].map((groupInstanceId) => ({ memberId: '', groupInstanceId, reason: null }))
    const request = { groupId: this.#dice.of(['g', 'h']), memberId: '', members }
    return { type: 'leave-group', token: 0, apiVersion: 5, request }
  }

  /** Replays an earlier request, possibly without its instance id. */
  #repeat(): void {
    const before = this.#sent[this.#dice.below(this.#sent.length)]
    if (before === undefined) return
    if (before.type !== 'join-group') {
      this.#operate(before)
      return
    }
    // A cooperative member would never revoke the partitions listed in a stale request.
    if (before.request.protocols.some(({ name }) => name === 'cooperative')) return
    const isNamed = this.#dice.below(3) > 0
    const groupInstanceId = isNamed ? before.request.groupInstanceId : null
    const newMemberUuid = `again${this.#tokens}`
    this.#operate({ ...before, newMemberUuid, request: { ...before.request, groupInstanceId } })
  }

  #operate(command: ClientCommand): void {
    this.#arrives({ ...command, token: ++this.#tokens })
  }

  #send(member: HistoryMember, command: (token: number) => ClientCommand): number {
    const token = ++this.#tokens
    this.#askers.set(token, member)
    const asked = command(token)
    this.#sent.push(asked)
    if (this.#sent.length > REMEMBERED) this.#sent.shift()
    const fate = this.#isCalm ? 9 : this.#dice.below(40)
    if (fate === 0) return token
    this.#later(fate === 1 ? this.#dice.below(15_000) : this.#dice.below(50), () => this.#arrives(asked))
    return token
  }

  #later(delayMs: number, arrive: () => void): void {
    this.#network.push({ dueMs: this.#host.nowMs + delayMs, arrive })
  }

  #arrives(asked: ClientCommand): void {
    const decision = this.promises.request(asked)
    if (!this.#isTold) return
    const group = [...this.#host.state.groups.values()].map(
      (g) => `${g.id} ${g.phase} ${g.generation} ${g.members.size}`,
    )
    this.say(
      `${this.#askers.get(asked.token)?.facts.name ?? 'tool'}: ${asked.type} ${asked.token} => ${decision === null ? 'no log' : `${decision.records.length} records`}; ${group}`,
    )
  }

  #answered(reply: GroupReply): void {
    this.promises.told(reply)
    const member = this.#askers.get(reply.token)
    this.#askers.delete(reply.token)
    if (member === undefined) return
    const isLost = !this.#isCalm && this.#dice.below(40) === 0
    const code = 'errorCode' in reply.body ? reply.body.errorCode : ''
    this.say(`${member.facts.name} is ${isLost ? 'not ' : ''}answered ${reply.api} ${reply.token}: ${code}`)
    if (!isLost) this.#later(this.#dice.below(50), () => member.hear(reply))
  }

  #pass(stepCount: number): void {
    for (let count = 0; count < stepCount; count++) {
      const isCommitting = this.#isCalm ? count % 20 === 0 : true
      this.#host.nowMs += STEP_MS
      this.#host.fireTimers((due) => this.#dice.below(due))
      for (let at = this.#dueMessage(); at >= 0; at = this.#dueMessage())
        this.#network.splice(at, 1)[0]?.arrive()
      if (!this.#commitsLate) this.#host.commit()
      this.#host.timeOutPending()
      for (const member of this.#members) member?.act(isCommitting && this.#dice.below(4) === 0)
      this.promises.trackSubscriptions()
    }
  }

  #dueMessage(): number {
    return this.#network.findIndex(({ dueMs }) => dueMs <= this.#host.nowMs)
  }

  #heal(): string | null {
    this.say('everything heals')
    this.#isCalm = true
    this.#commitsLate = false
    this.#host.isFull = false
    for (const topic of TOPICS) if (!this.#host.topics.has(topic)) this.#createTopic(topic)
    this.#pass(250)
    const problem = this.promises.problem() ?? this.#unshared()
    if (problem !== null) return problem
    this.say('everybody dies')
    for (const member of this.#members) if (member !== null) member.stage = 'dead'
    this.#pass(250)
    const left = [...this.#host.state.groups.values()].find(({ phase }) => phase !== 'Empty')
    if (left !== undefined) return `group ${left.id} is ${left.phase} without members`
    if (this.#host.waitingCount > 0) return 'a request waits for ever'
    return this.promises.problem()
  }

  /** Members may be excluded permanently by incompatible protocols or the group size limit. */
  #unshared(): string | null {
    for (const groupId of this.#groups) {
      const members = this.#members.filter(
        (member) => member?.facts.groupId === groupId && member.stage === 'in',
      )
      const topics = new Set(members.flatMap((member) => member?.facts.topics ?? []))
      const owned = members.flatMap((member) => member?.owned ?? []).sort()
      const wanted = [...topics].flatMap((topic) =>
        Array.from({ length: this.#host.topics.get(topic)?.partitions ?? 0 }, (_, at) => `${topic}/${at}`),
      )
      if (owned.join() !== wanted.sort().join()) return `${groupId} shares ${owned}, and not ${wanted}`
      const waiting = this.#members.filter(
        (member) =>
          member?.facts.groupId === groupId && (member.stage === 'joining' || member.stage === 'syncing'),
      )
      if (members.length > 0 && waiting.length > 0 && !this.promises.refusesSome)
        return `${waiting.map((member) => member?.facts.name)} never came into ${groupId}`
    }
    return null
  }
}
