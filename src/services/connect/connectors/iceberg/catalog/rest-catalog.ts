/** A table in a catalog that has Iceberg's REST API. */
import type { PluginContext, Properties } from '../../../api/index.ts'
import type { IcebergConfig } from '../config.ts'
import { type Layout, type Metadata, readMetadata } from '../format/metadata.ts'
import type { Catalog, Change, TableVersion } from './catalog.ts'
import { RestClient } from './rest-client.ts'
import { Storage } from './storage.ts'

const NOT_FOUND = 404
const CONFLICT = 409
const LAST_ADDED_SCHEMA = -1

function commitRequest(base: Metadata, { newSchema, snapshot, expired, properties }: Change): object {
  const requirements: object[] = [{ type: 'assert-table-uuid', uuid: base['table-uuid'] }]
  const updates: object[] = []
  const unmoved = (ref: string): object => ({
    type: 'assert-ref-snapshot-id',
    ref,
    'snapshot-id': base.refs[ref]?.['snapshot-id'] ?? null,
  })

  if (newSchema) {
    requirements.push(
      { type: 'assert-current-schema-id', 'current-schema-id': base['current-schema-id'] },
      { type: 'assert-last-assigned-field-id', 'last-assigned-field-id': base['last-column-id'] },
    )
    updates.push(
      { action: 'add-schema', schema: newSchema.schema, 'last-column-id': newSchema.lastColumnId },
      { action: 'set-current-schema', 'schema-id': LAST_ADDED_SCHEMA },
    )
  }
  if (snapshot) {
    requirements.push(unmoved('main'))
    updates.push(
      { action: 'add-snapshot', snapshot },
      {
        ...base.refs.main,
        action: 'set-snapshot-ref',
        'ref-name': 'main',
        type: 'branch',
        'snapshot-id': snapshot['snapshot-id'],
      },
    )
  }
  if (expired) {
    requirements.push(...Object.keys(base.refs).map(unmoved))
    // Older catalogs take only one id in an update.
    updates.push(...expired.map((id) => ({ action: 'remove-snapshots', 'snapshot-ids': [id] })))
  }
  if (properties) updates.push({ action: 'set-properties', updates: properties })
  return { requirements, updates }
}

export class RestCatalog implements Catalog {
  readonly #config: IcebergConfig
  readonly #client: RestClient
  readonly #storage: Storage
  readonly #namespace: readonly string[]
  readonly #name: string
  #prefix: string | undefined

  constructor(config: IcebergConfig, context: PluginContext) {
    const parts = config['iceberg.tables'].split('.')
    this.#config = config
    this.#client = new RestClient(config, context)
    this.#storage = new Storage(config, context)
    this.#namespace = parts.slice(0, -1)
    this.#name = parts.at(-1) as string
  }

  async load(): Promise<TableVersion | null> {
    const path = `${(await this.#fetchPaths()).namespace}/tables/${encodeURIComponent(this.#name)}`
    const response = await this.#client.get<{ metadata?: unknown }>(path)
    if (response === null) return null

    const metadata = readMetadata(
      response.metadata,
      `The catalog's entry for ${this.#config['iceberg.tables']}`,
    )
    const commit = (change: Change): Promise<boolean> =>
      this.#client.post(path, commitRequest(metadata, change), [CONFLICT, NOT_FOUND])
    return { metadata, storage: this.#storage, commit }
  }

  async create({ schema, spec }: Layout, properties: Properties): Promise<void> {
    const { namespaces, namespace } = await this.#fetchPaths()
    // A user who may create tables often may not create namespaces.
    if ((await this.#client.get(namespace)) === null)
      await this.#client.post(namespaces, { namespace: this.#namespace }, [CONFLICT])
    const table = {
      name: this.#name,
      schema,
      'partition-spec': spec,
      properties: { ...properties, 'format-version': '2' },
    }
    await this.#client.post(`${namespace}/tables`, table, [CONFLICT])
  }

  async #fetchPaths(): Promise<{ namespaces: string; namespace: string }> {
    if (this.#prefix === undefined) {
      const { 'iceberg.catalog.warehouse': warehouse, 'iceberg.catalog.prefix': own } = this.#config
      const path = warehouse ? `config?warehouse=${encodeURIComponent(warehouse)}` : 'config'
      const server = await this.#client.get<{ defaults?: Properties; overrides?: Properties }>(path)
      if (server === null) throw new Error(`The catalog has no warehouse ${JSON.stringify(warehouse)}`)
      this.#prefix = server.overrides?.prefix ?? own ?? server.defaults?.prefix ?? ''
    }
    const namespaces = this.#prefix ? `${this.#prefix}/namespaces` : 'namespaces'
    return { namespaces, namespace: `${namespaces}/${encodeURIComponent(this.#namespace.join('\x1f'))}` }
  }
}
