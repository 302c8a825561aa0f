/**
 * A table without a server, in the layout of Iceberg's Hadoop catalog. A commit creates `metadata/vN.metadata.json` if it is absent.
 *
 * The current version is the highest in a listing, and never the one in `version-hint.text` or the last of a run, because:
 *
 * 1. A writer loads version 7, and freezes.
 * 2. Others commit up to version 200, and delete the versions below 100.
 * 3. The writer continues, and succeeds in creating version 8.
 *
 * Its next load returns version 200, which lacks its change.
 */
import { bestEffort } from '../../../../../common/errors.ts'
import { randomUuidBytes } from '../../../../../runtime/random.ts'
import { type PluginContext, type Properties, RetriableError } from '../../../api/index.ts'
import { printExactJson } from '../../../converters/exact-json.ts'
import { uuidText } from '../file-names.ts'
import { type Layout, type Metadata, parseJson, readMetadata } from '../format/metadata.ts'
import { FIRST_PARTITION_FIELD_ID } from '../format/partitions.ts'
import type { Catalog, Change, NewSchema, TableVersion } from './catalog.ts'
import { canonicalUrl, type Storage } from './storage.ts'

const PREVIOUS_VERSIONS_DEFAULT = 100

function previousVersionsMax({ properties }: Metadata): number {
  return Math.max(1, Number(properties['write.metadata.previous-versions-max']) || PREVIOUS_VERSIONS_DEFAULT)
}

/** Does what a catalog's server would. */
function applyChange(base: Metadata, baseUrl: string, change: Change, nowMs: number): Metadata {
  const { newSchema, snapshot, expired = [] } = change
  const snapshots = base.snapshots.filter((one) => !expired.includes(one['snapshot-id']))
  // With a gap in the log, a query of a past time would read the wrong snapshot.
  const fullLog = base['snapshot-log'] ?? []
  const log = fullLog.slice(fullLog.findLastIndex((one) => expired.includes(one['snapshot-id'])) + 1)
  const previous = { 'metadata-file': baseUrl, 'timestamp-ms': base['last-updated-ms'] }

  return {
    ...base,
    'last-updated-ms': snapshot?.['timestamp-ms'] ?? Math.max(nowMs, base['last-updated-ms']),
    'metadata-log': [...(base['metadata-log'] ?? []), previous].slice(-previousVersionsMax(base)),
    properties: { ...base.properties, ...change.properties },
    snapshots,
    'snapshot-log': log,
    ...(newSchema && {
      schemas: [...base.schemas, newSchema.schema],
      'current-schema-id': newSchema.schema['schema-id'],
      'last-column-id': newSchema.lastColumnId,
    }),
    ...(snapshot && {
      snapshots: [...snapshots, snapshot],
      'snapshot-log': [
        ...log,
        { 'snapshot-id': snapshot['snapshot-id'], 'timestamp-ms': snapshot['timestamp-ms'] },
      ],
      'current-snapshot-id': snapshot['snapshot-id'],
      'last-sequence-number': snapshot['sequence-number'],
      refs: {
        ...base.refs,
        main: { ...base.refs.main, type: 'branch', 'snapshot-id': snapshot['snapshot-id'] },
      },
    }),
  }
}

export class FileCatalog implements Catalog {
  readonly #location: string
  readonly #storage: Storage
  readonly #context: PluginContext

  constructor(location: string, storage: Storage, context: PluginContext) {
    this.#location = location
    this.#storage = storage
    this.#context = context
  }

  /** Rejects if commits would not be safe. */
  async checkStore(): Promise<void> {
    const url = `${this.#location}/metadata/probe-${this.#context.random.bytes(8).toString('hex')}`
    const create = (): Promise<boolean> =>
      this.#storage.write(url, [Buffer.from('probe')], { ifAbsent: true })
    await create()
    const hasOverwritten = await create()
    await bestEffort(this.#storage.delete(url))
    if (hasOverwritten)
      throw new Error(
        `The store of ${this.#location} ignores If-None-Match, so commits could overwrite each other. Use a REST catalog`,
      )
  }

  async load(): Promise<TableVersion | null> {
    // Read before the listing, the hint can be ahead of it only if a file was lost.
    const hintUrl = `${this.#location}/metadata/version-hint.text`
    const hint = Number(String(await this.#storage.read(hintUrl)))
    const versions = await this.#listVersions()
    const [version = 0, previous = version - 1] = versions
    if (hint > version)
      throw new Error(
        `${this.#urlOf(hint)} is missing. Restore it, or delete ${hintUrl} to continue without it`,
      )
    if (version === 0) return null

    // A listing that runs beside two commits can have such a gap too, so this is retried.
    const url = this.#urlOf(version)
    if (previous !== version - 1)
      throw new RetriableError(
        `${url} does not follow version ${previous}. Delete it if it belongs to a table that was dropped`,
      )
    const bytes = await this.#storage.read(url)
    if (bytes === null) throw new RetriableError(`${url} was deleted while the table was loaded`)
    const metadata = readMetadata(parseJson(String(bytes)), url)
    if (canonicalUrl(metadata.location) !== canonicalUrl(this.#location))
      throw new Error(
        `${this.#location} is a copy of the table in ${metadata.location}, and still refers to its files`,
      )

    // DuckDB trusts the hint. A load follows each commit, and also repairs what a crashed or slow writer has left.
    if (hint !== version) await this.#storage.write(hintUrl, [Buffer.from(String(version))])
    const commit = async (change: Change): Promise<boolean> => {
      const isCreated = await this.#createVersion(
        version + 1,
        applyChange(metadata, url, change, this.#context.clock.wallMs()),
      )
      // The next commit repeats a deletion that fails.
      if (isCreated && metadata.properties['write.metadata.delete-after-commit.enabled'] === 'true')
        for (const old of versions.slice(previousVersionsMax(metadata)))
          await bestEffort(this.#storage.delete(this.#urlOf(old)))
      return isCreated
    }
    return { metadata, storage: this.#storage, commit }
  }

  async create({ schema, lastColumnId, spec }: Layout & NewSchema, properties: Properties): Promise<void> {
    await this.#createVersion(1, {
      'format-version': 2,
      'table-uuid': uuidText(randomUuidBytes(this.#context.random)),
      location: this.#location,
      'last-sequence-number': 0,
      'last-updated-ms': this.#context.clock.wallMs(),
      'last-column-id': lastColumnId,
      schemas: [schema],
      'current-schema-id': schema['schema-id'],
      'partition-specs': [spec],
      'default-spec-id': spec['spec-id'],
      'last-partition-id': FIRST_PARTITION_FIELD_ID + spec.fields.length - 1,
      'sort-orders': [{ 'order-id': 0, fields: [] }],
      'default-sort-order-id': 0,
      properties,
    })
  }

  /** The highest first. */
  async #listVersions(): Promise<number[]> {
    const names = await this.#storage.list(`${this.#location}/metadata`, 'v')
    if (names.some((name) => name.includes('.gz')))
      throw new Error(`${this.#location} has compressed metadata, which needs a REST catalog`)
    return names
      .flatMap((name) => /^v(\d+)\.metadata\.json$/.exec(name)?.[1] ?? [])
      .map(Number)
      .sort((a, b) => b - a)
  }

  #createVersion(version: number, metadata: object): Promise<boolean> {
    return this.#storage.write(this.#urlOf(version), [Buffer.from(printExactJson(metadata))], {
      ifAbsent: true,
    })
  }

  #urlOf(version: number): string {
    return `${this.#location}/metadata/v${version}.metadata.json`
  }
}
