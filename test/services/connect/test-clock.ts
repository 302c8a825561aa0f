/** A clock for the parts that need no cluster. Its time passes only in `pass` and `run`, and never during a file operation. */
import { turnWithoutFileRequests } from '../virtual/time.ts'

const TURNS_MAX = 1_000

export class TestClock {
  nowMs = 0
  epochMs = Date.parse('2025-01-01T00:00:00Z')
  #timers = []
  #turn = []

  wallMs = () => this.epochMs + this.nowMs
  monotonicMs = () => this.nowMs
  endOfTurn = (callback) => void this.#turn.push(callback)

  schedule(delayMs, callback) {
    const timer = { dueMs: this.nowMs + delayMs, callback }
    this.#timers = [...this.#timers, timer].sort((a, b) => a.dueMs - b.dueMs)
    return { cancel: () => void (this.#timers = this.#timers.filter((one) => one !== timer)) }
  }

  /** Resolves when everything waits for time or for the test. */
  async settle() {
    for (let turns = 0; turns < TURNS_MAX; turns++) {
      await turnWithoutFileRequests()
      if (this.#turn.length === 0) return
      for (const callback of this.#turn.splice(0)) callback()
    }
    throw new Error('The code under test never waits')
  }

  async pass(ms) {
    const endMs = this.nowMs + ms
    for (await this.settle(); this.#timers[0]?.dueMs <= endMs; await this.settle()) this.#fire()
    this.nowMs = endMs
  }

  /** Lets time pass until `work` settles. */
  async run(work, limitMs = 3_600_000) {
    let isSettled = false
    const settled = Promise.allSettled([work]).then(() => (isSettled = true))
    const endMs = this.nowMs + limitMs
    for (await this.settle(); !isSettled && this.#timers.length > 0; await this.settle()) {
      if (this.#timers[0].dueMs > endMs) throw new Error(`Not done after ${limitMs} ms`)
      this.#fire()
    }
    await settled
    return await work
  }

  #fire() {
    const { dueMs, callback } = this.#timers.shift()
    this.nowMs = dueMs
    callback()
  }
}

/** Collects lines such as `warn: Retrying`. */
export function recordingLog() {
  const lines = []
  const write = (level) => (message, fields) =>
    void lines.push(
      `${level}: ${message}${Object.keys(fields ?? {}).length > 0 ? ` ${JSON.stringify(fields)}` : ''}`,
    )
  const log = {
    lines,
    debug() {},
    info: write('info'),
    warn: write('warn'),
    error: write('error'),
    child: () => log,
  }
  return log
}
