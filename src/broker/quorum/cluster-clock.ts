/**
 * Gives a node a wall time that one wrong clock cannot change.
 *
 * Nodes send each other their clocks on the quorum's streams, and `judgeClock` compares them. The rest of the node gets
 * the outcome through its `world`: `clock.wallMs` is the time for timestamps, and `calendar.wallMs` the time by which
 * data expires. Both are the machine's clock while that is trusted.
 *
 * Timestamps matter as much as expiry. An offset that a slow clock dates a month back would expire as soon as a node
 * with a correct clock becomes its coordinator.
 */

import {
  CLOCK_TOLERANCE_MS,
  type ClockJudgement,
  type ClockJump,
  clocksAgree,
  judgeClock,
  jumpOf,
  type ObservedClock,
  remainingJumpMs,
} from '../../coordination/clock-agreement.ts'
import type { Clock, Timer } from '../../runtime/clock.ts'
import type { MetricsRegistry } from '../../runtime/metrics/metrics.ts'
import type { World } from '../../runtime/world.ts'
import type { ClockJumpFile } from '../../storage/directories/clock-jump-file.ts'
import type { ClockExchange, ClockReading } from './transport/peer-frames.ts'

export type ClockVerdict = Pick<ClockJudgement, 'state' | 'skewMs'>

type ClockWorld = Pick<World, 'clock' | 'calendar' | 'log'>

const CHECK_INTERVAL_MS = 5_000
const WARNING_INTERVAL_MS = 600_000
/** A peer that has been silent for this much longer than another peer no longer counts. */
const PEER_SILENCE_MS_MAX = 60_000
/**
 * How long a node distrusts a jump back, which may be a correction. Accepting a jump forward would delete data, so only
 * the operator can do that.
 */
const DISPUTE_MS_MAX = 24 * 3_600_000
/** The record of a jump is renewed, so that a restarted node can tell whether its clock was set back meanwhile. */
const RECORD_INTERVAL_MS = 60_000
const CONFIRM_COMMAND = 'sluice config alter "" -t broker --set clock.confirmed.time=$(date -u +%FT%TZ)'

export class ClusterClock implements ClockExchange {
  /** The clocks for the node's world. */
  readonly clocks: Pick<World, 'clock' | 'calendar'>
  readonly #machine: ClockWorld
  readonly #isAlwaysTrusted: boolean
  readonly #peers = new Map<number, ObservedClock & { readonly receivedMs: number }>()
  /** The machine's clock at the last judgement, as an offset from the monotonic clock. */
  #ownOffsetMs: number
  #judgement: ClockJudgement
  #disputedSinceMs = 0
  #confirmedTime: string | null = null
  #reported: { readonly state: ClockVerdict['state']; readonly atMs: number } = { state: 'trusted', atMs: 0 }
  #timer: Timer | null = null
  #jumpFile: Pick<ClockJumpFile, 'write'> | null = null
  #recorded: ClockJump = { wallMs: 0, aheadMs: 0 }
  #hasRecordFailed = false

  constructor(machine: ClockWorld, metrics: MetricsRegistry, isAlwaysTrusted = false) {
    this.#machine = machine
    this.#isAlwaysTrusted = isAlwaysTrusted
    this.#ownOffsetMs = machine.clock.wallMs() - this.#steadyMs()
    this.#judgement = judgeClock(this.#ownOffsetMs, [], { offsetMs: this.#ownOffsetMs, isConfirmed: false })
    this.clocks = {
      clock: withWallTime(machine.clock, () => this.#wallMs('stampOffsetMs')),
      calendar: withWallTime(machine.calendar, () => this.#wallMs('expiryOffsetMs')),
    }
    metrics.gauge(
      'sluice_clock_skew_seconds',
      "How far this node's clock is ahead of the other nodes, or has jumped. 0 while the clock is trusted.",
      () => Math.round(this.verdict.skewMs / 1_000),
    )
  }

  get verdict(): ClockVerdict {
    this.#readMachineClock()
    const { state, skewMs } = this.#judgement
    return { state, skewMs }
  }

  /**
   * The time to check a producer's timestamp against: the node's or the machine's, whichever is closer to it. When all
   * clocks jump, as after a suspend, the machine's is right although the peers' last readings outvote it.
   */
  nearestWallMs(timestampMs: number): number {
    const judgedMs = this.#wallMs('stampOffsetMs')
    if (this.#judgement.state === 'trusted') return judgedMs
    const machineMs = this.#machine.clock.wallMs()
    return Math.abs(machineMs - timestampMs) < Math.abs(judgedMs - timestampMs) ? machineMs : judgedMs
  }

  /** What the health report says, or null while the clock is trusted. */
  get problem(): string | null {
    const { state } = this.verdict
    if (state === 'trusted') return null
    if (state === 'wrong' || this.#aheadMs() === 0)
      return 'its clock has jumped, or differs from that of other nodes'
    return `its clock has jumped forward, so retention is held back and disks may fill. Correct the clock, or confirm the new time with \`${CONFIRM_COMMAND}\``
  }

  /** Takes the record of an earlier incarnation. Call before anything can expire, and before peers read the clock. */
  restoreJump(jump: ClockJump | null): void {
    if (jump === null) return
    this.#recorded = jump
    const aheadMs = remainingJumpMs(jump, this.#readMachineClock())
    if (aheadMs > 0) this.#judge({ offsetMs: this.#ownOffsetMs - aheadMs, isConfirmed: true })
  }

  /** Call once the node has locked the file's directory. */
  recordJumpsIn(file: Pick<ClockJumpFile, 'write'>): void {
    if (this.#isAlwaysTrusted) return
    this.#jumpFile = file
    this.#judge()
  }

  /** Starts the periodic check, which logs the verdict. */
  start(): void {
    this.#timer = this.#machine.clock.schedule(CHECK_INTERVAL_MS, () => {
      this.#check()
      this.start()
    })
  }

  stop(): void {
    this.#timer?.cancel()
  }

  /** Takes the value of `clock.confirmed.time`. Each value counts once, so it cannot confirm a later jump. */
  onConfirmedTime(time: string | null): void {
    if (time === this.#confirmedTime) return
    this.#confirmedTime = time
    if (time === null || this.verdict.state !== 'disputed') return

    const { clock, log } = this.#machine
    const wallMs = clock.wallMs()
    if (clocksAgree(Date.parse(time), wallMs)) this.#judge({ offsetMs: this.#ownOffsetMs, isConfirmed: true })
    else
      log.warn(
        `Ignored clock.confirmed.time=${time}: this node's clock shows ${new Date(wallMs).toISOString()}`,
      )
  }

  read(): ClockReading {
    const wallMs = Math.round(this.#readMachineClock() - this.#skippedMs())
    const { state, accepted } = this.#judgement
    const jumpMs = Math.round(jumpOf(this.#ownOffsetMs, accepted))
    return { wallMs, isConfirmed: state === 'trusted' && accepted.isConfirmed, jumpMs }
  }

  onPeerReading(nodeId: number, { wallMs, isConfirmed, jumpMs }: ClockReading): void {
    const receivedMs = this.#machine.clock.monotonicMs()
    this.#peers.set(nodeId, { offsetMs: wallMs - receivedMs, isConfirmed, jumpMs, receivedMs })
    // Only a newer reading displaces an old one. A node that is cut off must not start to trust a wrong clock.
    this.#forgetPeersBefore(receivedMs - PEER_SILENCE_MS_MAX)
    this.#judge()
  }

  /** Monotonic time, including the days that a test skips. */
  #steadyMs(): number {
    return this.#machine.calendar.monotonicMs()
  }

  /** Tests skip days on all nodes at once. Readings exclude them, or a reading in flight would look days old. */
  #skippedMs(): number {
    const { clock, calendar } = this.#machine
    return calendar === clock ? 0 : calendar.monotonicMs() - clock.monotonicMs()
  }

  /** Checks for a jump on every read, because expiry may run before the next periodic check. */
  #readMachineClock(): number {
    const wallMs = this.#machine.clock.wallMs()
    if (!clocksAgree(wallMs - this.#steadyMs(), this.#ownOffsetMs)) this.#judge()
    return wallMs
  }

  #wallMs(use: 'stampOffsetMs' | 'expiryOffsetMs'): number {
    const machineMs = this.#readMachineClock()
    const judgement = this.#judgement
    return judgement.state === 'trusted' ? machineMs : Math.floor(this.#steadyMs() + judgement[use])
  }

  #judge(accepted: ObservedClock = this.#judgement.accepted): void {
    const { clock } = this.#machine
    if (this.#judgement.state !== 'disputed') this.#disputedSinceMs = clock.monotonicMs()
    this.#ownOffsetMs = clock.wallMs() - this.#steadyMs()
    if (!this.#isAlwaysTrusted)
      this.#judgement = judgeClock(this.#ownOffsetMs, [...this.#peers.values()], accepted)
    if (!clocksAgree(this.#aheadMs(), this.#recorded.aheadMs)) this.#recordJump()
  }

  /** How far the machine's clock is ahead of the accepted time. 0 if it agrees or is behind. */
  #aheadMs(): number {
    const aheadMs = Math.round(this.#ownOffsetMs - this.#judgement.accepted.offsetMs)
    return aheadMs > CLOCK_TOLERANCE_MS ? aheadMs : 0
  }

  #recordJump(): void {
    if (this.#jumpFile === null) return
    const { clock, log } = this.#machine
    this.#recorded = { wallMs: clock.wallMs(), aheadMs: this.#aheadMs() }
    this.#jumpFile.write(this.#recorded, (error) => {
      if (error !== null && !this.#hasRecordFailed)
        log.warn("Failed to record the jump of this node's clock; retrying", { error: error.message })
      this.#hasRecordFailed = error !== null
    })
  }

  #forgetPeersBefore(receivedMs: number): void {
    for (const [nodeId, peer] of this.#peers) if (peer.receivedMs < receivedMs) this.#peers.delete(nodeId)
  }

  #check(): void {
    const nowMs = this.#machine.clock.monotonicMs()
    this.#forgetPeersBefore(nowMs - DISPUTE_MS_MAX)
    this.#judge()
    const isAhead = this.#aheadMs() > 0
    if (this.#judgement.state === 'disputed' && !isAhead && nowMs - this.#disputedSinceMs >= DISPUTE_MS_MAX)
      this.#judge({ offsetMs: this.#ownOffsetMs, isConfirmed: this.#judgement.isSharedJump })

    const isRecordOld = this.#machine.clock.wallMs() - this.#recorded.wallMs >= RECORD_INTERVAL_MS
    if (this.#hasRecordFailed || (isAhead && isRecordOld)) this.#recordJump()

    const { state, skewMs } = this.#judgement
    const isReminderDue = state !== 'trusted' && nowMs - this.#reported.atMs >= WARNING_INTERVAL_MS
    if (state === this.#reported.state && !isReminderDue) return
    this.#reported = { state, atMs: nowMs }
    const { log } = this.#machine
    if (state === 'trusted') log.info("This node's clock is trusted again")
    else log.warn(this.#warning(), { skewMs: Math.round(skewMs) })
  }

  #warning(): string {
    const { state, skewMs, isSharedJump, accepted } = this.#judgement
    const seconds = Math.round(Math.abs(skewMs) / 1_000)
    const difference = `This node's clock is ${seconds} s ${skewMs > 0 ? 'ahead of' : 'behind'}`
    if (state === 'wrong')
      return `${difference} the other nodes. It uses their time for timestamps and expiry. Fix its time synchronization.`
    if (isSharedJump && jumpOf(this.#ownOffsetMs, accepted) === 0)
      return `${difference} the other nodes, whose clocks have jumped. Data expires by the earlier of the two times. Fix the time synchronization of the nodes.`
    if (this.#peers.size > 0 && !isSharedJump)
      return `${difference} another clock, and no majority shows which is right. Data expires by the earliest clock. Fix the time synchronization of the nodes.`
    return `This node's clock jumped ${skewMs > 0 ? 'forward' : 'back'} by ${seconds} s. Data expires by the earlier of the two times. Correct the clock, or confirm the new time: ${CONFIRM_COMMAND}`
  }
}

function withWallTime(base: Clock, wallMs: () => number): Clock {
  return {
    wallMs,
    monotonicMs: base.monotonicMs.bind(base),
    schedule: base.schedule.bind(base),
    endOfTurn: base.endOfTurn.bind(base),
  }
}
