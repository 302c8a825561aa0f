/**
 * Preloaded into a broker, prints each pause of its event loop above 20 ms, with what the thread did meanwhile. It also prints
 * each write or sync that took as long on another thread. Linux only.
 */
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { basename } from 'node:path'
import { constants, PerformanceObserver } from 'node:perf_hooks'

const PAUSE_MS = 20
const TICK_MS = 4
/** Collections are reported a little after they end. */
const REPORT_DELAY_MS = 100
const SPAN_MS_MIN = 1
/** The position of the steal time in `/proc/stat`, and its unit. */
const STEAL = { field: 8, unitMs: 10 }

const { openSync, readSync, readlinkSync, existsSync } = fs
const schedstat = openSync('/proc/thread-self/schedstat', 'r')
const machineStat = openSync('/proc/stat', 'r')
const text = Buffer.alloc(128)
const spans: { name: string; startTime: number; duration: number }[] = []

function report(atMs: number, what: string): void {
  console.error(`${(atMs / 1_000).toFixed(2)} s, process ${process.pid}: ${what}`)
}

function fileOf(pathOrDescriptor: unknown): string {
  const link = `/proc/self/fd/${pathOrDescriptor}`
  return basename(existsSync(link) ? readlinkSync(link) : String(pathOrDescriptor))
}

function readFields(descriptor: number): number[] {
  return text
    .toString('latin1', 0, readSync(descriptor, text, 0, text.length, 0))
    .split(/ +/)
    .map(Number)
}

function sample() {
  const [runningNs, waitingNs] = readFields(schedstat)
  const stolenMs = readFields(machineStat)[STEAL.field] * STEAL.unitMs
  return { atMs: performance.now(), runningMs: runningNs / 1e6, waitingMs: waitingNs / 1e6, stolenMs }
}

function reportPause(from: ReturnType<typeof sample>, to: ReturnType<typeof sample>): void {
  const during = spans.filter(({ startTime }) => startTime >= from.atMs && startTime < to.atMs)
  const times = [
    { name: 'paused', duration: to.atMs - from.atMs },
    { name: 'running', duration: to.runningMs - from.runningMs },
    { name: 'waiting for a core', duration: to.waitingMs - from.waitingMs },
    { name: 'cores taken by the host', duration: to.stolenMs - from.stolenMs },
    ...during,
  ]
  report(from.atMs, times.map(({ name, duration }) => `${name} ${Math.round(duration)} ms`).join(', '))
}

for (const name of Object.keys(fs).filter((name) => name.endsWith('Sync') && fs[name] !== undefined)) {
  const call = fs[name]
  const timed = (...values: unknown[]) => {
    const startTime = performance.now()
    const result = call(...values)
    const duration = performance.now() - startTime
    if (duration >= SPAN_MS_MIN) spans.push({ name: `${name} of ${fileOf(values[0])}`, startTime, duration })
    return result
  }
  fs[name] = Object.assign(timed, call)
}

for (const name of ['write', 'writev', 'fsync', 'fdatasync']) {
  const call = fs[name]
  fs[name] = (...values) => {
    const startMs = performance.now()
    const done = values.pop()
    call(...values, (...results: unknown[]) => {
      const tookMs = performance.now() - startMs
      if (tookMs > PAUSE_MS) report(startMs, `${name} of ${fileOf(values[0])} took ${Math.round(tookMs)} ms`)
      done(...results)
    })
  }
}
syncBuiltinESMExports()

new PerformanceObserver((list) => {
  for (const { startTime, duration, detail } of list.getEntries())
    if (duration >= SPAN_MS_MIN)
      spans.push({
        name: detail.kind === constants.NODE_PERFORMANCE_GC_MINOR ? 'young collection' : 'full collection',
        startTime,
        duration,
      })
}).observe({ type: 'gc' })

let last = sample()
setInterval(() => {
  const now = sample()
  if (now.atMs - last.atMs > PAUSE_MS) setTimeout(reportPause, REPORT_DELAY_MS, last, now).unref()
  last = now
}, TICK_MS).unref()
