/** Runs the verifications that the config topic requests of a task, and writes their reports to the status topic. */

import {
  emptyResult,
  type VerificationReport,
  type VerificationRequest,
} from '../../../admin-tools/connector-verification.ts'
import { messageOf, reportedElsewhere } from '../../../common/errors.ts'
import { repeat } from '../../../runtime/scheduling/waiting.ts'
import type { VerifiableTask } from '../api/verification.ts'
import { statusKeys } from '../storage/status-state.ts'
import { publicTrace } from './run-health.ts'
import type { TaskEnvironment } from './task-environment.ts'

const PROGRESS_INTERVAL_MS = 2_000
export const INTERRUPTED = 'The task has stopped or restarted. Verify it again'

async function execute(
  { worker, context, run }: TaskEnvironment,
  task: VerifiableTask,
  request: VerificationRequest,
  cancelled: AbortSignal,
): Promise<void> {
  const name = context.connectorName
  const result = emptyResult()
  const publish = async (state: VerificationReport['state'], error: string | null = null): Promise<void> => {
    const clean = (text: string): string => publicTrace(text, run.secrets)
    const report: VerificationReport = {
      ...request,
      ...result,
      state,
      error: error && clean(error),
      notes: result.notes.map(clean),
    }
    // A report must not outlive its connector.
    if (worker.configs.connectors.has(name))
      await worker.statusLog.append([{ key: statusKeys.verification(name), value: JSON.stringify(report) }])
  }

  await worker.statusLog.catchUp(run.signal)
  const earlier = worker.statuses.verificationOf(name)
  if (earlier?.id === request.id)
    return earlier.state === 'RUNNING' ? await publish('FAILED', INTERRUPTED) : undefined

  await publish('RUNNING')
  // A failed progress report is ignored, because the final one reports its own failure.
  const progress = repeat(
    context.clock,
    PROGRESS_INTERVAL_MS,
    () => void reportedElsewhere(publish('RUNNING')),
  )
  try {
    await task
      .verify(request, result, AbortSignal.any([cancelled, run.signal]))
      .finally(() => progress.cancel())
    await publish('DONE')
  } catch (error) {
    if (cancelled.aborted) await publish('CANCELLED')
    else await publish('FAILED', run.signal.aborted ? INTERRUPTED : messageOf(error))
  }
}

/** It serves one at a time, until the task stops. */
export function serveVerifications(env: TaskEnvironment, task: VerifiableTask): void {
  const {
    worker: { configs },
    context,
    run,
  } = env
  let current: VerificationRequest | undefined
  let cancellation = new AbortController()
  let last = Promise.resolve()

  const onChange = (): void => {
    const request = configs.verifications.get(context.connectorName)
    if (request === current) return
    cancellation.abort()
    cancellation = new AbortController()
    current = request
    if (request === undefined) return
    const { signal } = cancellation
    last = last
      .then(() => execute(env, task, request, signal))
      .catch((error: unknown) =>
        run.log.warn(`Could not store the report of a verification: ${messageOf(error)}`),
      )
  }

  if (run.signal.aborted) return
  configs.verificationListeners.add(onChange)
  run.signal.addEventListener('abort', () => configs.verificationListeners.delete(onChange))
  onChange()
}
