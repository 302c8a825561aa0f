/**
 * Visits every state of one partition with three replicas and a minimum ISR of 2, within bounds on leader epochs and records.
 *
 * The real functions decide: `changePartition`, `decideCandidacy`, `PartitionLeader`, `PartitionFollower` and those of
 * `log-position.ts`. This file only carries their messages, each in one step. Any replica may crash or fall behind at any time, and
 * the wait of a candidate may end at any time. Broker 0's disk may lie once, and it then waits until another replica has reported.
 *
 * There are no reassignments, no retention and no unsynced records. The simulator has those.
 */
import { changePartition } from '../../../src/coordination/metadata/partitions/partition-change.ts'
import { LEADER_UNCHANGED } from '../../../src/coordination/metadata/partitions/unchanged-partition.ts'
import { decideCandidacy } from '../../../src/coordination/replication/leader-candidacy.ts'
import {
  isAhead,
  logPosition,
  type SyncedEpoch,
  syncedEpochAt,
  syncedEpochBelow,
  unsyncedOffset,
} from '../../../src/coordination/replication/log-position.ts'
import { PartitionFollower } from '../../../src/coordination/replication/partition-follower.ts'
import { mayBeElected, PartitionLeader } from '../../../src/coordination/replication/partition-leader.ts'
import { StoryLog } from './story-log.ts'

/** What ranks the logs and decides. A test replaces a part to show that the search notices. */
export const realRule = { logPosition, syncedEpochBelow, unsyncedOffset, decideCandidacy }

export interface Bounds {
  readonly epochs: number
  readonly records: number
  /** `older log`: the file with the synced epoch stays current. */
  readonly fault: 'none' | 'older disk' | 'older log' | 'shortened log'
}

interface Disk {
  /** The epoch of each record. A leader writes each offset once, so that identifies the record. */
  readonly log: readonly number[]
  readonly synced: SyncedEpoch | null
}

interface Leadership {
  readonly start: number
  readonly highWatermark: number
}

interface State {
  readonly disks: readonly Disk[]
  readonly leader: number
  readonly leaderEpoch: number
  readonly isr: readonly number[]
  readonly eligibleLeaderReplicas: readonly number[]
  /** Null until the elected replica leads. */
  readonly leading: Leadership | null
  readonly committed: readonly number[]
  /** The leader epoch of the last commit, or -1. */
  readonly commitEpoch: number
  readonly appended: number
  readonly copy: Disk | null
  /** Broker 0 is `lying` from its fault until it has led or caught up. Then no disk lies any more, and the history ends. */
  readonly faulty: 'not yet' | 'lying' | 'healed'
}

type Step = readonly [name: string, next: State]

const BROKERS = [0, 1, 2]
const FAULTY = 0
const SETTINGS = { insyncReplicasMin: 2, lagMsMax: 30_000, restartWaitMs: 5_000 }
/** Ahead of every log. */
const FALSE_CLAIM = { epoch: 99, offset: 1 }
const BROKER_EPOCHS = new Map(BROKERS.map((id) => [id, 1n]))

class Violation extends Error {}

const logs = new Map<string, StoryLog>()

/** `emptyEpoch`: a leader knows its epoch before that has a record. */
function viewOf(records: readonly number[], emptyEpoch = -1): StoryLog {
  return getOrAdd(logs, `${records} ${emptyEpoch}`, () => {
    const log = new StoryLog()
    for (const [offset, epoch] of records.entries()) log.append({ offset, epoch, mark: 0 })
    log.assignEpoch(emptyEpoch)
    return log
  })
}

function getOrAdd<T>(map: Map<string, T>, key: string, make: () => T): T {
  if (!map.has(key)) map.set(key, make())
  return map.get(key) as T
}

const startsWith = (log: readonly number[], prefix: readonly number[]) =>
  prefix.every((epoch, offset) => log[offset] === epoch)
const diskText = ({ log, synced }: Disk) =>
  `${log.join('')}/${synced === null ? '' : `${synced.epoch}@${synced.offset}:${synced.previousEpoch}`}`

/** `ids` renames the brokers. */
function textOf(state: State, ids = BROKERS): string {
  const { disks, leader, leaderEpoch, isr, eligibleLeaderReplicas: eligible, leading, copy } = state
  const roleOf = (id: number) =>
    id === leader ? 'leader' : isr.includes(id) ? 'ISR' : eligible.includes(id) ? 'ELR' : 'out'
  const brokers = ids.map((id) => `${roleOf(id)} ${diskText(disks[id])}`).join(', ')
  const epoch = `epoch ${leaderEpoch}${leading === null ? '' : ` from ${leading.start} to ${leading.highWatermark}`}`
  return `${brokers}; ${epoch}; ${state.committed.join('')}@${state.commitEpoch} of ${state.appended}; ${copy && diskText(copy)} ${state.faulty}`
}

/** Brokers 1 and 2 are interchangeable. */
const keyOf = (state: State) => [textOf(state), textOf(state, [0, 2, 1])].sort()[0]

function partitionOf({ leader, leaderEpoch, isr, eligibleLeaderReplicas }: State) {
  return {
    replicas: BROKERS,
    directories: [],
    addingReplicas: [],
    removingReplicas: [],
    lastKnownEligibleLeaderReplicas: [],
    leaderRecoveryState: 0,
    partitionEpoch: 0,
    leader,
    leaderEpoch,
    isr,
    eligibleLeaderReplicas,
  }
}

const withDisk = (state: State, id: number, disk: Partial<Disk>): State => ({
  ...state,
  disks: state.disks.with(id, { ...state.disks[id], ...disk }),
})
const isLying = (state: State, id: number) => id === FAULTY && state.faulty === 'lying'
const healed = (state: State, id: number): State =>
  isLying(state, id) ? { ...state, faulty: 'healed' } : state

class Search {
  readonly #bounds: Bounds
  readonly #rule: typeof realRule

  constructor(bounds: Bounds, rule: typeof realRule) {
    this.#bounds = bounds
    this.#rule = rule
  }

  #position({ log, synced }: Disk) {
    return this.#rule.logPosition(viewOf(log), synced, log.length)
  }

  #hasSynced(state: State, id: number): boolean {
    return this.#position(state.disks[id]).epoch >= state.leaderEpoch
  }

  #counted(state: State, id: number): number {
    const { length } = state.disks[id].log
    return this.#hasSynced(state, id) ? length : this.#rule.unsyncedOffset(length, 0, state.leading.start)
  }

  /** The controller's decision. Only epochs that have a leader are numbered. */
  #change(
    state: State,
    isr: readonly number[],
    active: readonly number[],
    lost: readonly number[] = [],
  ): State {
    const record = changePartition(
      '',
      0,
      partitionOf(state),
      { isr },
      {
        isActive: (id) => active.includes(id),
        election: 'online',
        insyncReplicasMin: SETTINGS.insyncReplicasMin,
        keepsEligible: true,
        lossOf: (id) => (lost.includes(id) ? 'everything' : 'none'),
        directoryOf: () => '',
      },
    )
    if (record === null) return state

    const { value } = record
    const changed = {
      ...state,
      isr: (value.isr ?? state.isr).toSorted(),
      eligibleLeaderReplicas: (value.eligibleLeaderReplicas ?? state.eligibleLeaderReplicas).toSorted(),
    }
    if (value.leader === LEADER_UNCHANGED) return changed
    const leaderEpoch = state.leaderEpoch + Number(value.leader >= 0)
    return { ...changed, leader: value.leader, leaderEpoch, leading: null }
  }

  /** Null if the follower's log is a prefix of the leader's. */
  #divergence({ disks, leader, leaderEpoch }: State, id: number) {
    const { latestLeaderEpoch, logEndOffset } = viewOf(disks[id].log)
    const end = viewOf(disks[leader].log, leaderEpoch).endOffsetForLeaderEpoch(latestLeaderEpoch)
    const hasDiverged =
      end.leaderEpoch >= 0 && (end.leaderEpoch < latestLeaderEpoch || end.endOffset < logEndOffset)
    return hasDiverged ? { epoch: end.leaderEpoch, endOffset: end.endOffset } : null
  }

  /** The leader receives these followers' fetches. Logs only grow within an epoch, so an earlier fetch would add no state. */
  #count(state: State, reporting: readonly number[]): State {
    const { start, highWatermark: before } = state.leading
    const machine = new PartitionLeader({
      nodeId: state.leader,
      partition: partitionOf(state),
      settings: SETTINGS,
      brokerEpochs: BROKER_EPOCHS,
      endOffset: before,
      epochStartOffset: start,
      highWatermark: before,
      nowMs: 0,
    })
    const accepted = reporting.filter((id) => this.#divergence(state, id) === null)
    const effects = [...machine.receive({ type: 'persisted', endOffset: this.#counted(state, state.leader) })]
    for (const replica of accepted) {
      const offsets = {
        fetchOffset: this.#counted(state, replica),
        logEndOffset: state.disks[replica].log.length,
      }
      effects.push(
        ...machine.receive({ type: 'follower-fetched', replica, brokerEpoch: 1n, ...offsets, nowMs: 1_000 }),
      )
    }

    const { highWatermark } = machine
    const prefix = state.disks[state.leader].log.slice(0, highWatermark)
    const commit = prefix.length > state.committed.length && {
      committed: prefix,
      commitEpoch: state.leaderEpoch,
    }
    let next = highWatermark === before ? state : { ...state, leading: { start, highWatermark }, ...commit }
    if (
      accepted.includes(FAULTY) &&
      highWatermark >= start &&
      state.disks[FAULTY].log.length >= highWatermark
    )
      next = healed(next, FAULTY)

    const proposal = effects.find(({ type }) => type === 'propose-isr')
    if (proposal === undefined) return next
    return this.#change(
      next,
      proposal.isr.map(({ brokerId }) => brokerId),
      BROKERS,
      proposal.lost,
    )
  }

  /** The follower truncates, or appends a record. */
  #follow(state: State, id: number): State {
    const { log, synced } = state.disks[id]
    const divergence = this.#divergence(state, id)
    if (divergence !== null) {
      const offset = truncationOffset(viewOf(log), divergence)
      const isElectable = mayBeElected(partitionOf(state), id)
      const kept = isElectable ? this.#rule.syncedEpochBelow(viewOf(log), synced, offset) : synced
      return withDisk(state, id, { log: log.slice(0, offset), synced: kept })
    }
    const leaderLog = state.disks[state.leader].log
    return log.length < leaderLog.length
      ? withDisk(state, id, { log: leaderLog.slice(0, log.length + 1) })
      : state
  }

  #sync(state: State, id: number): State {
    const { log } = state.disks[id]
    if (log.length === 0 || log.length !== state.leading.start || this.#hasSynced(state, id)) return state
    if (this.#divergence(state, id) !== null) return state
    const synced = syncedEpochAt(viewOf(log), { epoch: state.leaderEpoch, offset: log.length })
    return withDisk(state, id, { synced })
  }

  #append(state: State): State {
    const log = [...state.disks[state.leader].log, state.leaderEpoch]
    return { ...withDisk(state, state.leader, { log }), appended: state.appended + 1 }
  }

  /** `reporting` are also the only active followers. */
  #decide(state: State, reporting: readonly number[], isWaitOver: boolean, doubts = {}): State {
    const { leader, disks } = state
    const verdict = this.#rule.decideCandidacy({
      nodeId: leader,
      partition: partitionOf(state),
      position: this.#position(disks[leader]),
      reports: new Map(reporting.map((id) => [id, this.#position(disks[id])])),
      settings: SETTINGS,
      canLead: (id) => reporting.includes(id),
      hasLoss: false,
      claims: [],
      formerSuccessors: [],
      waitedMs: isWaitOver ? SETTINGS.restartWaitMs : 0,
      ...doubts,
    })
    if (verdict.kind === 'wait') return state
    const chosen = verdict.kind === 'hand-over' ? verdict.successor : leader
    const { log } = disks[chosen]
    if (!startsWith(log, state.committed))
      throw new Violation(`broker ${chosen} is chosen without a committed record`)
    if (chosen !== leader)
      return this.#change(state, [chosen], [chosen], verdict.staysElectable ? [] : [leader])
    const leading = { start: log.length, highWatermark: 0 }
    return { ...healed(state, leader), leading }
  }

  /** The broker crashes or falls behind. `successor` is the one that the controller takes for active. */
  #drop(state: State, id: number, successor: number): State {
    const isr = state.isr.filter((member) => member !== id)
    const active = id === state.leader ? [successor] : [state.leader]
    return this.#change(state, isr, active)
  }

  *#faults(state: State): Generator<Step> {
    const { fault } = this.#bounds
    if (state.faulty !== 'not yet' || fault === 'none') return
    const disk = state.disks[FAULTY]
    if (fault !== 'shortened log' && state.copy === null)
      yield ['0 is copied', { ...state, copy: fault === 'older disk' ? disk : { ...disk, synced: null } }]
    // A restart always costs the membership of the ISR.
    if (state.isr.includes(FAULTY)) return

    const lying = { ...state, copy: null, faulty: 'lying' } as const
    if (state.copy !== null)
      yield [
        '0 is restored',
        withDisk(lying, FAULTY, fault === 'older disk' ? state.copy : { log: state.copy.log }),
      ]
    if (fault === 'shortened log')
      for (const length of disk.log.keys())
        yield [`0 is shortened to ${length}`, withDisk(lying, FAULTY, { log: disk.log.slice(0, length) })]
  }

  /** The candidate has lost records and knows it, or it is intact and a follower's claim is false. */
  *#decisionsInDoubt(state: State, reporting: readonly number[], name: string): Generator<Step> {
    if (!startsWith(state.disks[state.leader].log, state.committed)) {
      const claimed = { epoch: state.commitEpoch, offset: state.committed.length }
      yield [`${name}, knowing of its loss`, this.#decide(state, reporting, true, { hasLoss: true })]
      yield [`${name} and a true claim`, this.#decide(state, reporting, true, { claims: [claimed] })]
    } else if (state.faulty === 'not yet') {
      yield [`${name} and a false claim`, this.#decide(state, reporting, true, { claims: [FALSE_CLAIM] })]
      yield* this.#decisionsWithFalsePosition(state, reporting, name)
    }
  }

  /** A follower that is not electable reports any position, also as committed. The others reach it within the wait. */
  *#decisionsWithFalsePosition(state: State, reporting: readonly number[], name: string): Generator<Step> {
    const liar = reporting.find((id) => !mayBeElected(partitionOf(state), id))
    if (liar === undefined) return
    const own = this.#position(state.disks[state.leader])
    for (const position of [{ epoch: -1, offset: 0 }, { ...own, offset: own.offset + 1 }, FALSE_CLAIM]) {
      const reports = new Map(
        reporting.map((id) => [id, id === liar ? position : this.#position(state.disks[id])]),
      )
      yield [
        `${name} and a false position`,
        this.#decide(state, reporting, false, { reports, claims: [position] }),
      ]
    }
  }

  *#steps(state: State): Generator<Step> {
    const { leader, leading } = state
    const followers = BROKERS.filter((id) => id !== leader)
    if (state.faulty === 'healed') return
    yield* this.#faults(state)
    if (leader < 0) {
      for (const id of BROKERS) yield [`${id} starts`, this.#change(state, state.isr, [id])]
      return
    }

    for (const id of followers) yield [`${id} drops out`, this.#drop(state, id, -1)]
    // The controller fences the brokers one by one, so another ISR member may be elected although it is down too.
    const successors = state.isr.length > 1 ? followers.filter((id) => state.isr.includes(id)) : [-1]
    for (const id of successors) yield [`${leader} crashes`, this.#drop(state, leader, id)]

    if (leading === null) {
      for (const reporting of [[], [followers[0]], [followers[1]], followers]) {
        const name = `${leader} decides with the reports of [${reporting}]`
        yield [name, this.#decide(state, reporting, !isLying(state, leader))]
        yield* this.#decisionsInDoubt(state, reporting, name)
      }
      return
    }

    for (const id of BROKERS) yield [`${id} stores the epoch`, this.#sync(state, id)]
    if (state.appended < this.#bounds.records) yield [`${leader} appends`, this.#append(state)]
    for (const id of followers) yield [`${id} follows`, this.#follow(state, id)]
    for (const reporting of [[followers[0]], [followers[1]], followers])
      yield [`${leader} counts [${reporting}]`, this.#count(state, reporting)]
  }

  /** An electable replica with an honest disk has every committed record, and its position is not behind the last commit. */
  #checkElectable(state: State): void {
    const committed = { epoch: state.commitEpoch, offset: state.committed.length }
    for (const [id, disk] of state.disks.entries()) {
      const isHealed = id === FAULTY && state.faulty === 'healed'
      if (isHealed && !startsWith(disk.log, state.committed))
        throw new Violation(`broker ${id} has not caught up`)
      if (!mayBeElected(partitionOf(state), id) || (id === FAULTY && state.faulty !== 'not yet')) continue
      if (!startsWith(disk.log, state.committed))
        throw new Violation(`broker ${id} is electable without a committed record`)
      if (isAhead(committed, this.#position(disk)))
        throw new Violation(`broker ${id} ranks behind the last commit`)
    }
  }

  /** After a crash of all, any two brokers with honest disks commit a new record. */
  #checkServes(crashed: State): void {
    for (const pair of [
      [0, 1],
      [1, 0],
      [0, 2],
      [2, 0],
      [1, 2],
      [2, 1],
    ]) {
      let state = pair.reduce((before, id) => this.#change(before, before.isr, [before.leader, id]), crashed)
      const other = () => pair.filter((id) => id !== state.leader)
      for (let round = 0; round < 2 && state.leader >= 0 && state.leading === null; round++)
        state = this.#decide(state, other(), true)
      if (state.leading === null) throw new Violation(`neither of brokers ${pair} leads`)

      state = this.#append(state)
      for (let round = 0; round < 2 * state.appended + 1; round++)
        state = this.#count(this.#follow(state, other()[0]), other())
      if (state.committed.at(-1) !== state.leaderEpoch) throw new Violation(`brokers ${pair} commit nothing`)
    }
  }

  /** Breadth first, so that a violation comes with its shortest history. */
  run(): { stateCount: number; violation: string | null } {
    const disks = BROKERS.map(() => ({ log: [], synced: null }))
    const start = {
      disks,
      leaderEpoch: 0,
      isr: BROKERS,
      eligibleLeaderReplicas: [],
      committed: [],
      commitEpoch: -1,
      appended: 0,
    }
    const firsts = [0, 1].map(
      (leader): State => ({ ...start, leader, leading: null, copy: null, faulty: 'not yet' }),
    )
    const seen = new Set(firsts.map(keyOf))
    let frontier = firsts.map((state) => ({ state, name: `${state.leader} is elected`, before: null }))

    while (frontier.length > 0) {
      const nextFrontier = []
      for (const visit of frontier)
        try {
          const { state } = visit
          this.#checkElectable(state)
          if (state.leader < 0 && state.faulty === 'not yet' && state.copy === null) this.#checkServes(state)
          for (const [name, next] of this.#steps(state)) {
            if (next === state || next.leaderEpoch >= this.#bounds.epochs) continue
            if (seen.size < seen.add(keyOf(next)).size)
              nextFrontier.push({ state: next, name, before: visit })
          }
        } catch (error) {
          if (!(error instanceof Violation)) throw error
          const history = [error.message]
          for (let at = visit; at !== null; at = at.before) history.unshift(`${at.name}: ${textOf(at.state)}`)
          return { stateCount: seen.size, violation: history.join('\n') }
        }
      frontier = nextFrontier
    }
    return { stateCount: seen.size, violation: null }
  }
}

function truncationOffset(log: StoryLog, divergingEpoch: { epoch: number; endOffset: number }): number {
  const follower = new PartitionFollower({ log, backOffMsMax: 0 })
  follower.receive({ type: 'leader-known', leader: 0, leaderEpoch: 0 })
  const response = {
    errorCode: 0,
    highWatermark: 0,
    isHighWatermarkCurrent: false,
    logStartOffset: 0,
    hasRecords: false,
  }
  const effects = follower.receive({
    type: 'fetch-response',
    leaderEpoch: 0,
    fetchOffset: log.logEndOffset,
    response: { ...response, divergingEpoch },
    nowMs: 0,
  })
  return effects.find(({ type }) => type === 'truncate-to').offset
}

export function search(bounds: Bounds, replaced: Partial<typeof realRule> = {}) {
  return new Search(bounds, { ...realRule, ...replaced }).run()
}
