/** Samples processes and directories into a file of JSON lines, and judges such a file. */
import { on } from 'node:events'
import { appendFileSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { median } from '../../../../bench/support/percentile.ts'
import { cpuSeconds } from '../../../support/process-usage.ts'

/** The Node.js options of a process that `sampleProcess` can measure. */
export const PROBE_OPTIONS = `--expose-gc --import ${new URL('heap-probe.js', import.meta.url)}`

const PROBE_TIMEOUT_MS = 20_000

/** A series is flat if its median grows by at most this share plus this amount. Other measures are only printed. */
const GROWTH_MAX = {
  heapKiB: { share: 0.05, amount: 0 },
  externalKiB: { share: 0.1, amount: 1_024 },
  descriptors: { share: 0.05, amount: 3 },
  files: { share: 0.05, amount: 3 },
}

const kibibytes = (bytes: number) => Math.round(bytes / 1_024)

export async function sampleProcess(child) {
  const output = on(child.stdout, 'data', { signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) })
  child.kill('SIGUSR2')

  for await (const [text] of output) {
    const report = /^memory (.*)/m.exec(text)
    if (report === null) continue
    const { heapUsed, external, rss } = JSON.parse(report[1])
    return {
      heapKiB: kibibytes(heapUsed),
      externalKiB: kibibytes(external),
      residentKiB: kibibytes(rss),
      descriptors: readdirSync(`/proc/${child.pid}/fd`).length,
      cpuSeconds: Math.round(cpuSeconds(child.pid)),
    }
  }
}

export function sampleDirectory(path: string) {
  const sizes = readdirSync(path, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => statSync(join(entry.parentPath, entry.name), { throwIfNoEntry: false })?.size ?? 0)
  return { files: sizes.length, storedKiB: kibibytes(sizes.reduce((sum, size) => sum + size, 0)) }
}

export function appendSample(file: string, subject: string, measures: object): void {
  appendFileSync(file, `${JSON.stringify({ timeMs: Date.now(), subject, ...measures })}\n`)
}

/** Prints the median of each series in each third of the run. Returns the series that grew from the middle third to the last. */
export function judgeSamples(file: string): string[] {
  const samples = readFileSync(file, 'utf8')
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line))
  const startMs = samples[0].timeMs
  const thirdMs = (samples.at(-1).timeMs + 1 - startMs) / 3

  const growing = []
  for (const [subject, own] of Map.groupBy(samples, (sample) => sample.subject)) {
    const thirds = Map.groupBy(own, ({ timeMs }) => Math.floor((timeMs - startMs) / thirdMs))
    if (thirds.size < 3) {
      growing.push(`${subject} has no samples in a third of the run`)
      continue
    }

    for (const measure of Object.keys(own[0]).filter((key) => key !== 'timeMs' && key !== 'subject')) {
      const medians = [...thirds.values()].map((third) => median(third.map((sample) => sample[measure])))
      const line = `${subject}, ${measure}: medians of ${medians.join(', ')}`
      console.log(line)
      const limit = GROWTH_MAX[measure]
      if (limit && medians[2] > medians[1] * (1 + limit.share) + limit.amount) growing.push(line)
    }
  }
  return growing
}
