/** Kafka Connect's REST API. */

import type { FastifyRequest } from 'fastify'
import { keysOf, type Properties } from '../../../common/config/keys.ts'
import { SOFTWARE_VERSION } from '../../../protocol/software-version.ts'
import * as s from '../../common/http/api/schema.ts'
import { callerOf } from '../../common/http/caller.ts'
import { HttpError } from '../../common/http/errors.ts'
import { kindOf } from '../plugins/plugins.ts'
import type { WorkerContext } from '../runtime/worker-context.ts'
import { Connectors } from './connectors.ts'
import { alterOffsets, listOffsets } from './offsets.ts'
import { addRecordTrialRoute } from './record-trial.ts'
import type { Router } from './router.ts'
import * as api from './schemas.ts'
import { skipRecords } from './skips.ts'
import { describeKey, describeValidation, validateConnector } from './validation.ts'
import { addVerificationRoutes } from './verification.ts'

/** A text that is no number names an unknown task, which is not a bad request. */
const TASK = { task: s.custom(s.natural.json, 'a task', String) }

/** An error can quote a key or a row. */
const maySeeErrors = (request: FastifyRequest): Promise<boolean> =>
  callerOf(request).rights.hasOnCluster('ALTER')

function addConnectorRoutes(
  { reads, writes }: Router,
  connectors: Connectors,
  { configs }: WorkerContext,
): void {
  const expand = s.withDefault(s.described('status, info or both', s.array(s.string)), [])
  reads.add(
    'GET /connectors',
    { id: 'listConnectors', summary: 'List the connectors', query: { expand }, response: api.connectorList },
    async ({ query, request }) => {
      if (query.expand.length === 0) return [...configs.connectors.keys()]
      const showsErrors = await maySeeErrors(request)
      const expanded = [...configs.connectors.values()].map(async (stored) => [
        stored.name,
        {
          ...(query.expand.includes('status') && { status: connectors.status(stored, showsErrors) }),
          ...(query.expand.includes('info') && { info: await connectors.info(stored) }),
        },
      ])
      return Object.fromEntries(await Promise.all(expanded))
    },
  )
  writes.add(
    'POST /connectors',
    {
      id: 'createConnector',
      summary: 'Create a connector',
      body: api.creation,
      response: api.connector,
      statuses: [201],
    },
    async ({ body, term }) => (await connectors.put(term, body.name, body.properties, body.state)).info,
  )
  reads.add(
    'GET /connectors/:name',
    { id: 'getConnector', summary: 'Describe a connector', response: api.connector },
    ({ params }) => connectors.info(connectors.get(params.name)),
  )
  writes.add(
    'DELETE /connectors/:name',
    { id: 'deleteConnector', summary: 'Delete a connector, but not its offsets' },
    ({ params, term }) => connectors.remove(term, params.name),
  )
  reads.add(
    'GET /connectors/:name/tasks',
    { id: 'listTasks', summary: 'List its tasks and their configs', response: s.array(api.task) },
    ({ params }) => connectors.tasks(connectors.get(params.name)),
  )
}

function addConfigRoutes({ reads, writes }: Router, connectors: Connectors): void {
  reads.add(
    'GET /connectors/:name/config',
    { id: 'getConfig', summary: 'Get its config', response: api.config },
    async ({ params }) => (await connectors.info(connectors.get(params.name))).config,
  )
  writes.add(
    'PUT /connectors/:name/config',
    {
      id: 'putConfig',
      summary: 'Create a connector or replace its config',
      body: api.newConfig,
      response: api.connector,
      statuses: [200, 201],
    },
    async ({ params, body, reply, term }) => {
      const { isNew, info } = await connectors.put(term, params.name, body)
      if (isNew) reply.code(201)
      return info
    },
  )
  writes.add(
    'PATCH /connectors/:name/config',
    {
      id: 'patchConfig',
      summary: 'Change some configs; null removes one',
      body: api.configChanges,
      response: api.connector,
    },
    async ({ params: { name }, body, term }) => {
      // Starts from the hidden config, so that a change of an address cannot take the stored passwords along.
      const { config } = await connectors.info(connectors.get(name))
      const properties = api.readProperties({ ...config, ...body })
      return (await connectors.put(term, name, properties)).info
    },
  )
}

function addStateRoutes({ reads, writes }: Router, connectors: Connectors): void {
  reads.add(
    'GET /connectors/:name/status',
    { id: 'getStatus', summary: 'Get its state', response: api.status },
    async ({ params, request }) =>
      connectors.status(connectors.get(params.name), await maySeeErrors(request)),
  )
  reads.add(
    'GET /connectors/:name/tasks/:task/status',
    { id: 'getTaskStatus', summary: "Get a task's state", params: TASK, response: api.taskStatus },
    async ({ params: { name, task }, request }) => {
      const { tasks } = connectors.status(connectors.get(name), await maySeeErrors(request))
      const status = tasks.find(({ id }) => String(id) === task)
      if (status === undefined) throw new HttpError(404, `No status found for task ${name}-${task}`)
      return status
    },
  )

  for (const [verb, state, status] of [
    ['pause', 'PAUSED', 202],
    ['resume', 'STARTED', 202],
    ['stop', 'STOPPED', 204],
  ] as const)
    writes.add(
      `PUT /connectors/:name/${verb}`,
      { id: `${verb}Connector`, summary: `Set the target state to ${state}`, statuses: [status] },
      ({ params, term }) => connectors.setTargetState(term, params.name, state),
    )

  writes.add(
    'POST /connectors/:name/restart',
    {
      id: 'restartConnector',
      summary: 'Restart a connector',
      query: { includeTasks: s.flag, onlyFailed: s.flag },
      response: api.status,
      statuses: [202, 204],
    },
    async ({ params, query, reply, term }) => {
      const status = await connectors.restart(term, { connector: params.name, ...query })
      if (!query.includeTasks && !query.onlyFailed) reply.code(204)
      return status
    },
  )
  writes.add(
    'POST /connectors/:name/tasks/:task/restart',
    { id: 'restartTask', summary: 'Restart a task', params: TASK },
    async ({ params: { name, task }, term }) => {
      await connectors.restart(term, {
        connector: name,
        task: Number(task),
        includeTasks: true,
        onlyFailed: false,
      })
    },
  )
}

function addProgressRoutes({ reads, writes }: Router, connectors: Connectors, worker: WorkerContext): void {
  reads.add(
    'GET /connectors/:name/topics',
    { id: 'listTopics', summary: 'List the topics that it has used', response: api.topics },
    ({ params: { name } }) => ({ [name]: { topics: [...worker.statuses.topicsOf(name)] } }),
  )
  writes.add(
    'PUT /connectors/:name/topics/reset',
    { id: 'resetTopics', summary: 'Forget those topics', statuses: [202] },
    ({ params }) => connectors.resetTopics(params.name),
  )

  // Offsets can quote data.
  reads
    .requiring('cluster:ALTER')
    .add(
      'GET /connectors/:name/offsets',
      { id: 'listOffsets', summary: 'List its offsets', response: api.offsets },
      async ({ params }) => ({ offsets: await listOffsets(worker, connectors.get(params.name)) }),
    )
  writes.add(
    'PATCH /connectors/:name/offsets',
    {
      id: 'alterOffsets',
      summary: 'Alter the offsets of a stopped connector',
      body: api.offsetChanges,
      response: api.message,
    },
    async ({ params, body, term }) => {
      await alterOffsets(worker, term, connectors.get(params.name), body)
      return { message: 'The offsets for this connector have been altered successfully' }
    },
  )
  writes.add(
    'POST /connectors/:name/skip',
    {
      id: 'skipRecords',
      summary: 'Skip the records at which a sink has halted',
      body: api.skipRequest,
      statuses: [202],
    },
    ({ params, body, term }) => skipRecords(worker, term, connectors.get(params.name), body.records),
  )
  writes.add(
    'DELETE /connectors/:name/offsets',
    { id: 'resetOffsets', summary: 'Reset the offsets of a stopped connector', response: api.message },
    async ({ params, term }) => {
      await alterOffsets(worker, term, connectors.get(params.name), null)
      return { message: 'The offsets for this connector have been reset successfully' }
    },
  )
}

function addPluginRoutes({ reads }: Router, connectors: Connectors, worker: WorkerContext): void {
  const { plugins } = worker
  const connectorsOnly = s.withDefault(
    s.custom({ type: 'boolean', default: true }, 'a flag', (text) => text !== 'false'),
    true,
  )
  reads.add(
    'GET /connector-plugins',
    {
      id: 'listPlugins',
      summary: 'List the plugins',
      query: { connectorsOnly },
      response: s.array(api.plugin),
    },
    ({ query }) =>
      plugins.entries
        .filter((entry) => !query.connectorsOnly || kindOf(entry) === 'connector')
        .map(({ names, type, version = SOFTWARE_VERSION }) => ({ class: names[0], type, version })),
  )
  reads.add(
    'GET /connector-plugins/:name/config',
    { id: 'describePlugin', summary: "Describe a plugin's configs", response: s.array(api.configKey) },
    async ({ params: { name } }) => {
      const entry = plugins.entry(name)
      if (entry === undefined) throw new HttpError(400, `Unknown plugin ${name}.`)
      return keysOf((await entry.load()).config).map(([own, key]) => describeKey(own, key))
    },
  )
  // A validation logs in to other systems.
  reads.requiring('cluster:ALTER').add(
    'PUT /connector-plugins/:name/config/validate',
    {
      id: 'validateConfig',
      summary: 'Validate a connector config',
      body: api.newConfig,
      response: api.validation,
    },
    async ({ params: { name }, body }) => {
      const type = body['connector.class'] ?? name
      const entry = plugins.entry(name, 'connector')
      if (entry === undefined) throw new HttpError(400, `Unknown connector plugin ${name}.`)
      if (plugins.entry(type, 'connector') !== entry)
        throw new HttpError(400, `Included connector type ${type} does not match request type ${name}`)

      const submitted: Properties = { 'connector.class': type, ...body }
      const properties = await connectors.withPasswords(submitted.name ?? '', submitted)
      return describeValidation(name, submitted, await validateConnector(worker, properties))
    },
  )
}

export function addRoutes(router: Router, worker: WorkerContext): void {
  const description = s.object({
    version: s.string,
    commit: s.string,
    kafka_cluster_id: s.nullable(s.string),
  })
  router.general.add(
    'GET /',
    { id: 'describeWorker', summary: 'Describe the worker', response: description },
    async () => ({
      version: SOFTWARE_VERSION,
      commit: 'sluice',
      kafka_cluster_id: (await worker.client.admin.describeCluster()).clusterId,
    }),
  )
  const health = s.object({ status: s.string, message: s.string })
  router.general.add(
    'GET /health',
    { id: 'checkHealth', summary: 'Check that the worker is ready', response: health },
    () => ({
      status: 'healthy',
      message: 'Worker has completed startup and is ready to handle requests.',
    }),
  )

  const connectors = new Connectors(worker)
  addConnectorRoutes(router, connectors, worker)
  addConfigRoutes(router, connectors)
  addStateRoutes(router, connectors)
  addProgressRoutes(router, connectors, worker)
  addVerificationRoutes(router, connectors, worker)
  addPluginRoutes(router, connectors, worker)
  addRecordTrialRoute(router, connectors, worker)
}
