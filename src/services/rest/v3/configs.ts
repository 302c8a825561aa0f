/** v3: the configs of a topic, of a broker, and the defaults of all brokers. */
import type { ConfigResource, ResourceConfigs } from '../../../client/admin/configs.ts'
import { brokerOf } from './cluster.ts'
import { type AddClusterRoute, type ClusterCall, found } from './resources.ts'

interface Target {
  readonly resource: ConfigResource
  /** Of its list of configs. */
  readonly path: readonly (string | number)[]
  /** The fields that name it in a response. */
  readonly names: object
}

const SOURCES: Readonly<Record<string, string>> = {
  topic: 'DYNAMIC_TOPIC_CONFIG',
  'dynamic broker': 'DYNAMIC_BROKER_CONFIG',
  'dynamic default broker': 'DYNAMIC_DEFAULT_BROKER_CONFIG',
  'static broker': 'STATIC_BROKER_CONFIG',
  default: 'DEFAULT_CONFIG',
}

function configBody(
  call: ClusterCall,
  kind: string,
  { path, names }: Target,
  name: string,
  entry: ResourceConfigs['configs'][string],
): object {
  const source = SOURCES[entry.source] ?? 'UNKNOWN'
  return call.resource(kind, [...path, name], {
    ...names,
    name,
    value: entry.value,
    is_default: source === 'DEFAULT_CONFIG',
    is_read_only: entry.readOnly,
    is_sensitive: entry.sensitive,
    source,
    synonyms: [],
  })
}

function addRoutes(
  route: AddClusterRoute,
  prefix: string,
  kind: string,
  targetOf: (call: ClusterCall) => Promise<Target> | Target,
): void {
  const configsOf = async ({ admin }: ClusterCall, { resource }: Target) =>
    Object.entries((await admin.describeConfigs([resource]))[0]?.configs ?? {})
  route(`GET ${prefix}`, 'List configs', async (call) => {
    const target = await targetOf(call)
    return call.list(
      kind,
      target.path,
      (await configsOf(call, target)).map(([name, entry]) => configBody(call, kind, target, name, entry)),
    )
  })
  route(`GET ${prefix}/:name`, 'Get a config', async (call) => {
    const [target, wanted] = [await targetOf(call), call.path.requiredText('name')]
    return configBody(
      call,
      kind,
      target,
      ...found(
        (await configsOf(call, target)).find(([name]) => name === wanted),
        `Config ${wanted}`,
      ),
    )
  })
  route(`PUT ${prefix}/:name`, 'Set a config', async (call) =>
    call.admin.alterConfigs([
      {
        ...(await targetOf(call)).resource,
        set: { [call.path.requiredText('name')]: call.body().scalar('value') },
      },
    ]),
  )
  route(`DELETE ${prefix}/:name`, 'Reset a config', async (call) =>
    call.admin.alterConfigs([
      { ...(await targetOf(call)).resource, delete: [call.path.requiredText('name')] },
    ]),
  )
  // Two colons are the router's way to write one.
  route(`POST ${prefix}::alter`, 'Change several configs at once', async (call) => {
    const changes = Map.groupBy(
      call.body().objects('data'),
      (change) => change.choice('operation', ['SET', 'DELETE']) ?? 'SET',
    )
    const set = Object.fromEntries(
      (changes.get('SET') ?? []).map((change) => [change.requiredText('name'), change.scalar('value')]),
    )
    const deleted = (changes.get('DELETE') ?? []).map((change) => change.requiredText('name'))
    await call.admin.alterConfigs([{ ...(await targetOf(call)).resource, set, delete: deleted }], {
      validateOnly: call.body().flag('validate_only'),
    })
  })
}

export function addConfigRoutes(route: AddClusterRoute): void {
  addRoutes(route, '/topics/:topic/configs', 'TopicConfig', ({ path }) => {
    const name = path.requiredText('topic')
    return {
      resource: { type: 'topic', name },
      path: ['topics', name, 'configs'],
      names: { topic_name: name },
    }
  })
  addRoutes(route, '/brokers/:broker/configs', 'BrokerConfig', async (call) => {
    const { id } = await brokerOf(call)
    return {
      resource: { type: 'broker', name: String(id) },
      path: ['brokers', id, 'configs'],
      names: { broker_id: id },
    }
  })
  addRoutes(route, '/broker-configs', 'ClusterConfig', () => ({
    resource: { type: 'broker', name: '' },
    path: ['broker-configs'],
    names: { config_type: 'BROKER' },
  }))
}
