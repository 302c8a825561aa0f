/**
 * Preloaded into a broker. Reports each long turn of its event loop, and each new peak of its memory, on standard error.
 *
 * It measures the main thread's CPU time, which other processes on a busy machine do not inflate as they do wall time.
 */
const REPORTED_MS_MIN = 50

function cpuMs() {
  const { user, system } = process.threadCpuUsage()
  return (user + system) / 1_000
}

let peakMegabytes = 0
let previousMs = cpuMs()
setInterval(() => {
  const nowMs = cpuMs()
  if (nowMs - previousMs >= REPORTED_MS_MIN) process.stderr.write(`stall ${Math.round(nowMs - previousMs)}\n`)
  previousMs = nowMs

  const megabytes = Math.round((process.resourceUsage().maxRSS * 1_024) / 1e6)
  if (megabytes > peakMegabytes) process.stderr.write(`peak ${megabytes}\n`)
  peakMegabytes = megabytes
}, 2).unref()
