/** v3: the configs of a topic, of a broker, and the defaults of all brokers. */
import type { ConfigResource } from '../../../client/index.ts'
import * as s from '../../common/http/api/schema.ts'
import { fetchBroker } from './cluster.ts'
import { type ClusterCall, type ClusterRoutes, found, kindOf } from './resources.ts'

interface Target {
  readonly resource: ConfigResource
  /** Of its list of configs. */
  readonly path: readonly (string | number)[]
  /** The fields that name it in a response. */
  readonly names: object
}

interface Owner<Params> {
  readonly name: string
  readonly prefix: string
  readonly params: Params
  /** The schemas of `Target.names`. */
  readonly names: s.Fields
  findTarget(call: ClusterCall, params: s.InferFields<Params>): Promise<Target> | Target
}

const SOURCES: Readonly<Record<string, string>> = {
  topic: 'DYNAMIC_TOPIC_CONFIG',
  'dynamic broker': 'DYNAMIC_BROKER_CONFIG',
  'dynamic default broker': 'DYNAMIC_DEFAULT_BROKER_CONFIG',
  'static broker': 'STATIC_BROKER_CONFIG',
  default: 'DEFAULT_CONFIG',
}

const configFields = {
  name: s.string,
  value: s.nullable(s.string),
  is_default: s.boolean,
  is_read_only: s.boolean,
  is_sensitive: s.boolean,
  source: s.string,
  synonyms: s.described('Always empty.', s.array(s.unknown)),
}

const change = s.object({
  name: s.nonEmpty,
  operation: s.withDefault(s.choice(['SET', 'DELETE']), 'SET'),
  value: s.described('Required for SET.', s.optional(s.scalar)),
})
const changes = s.named(
  'ConfigChanges',
  s.object({ data: s.withDefault(s.array(change), []), validate_only: s.withDefault(s.boolean, false) }),
)

function addRoutes<Params extends s.Fields>(clusterRoutes: ClusterRoutes, owner: Owner<Params>): void {
  const kind = kindOf(owner.name, { ...(owner.names as object), ...configFields })
  const routes = clusterRoutes.under(owner.prefix)
  const params: Record<never, s.Schema> = owner.params
  const specOf = (verb: string, summary: string, plural = '') => ({
    id: verb + owner.name + plural,
    summary,
    params,
  })
  const findTarget = (call: ClusterCall & { params: object }) =>
    owner.findTarget(call, call.params as s.InferFields<Params>)

  const fetchConfigs = async (call: ClusterCall, { resource, path, names }: Target) => {
    const [described] = await call.admin.describeConfigs([resource])
    return Object.entries(described?.configs ?? {}).map(([name, entry]) =>
      call.resource(kind, [...path, name], {
        ...names,
        name,
        value: entry.value,
        is_default: entry.source === 'default',
        is_read_only: entry.readOnly,
        is_sensitive: entry.sensitive,
        source: SOURCES[entry.source] ?? 'UNKNOWN',
        synonyms: [],
      }),
    )
  }

  routes.add('GET ', { ...specOf('list', 'List configs', 's'), response: kind.list }, async (call) => {
    const target = await findTarget(call)
    return call.list(kind, target.path, await fetchConfigs(call, target))
  })
  routes.add('GET /:name', { ...specOf('get', 'Get a config'), response: kind.item }, async (call) => {
    const configs = await fetchConfigs(call, await findTarget(call))
    return found(
      configs.find(({ name }) => name === call.params.name),
      `Config ${call.params.name}`,
    )
  })
  routes.add(
    'PUT /:name',
    { ...specOf('set', 'Set a config'), body: s.object({ value: s.scalar }) },
    async (call) => {
      const { resource } = await findTarget(call)
      await call.admin.alterConfigs([{ ...resource, set: { [call.params.name]: call.body.value } }])
    },
  )
  routes.add('DELETE /:name', specOf('reset', 'Reset a config'), async (call) => {
    const { resource } = await findTarget(call)
    await call.admin.alterConfigs([{ ...resource, delete: [call.params.name] }])
  })
  routes.add(
    'POST ::alter',
    { ...specOf('alter', 'Change several configs at once', 's'), body: changes },
    async (call) => {
      const { data, validate_only: validateOnly } = call.body
      const set = data.flatMap(({ name, operation, value }, index) =>
        operation === 'SET' ? [[name, s.scalar.read(value, `data[${index}].value`)]] : [],
      )
      const deleted = data.filter(({ operation }) => operation === 'DELETE').map(({ name }) => name)

      const { resource } = await findTarget(call)
      await call.admin.alterConfigs([{ ...resource, set: Object.fromEntries(set), delete: deleted }], {
        validateOnly,
      })
    },
  )
}

export function addConfigRoutes(routes: ClusterRoutes): void {
  addRoutes(routes, {
    name: 'TopicConfig',
    prefix: '/topics/:topic/configs',
    params: { topic: s.nonEmpty },
    names: { topic_name: s.string },
    findTarget: (_call, { topic: name }) => ({
      resource: { type: 'topic', name },
      path: ['topics', name, 'configs'],
      names: { topic_name: name },
    }),
  })
  addRoutes(routes, {
    name: 'BrokerConfig',
    prefix: '/brokers/:broker/configs',
    params: { broker: s.natural },
    names: { broker_id: s.integer },
    async findTarget(call, { broker }) {
      const { id } = await fetchBroker(call, broker)
      return {
        resource: { type: 'broker', name: String(id) },
        path: ['brokers', id, 'configs'],
        names: { broker_id: id },
      }
    },
  })
  addRoutes(routes, {
    name: 'ClusterConfig',
    prefix: '/broker-configs',
    params: {},
    names: { config_type: s.string },
    findTarget: () => ({
      resource: { type: 'broker', name: '' },
      path: ['broker-configs'],
      names: { config_type: 'BROKER' },
    }),
  })
}
