/** Runs a connector's instance on the leader, and stores the task configs that it returns. */

import { once } from 'node:events'
import { isDeepStrictEqual } from 'node:util'
import { abortable } from '../../../client/internal.ts'
import { reportedElsewhere } from '../../../common/errors.ts'
import type { ConnectorInstance, Properties } from '../api/index.ts'
import { configRecords } from '../storage/config-state.ts'
import { loadConfig, withPluginContext } from './plugin-context.ts'
import type { Run } from './supervisor.ts'
import { transactionalIdOf, type WorkerContext } from './worker-context.ts'

/**
 * Fences the producers of the connector's earlier tasks (KIP-618). Otherwise a task of the old configs and one of the new configs
 * could both copy the same source partition.
 */
export async function fenceOldTasks(worker: WorkerContext, name: string, term: AbortSignal): Promise<void> {
  const { configs, configLog, config, client } = worker
  if (!config.isExactlyOnce) return
  await configLog.write(term, async () => {
    const stored = configs.connectors.get(name)
    if (stored === undefined || stored.isFenced) return []
    const ids = Array.from({ length: configs.taskCountToFence(name) }, (_, task) =>
      transactionalIdOf(config, name, task),
    )
    if (ids.length > 0) await client.admin.fenceProducers(ids)
    return [configRecords.taskCount(name, stored.tasks.length)]
  })
}

export async function runConnector(
  worker: WorkerContext,
  stored: Properties,
  term: AbortSignal,
  run: Run,
): Promise<void> {
  const config = await loadConfig(worker, stored, run, false)
  const { plugin, common } = config
  const { name, 'tasks.max': tasksMax } = common
  const events = new EventTarget()
  let isStale = true
  const requestTaskReconfiguration = (): void => {
    isStale = true
    events.dispatchEvent(new Event('stale'))
  }

  const reconfigure = async (instance: ConnectorInstance | undefined): Promise<void> => {
    const added =
      (await instance?.taskConfigs(tasksMax)) ?? Array(plugin.type === 'sink' ? tasksMax : 1).fill({})
    if (added.length > tasksMax)
      throw new Error(`The connector returned ${added.length} tasks, but tasks.max is ${tasksMax}`)
    const tasks = added.map((own) => ({ ...stored, ...own }))
    await worker.configLog.write(term, () => {
      const current = worker.configs.connectors.get(name)
      const isOutdated = current?.properties !== stored || worker.configs.targetState(name) === 'STOPPED'
      return isOutdated || isDeepStrictEqual(current.tasks, tasks) ? [] : configRecords.tasks(name, tasks)
    })
    if (plugin.type === 'source') await fenceOldTasks(worker, name, term)
  }

  const connection = { ...worker.connections.admin, clientId: `connector-adminclient-${name}` }
  await withPluginContext(worker, config, run, connection, async (context) => {
    const starting = plugin.start?.(config.config, { ...context, requestTaskReconfiguration, fail: run.fail })
    const instance = await run.health.watch('the connector to start', Promise.resolve(starting))
    try {
      while (!run.signal.aborted) {
        isStale = false
        await run.health.watch('the task configs', abortable(reconfigure(instance), run.signal))
        run.health.onRunning()
        for (const [key, warning] of config.warnings) run.health.note('warning', key, `${key}: ${warning}`)
        // A stop rejects it with an error of its own, which is no failure.
        if (!isStale) await reportedElsewhere(once(events, 'stale', { signal: run.signal }))
      }
    } catch (error) {
      run.fail(error)
    }
    await instance?.stop?.()
  })
}
