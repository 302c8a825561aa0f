/** Runs one service on a cluster, and returns its counts. */
import { on } from 'node:events'
import { Worker } from 'node:worker_threads'
import type { Environment } from '../run.ts'
import type { Service, ServiceOutcome } from './service.ts'

/** kafkajs can wait for good, as for a join or in an idempotent producer's retries. */
const SERVICE_MS_MAX = 600_000

export interface Input {
  readonly service: Service
  readonly bootstrap: string
  readonly gathersLeaders: boolean
}

export interface Report {
  readonly counts?: ServiceOutcome[number]
  readonly trace?: string
  /** The worker waits for a message that the node has restarted. */
  readonly needsRestart?: true
}

export async function runService(service: Service, environment: Environment): Promise<ServiceOutcome> {
  const { bootstrap, gathersLeaders, restart, trace } = environment
  const workerData: Input = { service, bootstrap, gathersLeaders }
  await using worker = new Worker(new URL('worker.ts', import.meta.url), { workerData })
  const reports = on(worker, 'message', { close: ['exit'], signal: AbortSignal.timeout(SERVICE_MS_MAX) })

  const outcome: ServiceOutcome[number][] = []
  try {
    for await (const [report] of reports as AsyncIterable<[Report]>) {
      if (report.trace) trace?.(`${service.name} ${report.trace}`)
      if (report.counts) outcome.push(report.counts)
      if (report.needsRestart) worker.postMessage(await restart(() => {}))
    }
  } catch (error) {
    outcome.push({ failure: error.name === 'AbortError' ? 'stuck' : `crashed: ${error.message}` })
  }
  return outcome
}
