/** Starts Connect workers in the test's process or as child processes, and drives them through the REST API. */
import { startConnect } from '../../../src/services/connect/connect.ts'
import { eventually } from '../../support/wait.ts'
import { httpClient, serviceContext, spawnService } from '../support.ts'

const FAST = { 'offset.flush.interval.ms': 100, 'heartbeat.interval.ms': 100, 'task.restart.backoff.ms': 100 }

export function workerApi(url: string) {
  const call = httpClient(url)
  const status = async (name: string) => (await call(`GET /connectors/${name}/status`)).body
  return {
    call,
    status,
    async create(name: string, config) {
      const { status: code, text } = await call(`PUT /connectors/${name}/config`, config)
      if (code >= 300) throw new Error(`${code}: ${text}`)
    },
    /** Resolves to the status once `count` tasks exist and all are in `state`. */
    async tasksAre(name: string, state = 'RUNNING', count = 1) {
      let last: unknown
      return await eventually(async () => {
        const { tasks = [] } = (last = await status(name))
        return tasks.length === count && tasks.every((task) => task.state === state) && last
      }).catch(() => Promise.reject(new Error(`Expected ${count} ${state} tasks: ${JSON.stringify(last)}`)))
    },
  }
}

/** `cluster` comes from `startCluster`. */
export async function startWorker(cluster, configs = {}, log = undefined) {
  const worker = await startConnect(serviceContext(cluster, { ...FAST, ...configs }, log))
  return { ...worker, ...workerApi(worker.url) }
}

/** Needs `npm run build`. Disposing kills it. */
export async function spawnWorker(bootstrap: readonly string[], configs = {}, ...words: string[]) {
  const flags = Object.entries({ ...FAST, ...configs }).flatMap(([name, value]) => [
    '--set',
    `${name}=${value}`,
  ])
  const worker = await spawnService('connect', bootstrap, ...flags, ...words)
  return { ...worker, ...workerApi(worker.url) }
}
