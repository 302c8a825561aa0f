/**
 * Has the kernel kill this process when its event loop stands still, so that its connections close and its clients move on.
 *
 * A thread could not do that, because SIGSTOP stops all threads. So a POSIX timer sends SIGKILL, unless the event loop keeps setting it again.
 * The killed process cannot log anything. It leaves a file, whose modification time is the last time that it set the timer.
 */
import fs from 'node:fs'
import { constants } from 'node:os'
import { join } from 'node:path'
import { describeLoadFailure } from '../../../common/packages.ts'
import type { Log } from '../../log.ts'
import { bind, hasCLibrary } from '../c-library.ts'

const TRACE_FILE = '.watchdog'
const RESET_INTERVAL_MS = 500
/** It does not advance while the machine is suspended. */
const CLOCK_MONOTONIC = 1
/** `struct sigevent`. Its `sigev_notify` stays 0, which is SIGEV_SIGNAL. */
const SIGEVENT = { sizeBytes: 64, signalAt: 8 }
/** `struct itimerspec`. Its interval stays 0. */
const ITIMERSPEC = { sizeBytes: 32, secondsAt: 16, nanosecondsAt: 24 }

interface Trace {
  readonly bootId: string
  readonly timeoutMs: number
}

/** Returns the function that sets the timer. A delay of 0 cancels it. */
function createKillTimer(): (delayMs: number) => void {
  if (!hasCLibrary()) throw new Error('it needs 64-bit Linux')
  if (process.pid === 1)
    throw new Error("a container's process 1 ignores its own signals, so run it under an init process")
  const create = bind('timer_create', 'i32', ['i32', 'pointer', 'pointer'])
  const setTime = bind('timer_settime', 'i32', ['i64', 'i32', 'pointer', 'i64'])

  const event = Buffer.alloc(SIGEVENT.sizeBytes)
  event.writeInt32LE(constants.signals.SIGKILL, SIGEVENT.signalAt)
  const id = Buffer.alloc(8)
  if (create(CLOCK_MONOTONIC, event, id) !== 0) throw new Error('the kernel refused timer_create')

  const time = Buffer.alloc(ITIMERSPEC.sizeBytes)
  return (delayMs) => {
    time.writeBigInt64LE(BigInt(Math.floor(delayMs / 1_000)), ITIMERSPEC.secondsAt)
    time.writeBigInt64LE(BigInt((delayMs % 1_000) * 1_000_000), ITIMERSPEC.nanosecondsAt)
    setTime(id.readBigInt64LE(), 0, time, 0n)
  }
}

function readBootId(): string {
  return fs.readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()
}

export class Watchdog {
  readonly #tracePath: string
  readonly #log: Log
  #disarm: (() => void) | null = null

  /** `directory` keeps the trace for the node's next start. */
  constructor(directory: string, log: Log) {
    this.#tracePath = join(directory, TRACE_FILE)
    this.#log = log
  }

  /**
   * Call before the node starts, because a start can fail or take long. A kill by anything else leaves the same trace, but is
   * ruled out if the restart came sooner than the timeout.
   */
  reportLastRun(): void {
    const trace = this.#readTrace()
    if (trace === null) return
    const { timeoutMs, lastRanMs } = trace
    const silentMs = Math.round(Date.now() - process.uptime() * 1_000 - lastRanMs)
    if (silentMs < timeoutMs) return
    this.#log.warn(
      `The last run was killed, and its event loop last ran ${silentMs} ms before this start. If nothing else killed it, it hung for watchdog.timeout.ms (${timeoutMs}), and the watchdog did`,
      { lastRan: new Date(lastRanMs).toISOString() },
    )
  }

  /** Call once the node holds its directory and serves. A `timeoutMs` of 0 turns the watchdog off. */
  start(timeoutMs: number): void {
    this.#updateTrace(() => fs.rmSync(this.#tracePath, { force: true }))
    if (timeoutMs === 0) return
    let setTimer: (delayMs: number) => void
    try {
      setTimer = createKillTimer()
    } catch (error) {
      this.#log.warn(`Config watchdog.timeout.ms has no effect: ${describeLoadFailure(error)}`)
      return
    }

    this.#updateTrace(() =>
      fs.writeFileSync(this.#tracePath, JSON.stringify({ bootId: readBootId(), timeoutMs })),
    )
    let isTouching = false
    const reset = (): void => {
      // The event loop may stop just before the next reset, and must still get the whole timeout.
      setTimer(timeoutMs + RESET_INTERVAL_MS)
      // A disk that hangs must neither block the event loop nor fill the thread pool.
      if (isTouching) return
      isTouching = true
      const now = new Date()
      fs.utimes(this.#tracePath, now, now, () => {
        isTouching = false
      })
    }
    reset()

    const interval = setInterval(reset, RESET_INTERVAL_MS).unref()
    this.#disarm = () => {
      clearInterval(interval)
      setTimer(0)
    }
    process.once('exit', () => this.stop())
  }

  /** Call before a shutdown, which may block while it syncs the logs. */
  stop(): void {
    if (this.#disarm === null) return
    this.#disarm()
    this.#disarm = null
    this.#updateTrace(() => fs.rmSync(this.#tracePath, { force: true }))
  }

  /** Null if the last run left none, or if the machine has rebooted since. */
  #readTrace(): { timeoutMs: number; lastRanMs: number } | null {
    try {
      const { bootId, timeoutMs }: Trace = JSON.parse(fs.readFileSync(this.#tracePath, 'utf8'))
      return bootId === readBootId() ? { timeoutMs, lastRanMs: fs.statSync(this.#tracePath).mtimeMs } : null
    } catch {
      return null
    }
  }

  /** The trace only serves a log line, so a full or failed disk must not keep the watchdog from running. */
  #updateTrace(change: () => void): void {
    try {
      change()
    } catch (error) {
      this.#log.debug(`Cannot update ${this.#tracePath}`, { error: String(error) })
    }
  }
}
