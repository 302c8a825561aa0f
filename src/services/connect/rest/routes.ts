/** Kafka Connect's REST API. */
import { SOFTWARE_VERSION } from '../../../protocol/software-version.ts'
import { HttpError } from '../../common/http/errors.ts'
import { isObject } from '../../common/http/json-body.ts'
import { keysOf } from '../api/config.ts'
import { kindOf } from '../plugins/plugins.ts'
import type { WorkerContext } from '../runtime/worker-context.ts'
import type { TargetState } from '../storage/config-state.ts'
import { Connectors } from './connectors.ts'
import { alterOffsets, listOffsets, offsetEntriesOf } from './offsets.ts'
import type { Router } from './router.ts'
import { describeKey, describeValidation, propertiesOf, validateConnector } from './validation.ts'

const INITIAL_STATES = new Map<string, TargetState>([
  ['RUNNING', 'STARTED'],
  ['PAUSED', 'PAUSED'],
  ['STOPPED', 'STOPPED'],
])

/** The body of `POST /connectors`, which is also the format of a standalone worker's JSON files. */
export function creationOf(body: unknown) {
  if (!isObject(body)) throw new HttpError(400, 'Expected a JSON object with "name" and "config".')
  const state = INITIAL_STATES.get(String(body.initial_state ?? 'RUNNING').toUpperCase())
  if (state === undefined) throw new HttpError(400, 'initial_state must be RUNNING, PAUSED or STOPPED.')
  if (typeof body.name !== 'string') throw new HttpError(400, 'The connector needs a "name".')
  return { name: body.name.trim(), properties: propertiesOf(body.config), state }
}

function addConfigRoutes(router: Router, connectors: Connectors, { configs }: WorkerContext): void {
  router.read('GET /connectors', 'List the connectors', async ({ query }) => {
    const expand = query.getAll('expand')
    if (expand.length === 0) return [...configs.connectors.keys()]
    const expanded = new Map<string, object>()
    for (const stored of [...configs.connectors.values()])
      expanded.set(stored.name, {
        ...(expand.includes('status') && { status: connectors.status(stored) }),
        ...(expand.includes('info') && { info: await connectors.info(stored) }),
      })
    return expanded
  })
  router.write('POST /connectors', 'Create a connector', async ({ body, reply }, term) => {
    const { name, properties, state } = creationOf(body)
    const { info } = await connectors.put(term, name, properties, state)
    reply.code(201)
    return info
  })
  router.read('GET /connectors/:name', 'Describe a connector', ({ name }) =>
    connectors.info(connectors.get(name)),
  )
  router.read(
    'GET /connectors/:name/config',
    'Get its config',
    async ({ name }) => (await connectors.info(connectors.get(name))).config,
  )
  router.write(
    'PUT /connectors/:name/config',
    'Create a connector or replace its config',
    async ({ name, body, reply }, term) => {
      const { isNew, info } = await connectors.put(term, name, propertiesOf(body))
      reply.code(isNew ? 201 : 200)
      return info
    },
  )
  router.write(
    'PATCH /connectors/:name/config',
    'Change some configs; null removes one',
    async ({ name, body }, term) => {
      propertiesOf(body)
      return (
        await connectors.put(
          term,
          name,
          propertiesOf({ ...connectors.get(name).properties, ...(body as object) }),
        )
      ).info
    },
  )
  router.write(
    'DELETE /connectors/:name',
    'Delete a connector, but not its offsets',
    async ({ name, reply }, term) => {
      await connectors.remove(term, name)
      reply.code(204)
    },
  )
  router.read('GET /connectors/:name/tasks', 'List its tasks and their configs', ({ name }) =>
    connectors.tasks(connectors.get(name)),
  )
}

function addStateRoutes(router: Router, connectors: Connectors, { statuses }: WorkerContext): void {
  router.read('GET /connectors/:name/status', 'Get its state', ({ name }) =>
    connectors.status(connectors.get(name)),
  )
  router.read('GET /connectors/:name/tasks/:task/status', "Get a task's state", ({ name, params }) => {
    const status = connectors.status(connectors.get(name)).tasks.find(({ id }) => String(id) === params.task)
    if (status === undefined) throw new HttpError(404, `No status found for task ${name}-${params.task}`)
    return status
  })
  for (const [verb, state, status] of [
    ['pause', 'PAUSED', 202],
    ['resume', 'STARTED', 202],
    ['stop', 'STOPPED', 204],
  ] as const)
    router.write(
      `PUT /connectors/:name/${verb}`,
      `Set the target state to ${state}`,
      async ({ name, reply }, term) => {
        await connectors.setTargetState(term, name, state)
        reply.code(status)
      },
    )
  router.write(
    'POST /connectors/:name/restart',
    'Restart a connector',
    async ({ name, query, reply }, term) => {
      const includeTasks = query.get('includeTasks')?.toLowerCase() === 'true'
      const onlyFailed = query.get('onlyFailed')?.toLowerCase() === 'true'
      const status = await connectors.restart(term, { connector: name, includeTasks, onlyFailed })
      reply.code(includeTasks || onlyFailed ? 202 : 204)
      return includeTasks || onlyFailed ? status : undefined
    },
  )
  router.write(
    'POST /connectors/:name/tasks/:task/restart',
    'Restart a task',
    async ({ name, params, reply }, term) => {
      await connectors.restart(term, {
        connector: name,
        task: Number(params.task),
        includeTasks: true,
        onlyFailed: false,
      })
      reply.code(204)
    },
  )
  router.read('GET /connectors/:name/topics', 'List the topics that it has used', ({ name }) => ({
    [name]: { topics: [...statuses.topicsOf(name)] },
  }))
  router.write('PUT /connectors/:name/topics/reset', 'Forget those topics', async ({ name, reply }) => {
    await connectors.resetTopics(name)
    reply.code(202)
  })
}

function addOffsetRoutes(router: Router, connectors: Connectors, worker: WorkerContext): void {
  router.read('GET /connectors/:name/offsets', 'List its offsets', async ({ name }) => ({
    offsets: await listOffsets(worker, connectors.get(name)),
  }))
  router.write(
    'PATCH /connectors/:name/offsets',
    'Alter the offsets of a stopped connector',
    async ({ name, body }, term) => {
      const entries = offsetEntriesOf(body)
      await alterOffsets(worker, term, connectors.get(name), entries)
      return { message: 'The offsets for this connector have been altered successfully' }
    },
  )
  router.write(
    'DELETE /connectors/:name/offsets',
    'Reset the offsets of a stopped connector',
    async ({ name }, term) => {
      await alterOffsets(worker, term, connectors.get(name), null)
      return { message: 'The offsets for this connector have been reset successfully' }
    },
  )
}

function addPluginRoutes(router: Router, connectors: Connectors, worker: WorkerContext): void {
  const { plugins } = worker
  router.read('GET /connector-plugins', 'List the plugins', ({ query }) =>
    plugins.entries
      .filter((entry) => query.get('connectorsOnly') === 'false' || kindOf(entry) === 'connector')
      .map(({ names, type, version = SOFTWARE_VERSION }) => ({ class: names[0], type, version })),
  )
  router.read('GET /connector-plugins/:name/config', "Describe a plugin's configs", async ({ name }) => {
    const entry = plugins.entry(name)
    if (entry === undefined) throw new HttpError(400, `Unknown plugin ${name}.`)
    return keysOf((await entry.load()).config).map(([own, key]) => describeKey(own, key))
  })
  router.read(
    'PUT /connector-plugins/:name/config/validate',
    'Validate a connector config',
    async ({ name, body }) => {
      const submitted = { 'connector.class': name, ...propertiesOf(body) } as Record<string, string>
      const entry = plugins.entry(name, 'connector')
      if (entry === undefined) throw new HttpError(400, `Unknown connector plugin ${name}.`)
      if (plugins.entry(submitted['connector.class'] ?? '', 'connector') !== entry)
        throw new HttpError(
          400,
          `Included connector type ${submitted['connector.class']} does not match request type ${name}`,
        )
      const properties = await connectors.withPasswords(submitted.name ?? '', submitted)
      return describeValidation(name, submitted, await validateConnector(worker, properties))
    },
  )
}

export function addRoutes(router: Router, worker: WorkerContext): void {
  const connectors = new Connectors(worker)
  router.read('GET /', 'Describe the worker', async () => ({
    version: SOFTWARE_VERSION,
    commit: 'sluice',
    kafka_cluster_id: (await worker.client.admin.describeCluster()).clusterId,
  }))
  router.read('GET /health', 'Check that the worker is ready', () => ({
    status: 'healthy',
    message: 'Worker has completed startup and is ready to handle requests.',
  }))
  addConfigRoutes(router, connectors, worker)
  addStateRoutes(router, connectors, worker)
  addOffsetRoutes(router, connectors, worker)
  addPluginRoutes(router, connectors, worker)
}
