/** The routes that compare a connector's tables with its topics. Kafka Connect has none like them. */
import type { FastifyRequest } from 'fastify'
import {
  emptyResult,
  isActive,
  topicsIn,
  type VerificationReport,
} from '../../../admin-tools/connector-verification.ts'
import { randomUuid } from '../../../runtime/random.ts'
import { timeoutSignal } from '../../../runtime/scheduling/waiting.ts'
import { verificationOptions, verificationReport } from '../../common/http/api/verification.ts'
import { callerOf } from '../../common/http/caller.ts'
import { HttpError } from '../../common/http/errors.ts'
import { INTERRUPTED } from '../runtime/verifications.ts'
import type { WorkerContext } from '../runtime/worker-context.ts'
import { configRecords, type StoredConnector } from '../storage/config-state.ts'
import { statusKeys } from '../storage/status-state.ts'
import type { Connectors } from './connectors.ts'
import type { Router } from './router.ts'

const CATCH_UP_MS = 10_000

/** A task with a halted partition is FAILED, but has problems and still runs. */
function isTaskRunning({ statuses }: WorkerContext, name: string): boolean {
  const status = statuses.get(statusKeys.task(name, 0))
  return status?.state === 'RUNNING' || status?.problems !== undefined
}

function reportOf(worker: WorkerContext, name: string): VerificationReport | undefined {
  const request = worker.configs.verifications.get(name)
  const stored = worker.statuses.verificationOf(name)
  const isPending = request !== undefined && request.id !== stored?.id
  const found = isPending ? { ...request, ...emptyResult(), state: 'PENDING' as const, error: null } : stored
  if (found === undefined || !isActive(found)) return found
  if (request === undefined) return { ...found, state: 'CANCELLED' }
  return isPending || isTaskRunning(worker, name) ? found : { ...found, state: 'FAILED', error: INTERRUPTED }
}

async function checkVerifiable(worker: WorkerContext, { name, properties }: StoredConnector): Promise<void> {
  const plugin = await worker.plugins.entry(properties['connector.class']?.trim() ?? '', 'connector')?.load()
  if (plugin === undefined || !('isVerifiable' in plugin))
    throw new HttpError(400, `Connector ${name} cannot be verified: only change data capture can`)
  // The caller may have seen the end of the last one on another worker.
  await worker.statusLog.catchUp(timeoutSignal(worker.world.clock, CATCH_UP_MS))
  if (!isTaskRunning(worker, name)) throw new HttpError(409, `The task of connector ${name} is not running`)
  const last = reportOf(worker, name)
  if (last !== undefined && isActive(last))
    throw new HttpError(409, `Connector ${name} is being verified already. Wait for that, or cancel it`)
}

export function addVerificationRoutes(
  { reads, writes }: Router,
  connectors: Connectors,
  worker: WorkerContext,
): void {
  const { configLog, statuses, world } = worker
  // A report quotes keys.
  const requireRead = (request: FastifyRequest, name: string, more: readonly string[] = []): Promise<void> =>
    callerOf(request).rights.requireOnTopics(
      'READ',
      [...new Set([...statuses.topicsOf(name), ...more])],
      `verify connector ${name}`,
    )

  writes.add(
    'POST /connectors/:name/verification',
    {
      id: 'startVerification',
      summary: 'Compare its tables with its topics',
      body: verificationOptions,
      response: verificationReport,
      statuses: [202],
    },
    async ({ params: { name }, body, request, term }) => {
      await requireRead(request, name)
      await configLog.write(term, async () => {
        await checkVerifiable(worker, connectors.get(name))
        return [configRecords.verification(name, { id: randomUuid(world.random), ...body })]
      })
      return { ...(reportOf(worker, name) as VerificationReport), ...emptyResult() }
    },
  )
  reads.requiring('cluster:ALTER').add(
    'GET /connectors/:name/verification',
    {
      id: 'getVerification',
      summary: 'Get the progress or the result of that',
      response: verificationReport,
    },
    async ({ params: { name }, request }) => {
      const found = reportOf(worker, connectors.get(name).name)
      if (found === undefined) throw new HttpError(404, `Connector ${name} has not been verified`)
      await requireRead(request, name, topicsIn(found))
      return found
    },
  )
  writes.add(
    'DELETE /connectors/:name/verification',
    { id: 'cancelVerification', summary: 'Cancel it' },
    ({ params: { name }, term }) =>
      configLog.write(term, () => [configRecords.verification(connectors.get(name).name, null)]),
  )
}
