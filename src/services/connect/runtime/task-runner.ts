/** Sets a task up, and runs it as a source or a sink. */

import type { Properties } from '../api/index.ts'
import { statusKeys } from '../storage/status-state.ts'
import { ErrorPolicy } from './error-policy.ts'
import type { TaskMetrics } from './metrics.ts'
import { Pipeline } from './pipeline.ts'
import { loadConfig, withPluginContext } from './plugin-context.ts'
import { SinkRunner } from './sink-runner.ts'
import { SkippedRecords } from './skipped-records.ts'
import { runSource } from './source-runner.ts'
import type { Run } from './supervisor.ts'
import type { TaskEnvironment } from './task-environment.ts'
import type { WorkerContext } from './worker-context.ts'

export interface TaskSpec {
  readonly connector: string
  readonly task: number
  /** Of all the connector's tasks. */
  readonly configs: readonly Properties[]
}

function topicTracker(
  { statuses, statusLog, world }: WorkerContext,
  { connector, task }: TaskSpec,
): (topic: string) => void {
  const writing = new Set<string>()
  return (name) => {
    if (writing.has(name) || statuses.topicsOf(connector).has(name)) return
    writing.add(name)
    const value = JSON.stringify({
      topic: { name, connector, task, discoverTimestamp: world.clock.wallMs() },
    })
    // The next batch repeats a write that has failed.
    const done = (): boolean => writing.delete(name)
    statusLog.append([{ key: statusKeys.topic(connector, name), value }]).then(done, done)
  }
}

export async function runTask(
  worker: WorkerContext,
  spec: TaskSpec,
  metrics: TaskMetrics,
  run: Run,
): Promise<void> {
  const { connector, task, configs } = spec
  const config = await loadConfig(worker, configs[task] ?? {}, run, true)
  const { plugin } = config
  const role = plugin.type === 'source' ? 'producer' : 'consumer'
  const connection = { ...worker.connections[role], clientId: `connector-${role}-${connector}-${task}` }

  const setWarning = (subject: string, message: string | null): void =>
    run.health.note('warning', subject, message)
  const pipeline = await Pipeline.open(config, worker.world, run.log)
  const skipped = new SkippedRecords(worker, connector, task, run)
  await withPluginContext(worker, config, run, connection, (context) => {
    const environment: TaskEnvironment = {
      worker,
      config,
      context: {
        ...context,
        taskId: task,
        setGauge: metrics.setGauge,
        setWarning,
        watch: (what, work) => run.health.watch(what, work),
      },
      run,
      pipeline,
      errors: new ErrorPolicy(config, run, metrics, skipped, worker.world.clock),
      metrics,
      trackTopic: topicTracker(worker, spec),
      requestedSkips: () => worker.configs.skips.get(connector) ?? [],
      isCurrent: () => worker.configs.connectors.get(connector)?.tasks === configs,
    }
    return plugin.type === 'source' ? runSource(plugin, environment) : new SinkRunner(environment).run(plugin)
  }).finally(() => Promise.all([skipped.close(), pipeline.close()]))
}
