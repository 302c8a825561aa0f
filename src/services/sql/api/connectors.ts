/** The statements on connectors, which go to Connect's REST API at `ksql.connect.url`. */
import type { HttpRequest } from '../../../runtime/http-client.ts'
import { nodeHttpClient } from '../../../runtime/node/http/client.ts'
import { HttpError } from '../../common/http/errors.ts'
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
const RESPONSE_BYTES_MAX = 16 * 1024 * 1024

function pathOf(name: string): string {
  if (/^\.{1,2}$/.test(name)) throw new SqlError(`${name} is not the name of a connector`)
  return `/connectors/${encodeURIComponent(name)}`
}

export class ConnectClient {
  readonly #base: string
  readonly #headers: Readonly<Record<string, string>>

  /** `url` may have a user and a password. */
  constructor(url: string) {
    if (!URL.canParse(url) || !/^https?:/.test(url))
      throw new Error('ksql.connect.url: expected an http or https URL')
    const { origin, pathname, username, password } = new URL(url)
    const credentials = Buffer.from(
      `${decodeURIComponent(username)}:${decodeURIComponent(password)}`,
    ).toString('base64')
    this.#base = origin + pathname.replace(/\/$/, '')
    this.#headers = username === '' ? {} : { authorization: `Basic ${credentials}` }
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
    const content =
      json === undefined
        ? { headers: this.#headers }
        : { headers: { ...this.#headers, 'content-type': 'application/json' }, body: JSON.stringify(json) }
    const { status, body } = await nodeHttpClient
      .request({
        url: this.#base + path,
        method,
        ...content,
        timeoutMs: TIMEOUT_MS,
        responseBytesMax: RESPONSE_BYTES_MAX,
      })
      .catch((error: Error) => {
        throw new HttpError(
          50_300,
          `Connect does not respond at ${this.#base}, which is ksql.connect.url: ${error.message}`,
        )
      })
    if (status === 404 && mayBeMissing) return null
    const parsed = body.startsWith('{') || body.startsWith('[') ? JSON.parse(body) : {}
    if (status < 300) return parsed as Result
    throw new HttpError(
      status < 500 ? 40_001 : 50_300,
      `Connect responded with status ${status}: ${parsed.message ?? 'no reason given'}`,
    )
  }
}
