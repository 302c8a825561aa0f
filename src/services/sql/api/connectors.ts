/** The statements on connectors, which go to Connect's REST API at `ksql.connect.url`. */

import {
  ConnectClient,
  type ConnectError,
  connectorPath,
  parseServerUrl,
} from '../../../admin-tools/connect-client.ts'
import type { HttpRequest } from '../../../runtime/http-client.ts'
import { basicAuthorizationOf } from '../../common/http/authentication.ts'
import { HttpError } from '../../common/http/errors.ts'
import type { ServiceContext } from '../../common/service.ts'
import { SqlError } from '../errors.ts'
import type { StatementOf } from '../syntax/ast.ts'
import type { Entity } from './entities.ts'

interface Status {
  readonly type: string
  readonly connector: { readonly state: string }
  readonly tasks: readonly { readonly state: string }[]
}

interface Info {
  readonly config: Readonly<Record<string, string>>
}

const TIMEOUT_MS = 30_000

function pathOf(name: string): string {
  if (/^\.{1,2}$/.test(name)) throw new SqlError(`${name} is not the name of a connector`)
  return connectorPath(name)
}

export class ConnectorStatements {
  readonly #client: ConnectClient

  private constructor(client: ConnectClient) {
    this.#client = client
  }

  /** `url` may have a user and a password. */
  static async open(url: string, { config, world }: ServiceContext): Promise<ConnectorStatements> {
    const address = parseServerUrl(url)
    if (address === null) throw new Error('ksql.connect.url: expected an http or https URL')

    // With an http URL they stay unread, which refuses the start.
    const settings = address.url.startsWith('https:') ? config.section('ksql.connect.', /^ssl\./) : new Map()
    const tls = settings.size > 0 ? await config.loadTls(settings) : undefined
    const authorization =
      basicAuthorizationOf(config, 'ksql.connect.basic.auth.user.info') ?? address.authorization
    return new ConnectorStatements(new ConnectClient(world.http, { ...address, authorization, tls }))
  }

  async create({ name, type, ifNotExists, properties }: StatementOf<'create-connector'>): Promise<Entity> {
    const config = Object.fromEntries([...properties].map(([key, { text }]) => [key, text]))
    if (ifNotExists && (await this.#request('GET', pathOf(name), undefined, true)) !== null)
      return { '@type': 'warning_entity', message: `Connector ${name} already exists` }
    const plugin = (
      await this.#request<{ class: string; type: string }[]>('GET', '/connector-plugins')
    )?.find((each) => each.class.endsWith(config['connector.class'] ?? '?'))
    if (plugin !== undefined && plugin.type.toUpperCase() !== type)
      throw new SqlError(`${plugin.class} is a ${plugin.type} connector`)
    return { '@type': 'connector_info', info: await this.#request('POST', '/connectors', { name, config }) }
  }

  async drop({ name, ifExists }: StatementOf<'drop-connector'>): Promise<Entity> {
    const result = await this.#request('DELETE', pathOf(name), undefined, ifExists)
    return result === null
      ? { '@type': 'warning_entity', message: `Connector ${name} does not exist` }
      : { '@type': 'drop_connector', connectorName: name }
  }

  async describe(name: string): Promise<Entity> {
    const path = pathOf(name)
    const [info, status, topics] = await Promise.all([
      this.#request<Info>('GET', path),
      this.#request('GET', `${path}/status`),
      this.#request<Record<string, { topics: string[] }>>('GET', `${path}/topics`),
    ])
    return {
      '@type': 'connector_description',
      connectorClass: info?.config['connector.class'],
      status,
      sources: [],
      topics: topics?.[name]?.topics ?? [],
    }
  }

  async list(listing: string): Promise<Entity> {
    if (listing === 'CONNECTOR PLUGINS') {
      const plugins = await this.#request<{ class: string; type: string; version: string }[]>(
        'GET',
        '/connector-plugins',
      )
      return {
        '@type': 'connector_plugins_list',
        connectorsPlugins: plugins?.map(({ class: className, type, version }) => ({
          className,
          type,
          version,
        })),
      }
    }
    const all = await this.#request<Record<string, { info: Info; status?: Status }>>(
      'GET',
      '/connectors?expand=info&expand=status',
    )
    const connectors = Object.entries(all ?? {}).map(([name, { info, status }]) => {
      const running = status?.tasks.filter(({ state }) => state === 'RUNNING').length
      return {
        name,
        type: status?.type ?? 'unknown',
        className: info.config['connector.class'],
        state: status && `${status.connector.state} (${running}/${status.tasks.length} tasks RUNNING)`,
      }
    })
    return {
      '@type': 'connector_list',
      connectors: connectors.filter(
        ({ type }) => listing === 'CONNECTORS' || listing.startsWith(type.toUpperCase()),
      ),
    }
  }

  async #request<Result>(
    method: HttpRequest['method'],
    path: string,
    json?: unknown,
    mayBeMissing = false,
  ): Promise<Result | null> {
    const body = json === undefined ? undefined : JSON.stringify(json)
    const text = await this.#client
      .call(method, path, body, TIMEOUT_MS)
      .catch(({ status, message }: ConnectError) => {
        if (status === 404 && mayBeMissing) return null
        if (status === null)
          throw new HttpError(
            50_300,
            `Connect does not respond at ${this.#client.origin}, which is ksql.connect.url: ${message}`,
          )
        throw new HttpError(
          status < 500 ? 40_001 : 50_300,
          `Connect responded with status ${status}: ${message}`,
        )
      })

    if (text === null) return null
    return (/^[{[]/.test(text) ? JSON.parse(text) : {}) as Result
  }
}
