/**
 * Hosts the groups of one `__consumer_offsets` partition: decides, appends, applies, and answers once what was
 * decided is committed.
 *
 * State is only ever what the log says plus what members wait for. A failed append or a lost leadership drops
 * it all: whoever waits is told to look for the coordinator again, and the log is read anew before the next
 * command is served (trap 19). What is in the log and cannot be committed now, for want of replicas, is neither: who asked
 * hears that it is not sure, in time, and the state stays.
 */
import { applyDecision } from '../../../coordination/groups/apply.ts'
import { decide } from '../../../coordination/groups/decide.ts'
import type {
  GroupCommand,
  GroupEvent,
  GroupReply,
  GroupsContext,
  GroupsDecision,
  TimerChange,
} from '../../../coordination/groups/decision.ts'
import { timersAfterLoad } from '../../../coordination/groups/loaded.ts'
import { refuseCommand } from '../../../coordination/groups/refusals.ts'
import { emptyGroups, type GroupsState } from '../../../coordination/groups/state.ts'
import { errorCode } from '../../../protocol/errors.ts'
import type { Timer } from '../../../runtime/clock.ts'
import { limits } from '../../../runtime/limits.ts'
import type { World } from '../../../runtime/world.ts'
import type { Partition } from '../../partitions/partition.ts'
import { groupBatches } from './group-batches.ts'
import { loadGroups } from './load-groups.ts'

/** A command with a request behind it. */
export type AskedCommand = Extract<GroupCommand, { readonly token: number }>

/** A request that waits for its answer, by the token that decisions know it by. */
interface WaitingRequest {
  readonly command: AskedCommand
  readonly answer: (reply: GroupReply) => void
}

export type CoordinatorPhase = 'loading' | 'serving' | 'resigned'

export interface CoordinatorFacts {
  readonly world: World
  readonly context: () => GroupsContext
  /** `offsets.commit.timeout.ms`: whoever waits for replicas is answered after this long. */
  readonly commitTimeoutMs: () => number
  /** Whether another node may coordinate by now without this one knowing. */
  readonly mayBeDeposed: () => boolean
}

/**
 * An id to join with is no promise that the log could break. Who waited for it in vain would ask for another one, and the
 * next rebalance wait for all of them.
 */
function handsOutId(reply: GroupReply): boolean {
  return reply.api === 'join-group' && reply.body.errorCode === errorCode.MEMBER_ID_REQUIRED
}

export class GroupCoordinator {
  readonly #facts: CoordinatorFacts
  readonly #partition: Partition
  readonly #waiting = new Map<number, WaitingRequest>()
  readonly #timers = new Map<string, Timer>()
  #state: GroupsState = emptyGroups
  #phase: CoordinatorPhase = 'loading'
  #nextToken = 1
  /** Counts loads: what an earlier one has begun is not for this one. */
  #generation = 0
  /** End of the newest append: every reply waits for all that stands before it. */
  #lastEndOffset = 0

  constructor(partition: Partition, facts: CoordinatorFacts) {
    this.#partition = partition
    this.#facts = facts
    this.#load()
  }

  get phase(): CoordinatorPhase {
    return this.#phase
  }

  /** What is known now; for answers that only read. Committed or about to be. */
  get state(): GroupsState {
    return this.#state
  }

  /** 0, or the code for a client that asks while nothing can be served. */
  get unavailableCode(): number {
    if (this.#phase === 'loading') return errorCode.COORDINATOR_LOAD_IN_PROGRESS
    return this.#phase === 'resigned' ? errorCode.NOT_COORDINATOR : 0
  }

  /**
   * Calls back once everything decided so far is committed, or with a code when it is not in time or never will be, or when
   * a successor may have committed more.
   */
  whenCommitted(done: (code: number) => void): void {
    let isTold = false
    const tell = (code: number): void => {
      if (isTold) return
      isTold = true
      done(code === 0 && this.#facts.mayBeDeposed() ? errorCode.NOT_COORDINATOR : code)
    }
    this.#whenSettled(tell, () => tell(errorCode.REQUEST_TIMED_OUT))
  }

  /** What became of everything decided so far, whenever that is known; `late` is called once if it takes too long. */
  #whenSettled(settled: (code: number) => void, late: () => void): void {
    const { world, commitTimeoutMs } = this.#facts
    let isSettled = false
    let timer: Timer | null = null
    const settle = (code: number): void => {
      isSettled = true
      timer?.cancel()
      settled(code)
    }
    this.#partition.whenCommitted({ endOffset: this.#lastEndOffset, settle })
    if (!isSettled) timer = world.clock.schedule(commitTimeoutMs(), late)
  }

  /** Serves a request; `command` puts the token that it is given into the command. */
  request(command: (token: number) => AskedCommand, answer: (reply: GroupReply) => void): void {
    const token = this.#nextToken++
    const asked = command(token)
    const unavailable = this.unavailableCode
    if (unavailable !== 0) {
      answer(refuseCommand(asked, unavailable))
      return
    }
    this.#waiting.set(token, { command: asked, answer })
    this.#carryOut(decide(this.#state, asked, this.#facts.context()), token)
  }

  /** Carries out what no request asked for; false when it cannot be written now. */
  execute(event: GroupEvent): boolean {
    if (this.#phase !== 'serving') return true
    return this.#carryOut(decide(this.#state, event, this.#facts.context()), null)
  }

  /** Another node coordinates from now on, or none. */
  resign(): void {
    this.#phase = 'resigned'
    this.#drop(errorCode.NOT_COORDINATOR)
  }

  #carryOut(decision: GroupsDecision, token: number | null): boolean {
    let baseOffset = this.#lastEndOffset
    if (decision.records.length > 0) {
      const appended = this.#append(decision)
      if ('refusal' in appended) {
        // Nothing was decided: only the one who asked hears of it.
        if (token !== null) this.#fail(token, appended.refusal)
        return false
      }
      baseOffset = appended.baseOffset
    }
    this.#state = applyDecision(this.#state, decision, BigInt(baseOffset))
    this.#changeTimers(decision.timers)
    if (decision.replies.length === 0 && decision.records.length === 0) return true
    const [reply] = decision.replies
    if (reply !== undefined && handsOutId(reply)) {
      this.#answer(reply)
      return true
    }
    const generation = this.#generation
    const notSure = (): void => {
      for (const { token } of decision.replies) this.#fail(token, errorCode.COORDINATOR_NOT_AVAILABLE)
    }
    this.#whenSettled((code) => {
      if (generation !== this.#generation) return
      if (code === 0) for (const reply of decision.replies) this.#answer(reply)
      else if (code === errorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND) notSure()
      else this.#reload()
    }, notSure)
    return true
  }

  /** Where the records are in the log; or the code for a client, when they were refused. */
  #append(decision: GroupsDecision): { readonly baseOffset: number } | { readonly refusal: number } {
    // Nobody could be told that it is kept.
    if (this.#partition.acksAllError !== 0) return { refusal: errorCode.COORDINATOR_NOT_AVAILABLE }
    const { clock, log } = this.#facts.world
    const nowMs = clock.wallMs()
    const batches = groupBatches(decision.records, nowMs, this.#partition.log.config.maxMessageBytes)
    const outcome = this.#partition.append(batches, { origin: 'coordinator', nowMs })
    if (!outcome.ok) {
      log.error('group records cannot be written', {
        partition: this.#partition.index,
        reason: outcome.message,
      })
      // What is too large stays so: a client that was sent to look for its coordinator would come again for ever.
      const isTooLarge = outcome.errorCode === errorCode.MESSAGE_TOO_LARGE
      return { refusal: isTooLarge ? errorCode.UNKNOWN_SERVER_ERROR : errorCode.COORDINATOR_NOT_AVAILABLE }
    }
    this.#lastEndOffset = outcome.lastOffset + 1
    return { baseOffset: outcome.baseOffset }
  }

  #changeTimers(changes: readonly TimerChange[]): void {
    for (const change of changes) {
      this.#timers.get(change.key)?.cancel()
      this.#timers.delete(change.key)
      if (change.type === 'set') this.#setTimer(change.key, change.delayMs, change.command)
    }
  }

  #setTimer(key: string, delayMs: number, command: GroupEvent): void {
    const timer = this.#facts.world.calendar.schedule(delayMs, () => {
      if (this.#timers.get(key) === timer) this.#timers.delete(key)
      // A member that is gone must not stay because its time was over just then.
      if (!this.execute(command)) this.#setTimer(key, limits.groupTimerRetryMs, command)
    })
    this.#timers.set(key, timer)
  }

  #answer(reply: GroupReply): void {
    const waiting = this.#waiting.get(reply.token)
    this.#waiting.delete(reply.token)
    waiting?.answer(reply)
  }

  #fail(token: number, code: number): void {
    const waiting = this.#waiting.get(token)
    this.#waiting.delete(token)
    waiting?.answer(refuseCommand(waiting.command, code))
  }

  /** What was decided is not in the log: forget it, and read the log again. */
  #reload(): void {
    this.#facts.world.log.warn('group state is read again after a failed append', {
      partition: this.#partition.index,
    })
    // Before anybody is answered: a client's next request begins with that, and would be served from nothing.
    this.#phase = 'loading'
    this.#drop(errorCode.NOT_COORDINATOR)
    this.#load()
  }

  #drop(code: number): void {
    this.#generation++
    for (const timer of this.#timers.values()) timer.cancel()
    this.#timers.clear()
    this.#state = emptyGroups
    const waiting = [...this.#waiting.values()]
    this.#waiting.clear()
    for (const { command, answer } of waiting) answer(refuseCommand(command, code))
  }

  #load(): void {
    const generation = ++this.#generation
    const { log } = this.#partition
    loadGroups(log, this.#facts.world.clock, (loaded) => {
      if (generation !== this.#generation) return
      if (!loaded.ok && log !== this.#partition.log) {
        // It has moved to another directory meanwhile, and the old one was closed.
        this.#load()
        return
      }
      if (!loaded.ok) {
        this.#facts.world.log.error('group state cannot be read', {
          partition: this.#partition.index,
          reason: loaded.reason,
        })
        if (loaded.mayPass) this.#loadLater()
        else this.#phase = 'resigned'
        return
      }
      for (const kind of loaded.foreign)
        this.#facts.world.log.warn('groups of a newer protocol are left alone', {
          partition: this.#partition.index,
          record: kind,
        })
      this.#state = loaded.state
      this.#lastEndOffset = this.#partition.log.logEndOffset
      this.#phase = 'serving'
      this.#changeTimers(timersAfterLoad(this.#state))
    })
  }

  #loadLater(): void {
    const generation = this.#generation
    this.#facts.world.clock.schedule(limits.groupLoadRetryMs, () => {
      if (generation === this.#generation) this.#load()
    })
  }
}
