/** Counts the full garbage collections of a broker's main thread. The broker preloads this file, and reports each in a file. */
import { appendFileSync, mkdtempSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { constants, PerformanceObserver } from 'node:perf_hooks'
import { isMainThread } from 'node:worker_threads'
import { startBroker } from './servers.ts'

const reportFile = process.env.FULL_COLLECTIONS_FILE
if (reportFile !== undefined && isMainThread)
  new PerformanceObserver((list) => {
    for (const { detail } of list.getEntries())
      if (detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR) appendFileSync(reportFile, '.')
  }).observe({ type: 'gc' })

export async function startCountedBroker(settings: Record<string, string>) {
  const directory = mkdtempSync(join(tmpdir(), 'sluice-bench-'))
  const file = join(directory, '.full-collections')
  writeFileSync(file, '')
  const broker = await startBroker(settings, directory, undefined, {
    NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ''} --import ${import.meta.url}`,
    FULL_COLLECTIONS_FILE: file,
  })
  return { ...broker, fullCollections: () => statSync(file).size }
}
