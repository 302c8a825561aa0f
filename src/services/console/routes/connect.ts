/**
 * Connectors and plugins.
 *
 * Connect has no ACLs, and a connector runs with the worker's rights, files and secrets. So a change needs ALTER on the cluster,
 * with which a user could grant themselves any ACL anyway. Configs reveal the systems around the cluster, so reading needs
 * DESCRIBE_CONFIGS on it.
 */
import { HttpError } from '../../common/http/errors.ts'
import { printExactJson } from '../../connect/converters/exact-json.ts'
import type { ConnectorConfig } from '../api/connect.ts'
import type { CallConnect } from '../connect/connect-client.ts'
import { Connectors, connectorPath } from '../connect/connectors.ts'
import type { Input } from './input.ts'
import { allows, clusterRights } from './rights.ts'
import type { Call, Router } from './router.ts'

const NAME_BYTES_MAX = 1_024

function guarded<Output>(
  isChange: boolean,
  handler: (input: Input) => Promise<Output>,
): (call: Call) => Promise<Output> {
  return async ({ session, input }) => {
    const rights = await clusterRights(session.cluster)
    if (allows(rights, 'ALTER') || (!isChange && allows(rights, 'DESCRIBE_CONFIGS')))
      return await handler(input)
    throw new HttpError(
      403,
      isChange
        ? 'To change connectors, you need ALTER on the cluster.'
        : 'To see Connect, you need DESCRIBE and DESCRIBE_CONFIGS, or ALTER, on the cluster.',
    )
  }
}

const reading = <Output>(handler: (input: Input) => Promise<Output>) => guarded(false, handler)
const changing = <Output>(handler: (input: Input) => Promise<Output>) => guarded(true, handler)

/** A URL would resolve a name of dots as another path. */
function nameOf(input: Input): string {
  const name = input.name('name', NAME_BYTES_MAX)
  if (/^\s*\.{0,2}\s*$/.test(name)) throw new HttpError(400, `name: "${name}" is not allowed.`)
  return name
}

function configOf(input: Input): ConnectorConfig {
  const config = input.object('config')
  return Object.fromEntries(Object.keys(config.fields).map((key) => [key, config.text(key)]))
}

function addQueries(router: Router, call: CallConnect, connectors: Connectors): void {
  router.query(
    'connectors',
    'List the connectors',
    reading(() => connectors.list()),
  )
  router.query(
    'connector',
    'Describe a connector',
    reading((input) => connectors.describe(nameOf(input))),
  )
  router.query(
    'connector/offsets',
    "List a connector's offsets",
    reading(async (input) => {
      const { offsets } = await call<{ offsets: { partition: object; offset: object }[] }>(
        'GET',
        connectorPath(nameOf(input), '/offsets'),
      )
      return offsets.map(({ partition, offset }) => ({
        partition: printExactJson(partition),
        offset: printExactJson(offset),
      }))
    }),
  )
  router.query(
    'plugins',
    "List Connect's plugins",
    reading(async () => {
      const plugins = await call<{ class: string; type: string; version?: string }[]>(
        'GET',
        '/connector-plugins?connectorsOnly=false',
      )
      return plugins.map(({ class: name, type, version = null }) => ({ name, type, version }))
    }),
  )
  router.query(
    'plugin',
    "Describe a plugin's configs",
    reading((input) => connectors.keysOf(nameOf(input))),
  )
}

export function addConnectRoutes(router: Router, call: CallConnect): void {
  const connectors = new Connectors(call)
  addQueries(router, call, connectors)
  // A validation connects to the servers that the config names, so it is guarded like a change.
  router.command(
    'connector/validate',
    'Validate a config',
    changing((input) => connectors.validate(nameOf(input), configOf(input))),
  )
  router.command(
    'connector/create',
    'Create a connector',
    changing((input) => connectors.create(nameOf(input), configOf(input))),
  )
  router.command(
    'connector/update',
    "Replace a connector's config",
    changing((input) => connectors.update(nameOf(input), configOf(input))),
  )
  for (const [action, summary, method, partOf] of [
    ['pause', 'Pause a connector', 'PUT', () => '/pause'],
    ['resume', 'Resume a connector', 'PUT', () => '/resume'],
    ['stop', 'Stop a connector', 'PUT', () => '/stop'],
    [
      'restart',
      'Restart a connector and its tasks',
      'POST',
      (input: Input) => `/restart?includeTasks=true&onlyFailed=${input.flag('onlyFailed')}`,
    ],
    ['restart-task', 'Restart a task', 'POST', (input: Input) => `/tasks/${input.integer('task')}/restart`],
    ['reset-offsets', "Reset a stopped connector's offsets", 'DELETE', () => '/offsets'],
    ['delete', 'Delete a connector', 'DELETE', () => ''],
  ] as const)
    router.command(
      `connector/${action}`,
      summary,
      changing(async (input) => void (await call(method, connectorPath(nameOf(input), partOf(input))))),
    )
}
