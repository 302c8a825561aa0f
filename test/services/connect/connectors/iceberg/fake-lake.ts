/** A bucket and a REST catalog in memory, with the one table `db.t`, and what other engines do to it. */
import { randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { zstdDecompressSync } from 'node:zlib'
import { parquetReadObjects } from 'hyparquet'
import {
  decodeContainer,
  encodeContainer,
} from '../../../../../src/services/connect/connectors/iceberg/format/avro.ts'
import { parseExactJson, printExactJson } from '../../../../../src/services/connect/converters/exact-json.ts'
import { Driver, SteppedClock, Topic } from './driver.ts'

export const LOCATION = 's3://lake/db/t'
const S3 = {
  'iceberg.catalog.s3.endpoint': 'http://bucket:80',
  'iceberg.catalog.s3.access-key-id': 'test',
  'iceberg.catalog.s3.secret-access-key': 'hunter2',
}
export const REST = { ...S3, 'iceberg.catalog.uri': 'http://catalog:80' }
export const HADOOP = { ...S3, 'iceberg.catalog.type': 'hadoop', 'iceberg.catalog.warehouse': 's3a://lake/' }

export const json = (status, body) => ({ status, body: printExactJson(body) })
export const refusal = (status, message = 'refused') => json(status, { error: { message } })
export const s3Error = (status, code) => ({ status, body: `<Error><Code>${code}</Code></Error>` })
export const rowsOf = (...ids) => ids.map((id) => ({ id }))
export const upTo = (count) => [...Array(count).keys()]
export const isCommit = ({ body }) => /add-snapshot|"current-snapshot-id"/.test(body)

export const readParquet = (bytes) =>
  parquetReadObjects({
    file: new Uint8Array(bytes).buffer,
    utf8: false,
    compressors: { ZSTD: (page) => new Uint8Array(zstdDecompressSync(page)) },
  })

const REQUIREMENTS = {
  'assert-table-uuid': (table, { uuid }) => table['table-uuid'] === uuid,
  'assert-ref-snapshot-id': (table, one) =>
    (table.refs[one.ref]?.['snapshot-id'] ?? null) === one['snapshot-id'],
  'assert-current-schema-id': (table, one) => table['current-schema-id'] === one['current-schema-id'],
  'assert-last-assigned-field-id': (table, one) => table['last-column-id'] === one['last-assigned-field-id'],
}
const UPDATES = {
  'add-schema': ({ schemas }, one) => ({
    schemas: [...schemas, one.schema],
    'last-column-id': one['last-column-id'],
  }),
  'set-current-schema': ({ schemas }, one) => ({
    'current-schema-id': schemas.at(one['schema-id'])['schema-id'],
  }),
  'add-snapshot': ({ snapshots }, { snapshot }) => ({
    snapshots: [...snapshots, snapshot],
    'last-sequence-number': snapshot['sequence-number'],
    'last-updated-ms': snapshot['timestamp-ms'],
  }),
  'set-snapshot-ref': ({ refs }, { action: _, 'ref-name': name, ...ref }) => ({
    refs: { ...refs, [name]: ref },
  }),
  'remove-snapshots': ({ snapshots }, one) => ({
    snapshots: snapshots.filter((snapshot) => !one['snapshot-ids'].includes(snapshot['snapshot-id'])),
  }),
  'set-properties': ({ properties }, { updates }) => ({ properties: { ...properties, ...updates } }),
}

export class FakeLake {
  topic = new Topic()
  clock = new SteppedClock()
  /** By URL. */
  objects = new Map()
  /** The catalog's entry. */
  table = null
  hasNamespace = false
  location = LOCATION
  requests = []
  /** May return a response in place of the server's. */
  intercept = (_request) => undefined

  http = {
    request: async (request) => {
      this.requests.push(request)
      return { headers: {}, ...((await this.intercept(request)) ?? this.respond(request)) }
    },
    requestBytes: (request) =>
      this.http.request(request).then((response) => ({ ...response, body: Buffer.from(response.body) })),
  }

  driver = (configs = REST, context = {}) =>
    new Driver(configs, { topic: this.topic, clock: this.clock, http: this.http, ...context })
  start = (configs = {}, context = {}, partitions = [0]) =>
    this.driver('iceberg.catalog.type' in configs ? configs : { ...REST, ...configs }, context).start(
      partitions,
    )

  /** For virtual time, which waits for files, but not for the signatures of requests to a bucket. */
  static inDirectory(location) {
    return Object.assign(new FakeLake(), { location, objects: { get: readFileSync } })
  }

  once(matches, handle) {
    this.intercept = (request) => {
      if (!matches(request)) return undefined
      this.intercept = () => undefined
      return handle(request)
    }
  }

  respond(request) {
    const url = new URL(request.url)
    return url.hostname === 'bucket'
      ? this.#serveBucket(url, request)
      : this.#serveCatalog(`${request.method} ${url.pathname}`, parseExactJson(String(request.body ?? null)))
  }

  #serveBucket({ pathname, searchParams }, { method, headers, body }) {
    const url = `s3:/${pathname}`
    const ok = (content = '') => ({ status: 200, headers: { etag: '"1"' }, body: content })
    if (searchParams.has('prefix')) {
      const urls = [...this.objects.keys()].filter((one) => one.startsWith(url + searchParams.get('prefix')))
      return ok(
        `<ListBucketResult>${urls.map((one) => `<Key>${one.slice(url.length)}</Key>`).join('')}</ListBucketResult>`,
      )
    }
    if (method === 'GET') return this.objects.has(url) ? ok(this.objects.get(url)) : s3Error(404, 'NoSuchKey')
    if (headers['if-none-match'] && this.objects.has(url)) return s3Error(412, 'PreconditionFailed')
    if (method === 'PUT') this.objects.set(url, body)
    else this.objects.delete(url)
    return ok()
  }

  #serveCatalog(route, body) {
    if (route === 'GET /v1/config') return json(200, { defaults: {}, overrides: {} })
    if (route === 'POST /v1/namespaces') this.hasNamespace = body.namespace.join() === 'db'
    if (!this.hasNamespace) return refusal(404)
    if (route === 'POST /v1/namespaces/db/tables') return this.table ? refusal(409) : this.create(body)
    if (!route.endsWith(' /v1/namespaces/db/tables/t')) return json(200, {})
    if (this.table === null) return refusal(404)

    if (body?.requirements.some((one) => !REQUIREMENTS[one.type](this.table, one))) return refusal(409)
    this.update(...(body?.updates ?? []))
    return json(200, { metadata: this.table })
  }

  create({ schema, 'partition-spec': spec, properties }) {
    this.table = {
      'format-version': Number(properties['format-version']),
      'table-uuid': randomUUID(),
      location: this.location,
      'last-sequence-number': 0,
      'last-updated-ms': 0,
      'last-column-id': Math.max(...JSON.stringify(schema).match(/(?<=id":)\d+/g)),
      schemas: [schema],
      'current-schema-id': 0,
      'partition-specs': [spec],
      'default-spec-id': 0,
      properties,
      snapshots: [],
      refs: {},
    }
    return json(200, {})
  }

  update(...updates) {
    for (const update of updates)
      this.table = { ...this.table, ...UPDATES[update.action](this.table, update) }
  }

  setRef(name, snapshot, more = {}) {
    this.update({
      action: 'set-snapshot-ref',
      'ref-name': name,
      type: 'branch',
      'snapshot-id': snapshot['snapshot-id'],
      ...more,
    })
  }

  /** Commits as another engine. `change` receives the container of the manifest list. */
  commitAsOther(change = (_list) => {}) {
    const list = this.read(this.head['manifest-list'])
    change(list)
    const sequence = this.table['last-sequence-number'] + 1
    const snapshot = {
      'snapshot-id': 2n ** 62n + BigInt(sequence),
      'parent-snapshot-id': this.head['snapshot-id'],
      'sequence-number': sequence,
      'timestamp-ms': this.clock.nowMs,
      'manifest-list': this.writeAsOther(list),
      summary: { operation: 'append' },
    }
    this.update({ action: 'add-snapshot', snapshot })
    this.setRef('main', snapshot)
    return snapshot
  }

  writeAsOther(container) {
    const url = `${LOCATION}/metadata/${randomUUID()}-m0.avro`
    this.objects.set(url, encodeContainer(container))
    return url
  }

  /** The numbers of the metadata files of a table without a catalog. */
  get versions() {
    return [...this.objects.keys()].flatMap((url) => /v(\d+)\.metadata/.exec(url)?.[1] ?? []).map(Number)
  }

  get metadata() {
    return (
      this.table ??
      JSON.parse(
        this.objects.get(`${LOCATION}/metadata/v${Math.max(...this.versions)}.metadata.json`) ?? '{}',
      )
    )
  }

  get head() {
    const { snapshots, refs } = this.metadata
    return snapshots?.find((one) => one['snapshot-id'] === refs.main['snapshot-id'])
  }

  read = (url) => decodeContainer(this.objects.get(url))
  manifests = (snapshot = this.head) => (snapshot ? this.read(snapshot['manifest-list']).items : [])
  entries = (snapshot?) =>
    this.manifests(snapshot).flatMap((one) => (one.content === 0 ? this.read(one.manifest_path).items : []))
  files = (snapshot?) =>
    this.entries(snapshot).flatMap((entry) => (entry.status === 2 ? [] : entry.data_file))
  rows = async (snapshot?) =>
    (
      await Promise.all(this.files(snapshot).map((file) => readParquet(this.objects.get(file.file_path))))
    ).flat()
  ids = async (snapshot?) => (await this.rows(snapshot)).map(({ id }) => Number(id)).sort((a, b) => a - b)

  /** The objects that no snapshot has. Throws if a snapshot lacks one. */
  orphans() {
    const urls = this.metadata.snapshots.flatMap((one) => [
      one['manifest-list'],
      ...this.manifests(one).map((manifest) => manifest.manifest_path),
      ...this.files(one).map((file) => file.file_path),
    ])
    for (const url of urls) if (!this.objects.has(url)) throw new Error(`${url} is missing`)
    return [...this.objects.keys()].filter((url) => /avro$|parquet$/.test(url) && !urls.includes(url))
  }
}
