/**
 * OpenSearch and S3 behind a plugin's HTTP client. They pass the cases that `test/integration/connectors` runs against the real
 * servers. `intercept` may return a response in place of the server's, or throw.
 */
import { createHash } from 'node:crypto'
import { AwsV4Signer } from 'aws4fetch'

/** An HTTP client around a function that responds with text. */
export const withBytes = (request) => ({
  request,
  async requestBytes(message) {
    const response = await request(message)
    return { ...response, body: Buffer.from(response.body) }
  },
})

class FakeServer {
  requests = []
  emptyBody = ''
  intercept = (_request) => undefined

  http = withBytes(async (request) => {
    this.requests.push(request)
    if (!request.url.startsWith(`${this.url}/`)) throw new Error('connect ECONNREFUSED')
    const {
      status = 200,
      body = this.emptyBody,
      headers = {},
    } = await (this.intercept(request) ?? this.respond(request))
    return { status, headers, body: typeof body === 'string' ? body : JSON.stringify(body) }
  })
}

const refusal = (status, type, reason = '') => ({ status, error: { type, reason } })

export class FakeSearch extends FakeServer {
  url = 'http://search:9200'
  emptyBody = '{}'
  indices = new Map()
  /** May return the result of a bulk action in place of executing it. */
  interceptAction = (_id, _source) => undefined

  /** Like the real server's, for the test itself. */
  async call(request, body) {
    const [method, path] = request.split(' ')
    const { body: result } = this.respond({ method, url: this.url + path, body: JSON.stringify(body) })
    return typeof result === 'string' ? result : JSON.stringify(result)
  }

  respond({ method, url, body }) {
    const [, name, action, id] = new URL(url).pathname.split('/').map(decodeURIComponent)
    if (name === '_cluster') return { body: { cluster_name: 'fake' } }
    if (name === '_bulk') return { body: { items: this.#bulk(body.trimEnd().split('\n')) } }
    if (action === undefined) {
      if (this.indices.has(name))
        return { status: 400, body: refusal(400, 'resource_already_exists_exception') }
      Object.assign(this.#indexOf(name), JSON.parse(body))
      return {}
    }

    const index = this.indices.get(name)
    if (index === undefined) return { status: 404, body: refusal(404, 'index_not_found_exception') }
    if (method === 'PUT')
      Object.assign(index[action === '_mapping' ? 'mappings' : 'settings'], JSON.parse(body))
    if (action === '_source') return { body: index.documents.get(id).source }
    if (action !== '_search') return { body: { [name]: { mappings: index.mappings } } }
    const live = [...index.documents].filter(([, { source }]) => source !== null)
    return {
      body: { hits: { hits: live.map(([_id, { source }]) => ({ _id, _source: JSON.parse(source) })) } },
    }
  }

  #indexOf(name) {
    if (!this.indices.has(name)) this.indices.set(name, { settings: {}, mappings: {}, documents: new Map() })
    return this.indices.get(name)
  }

  #bulk(lines) {
    const items = []
    while (lines.length > 0) {
      const [[verb, target]] = Object.entries(JSON.parse(lines.shift()))
      const source = verb === 'delete' ? null : lines.shift()
      items.push({ [verb]: this.interceptAction(target._id, source) ?? this.#write(verb, target, source) })
    }
    return items
  }

  #write(verb, { _index, _id, version, version_type: versionType }, source) {
    if (verb === 'delete' && version === undefined && !this.indices.has(_index))
      return refusal(404, 'index_not_found_exception')
    if (_index.includes(' ')) return refusal(400, 'invalid_index_name_exception')
    const { settings, mappings, documents } = this.#indexOf(_index)
    if (settings['index.blocks.write']) return refusal(403, 'cluster_block_exception')
    if (settings['index.default_pipeline'])
      return refusal(400, 'illegal_argument_exception', 'pipeline with id [none] does not exist')
    const stored = documents.get(_id)
    if (versionType === 'external' ? version <= stored?.version : version < stored?.version)
      return refusal(
        409,
        'version_conflict_engine_exception',
        `[${_id}]: version conflict, current version [${stored.version}] is higher or equal to the one provided [${version}]`,
      )

    for (const [name, value] of Object.entries(JSON.parse(source) ?? {})) {
      if (typeof value === 'number')
        mappings.properties = { [name]: { type: 'long' }, ...mappings.properties }
      else if (mappings.properties?.[name]?.type === 'long' && typeof value === 'string')
        return refusal(
          400,
          'mapper_parsing_exception',
          `failed to parse field [${name}] of type [long] in document with id '${_id}'. Preview of field's value: '${value}'`,
        )
    }
    const merged =
      verb === 'update'
        ? JSON.stringify({ ...JSON.parse(stored?.source ?? '{}'), ...JSON.parse(source).doc })
        : source
    documents.set(_id, { version, source: merged })
    return { status: verb === 'delete' && stored === undefined ? 404 : 200 }
  }
}

export const s3Error = (status, code) => ({
  status,
  headers: {},
  body: `<Error><Code>${code}</Code><Message>No.</Message></Error>`,
})

export class FakeS3 extends FakeServer {
  url = 'http://store:8333'
  config = {
    'store.url': this.url,
    's3.bucket.name': 'lake',
    's3.region': 'us-east-1',
    'aws.access.key.id': 'test',
    'aws.secret.access.key': 'secret',
  }
  objects = new Map()
  /** The parts of the uploads that are neither complete nor aborted. */
  uploads = new Map()
  /** Some stores ignore If-None-Match. */
  honorsConditions = true

  list = async (prefix) => [...this.objects.keys()].filter((key) => key.startsWith(prefix)).sort()
  read = async (key) => this.objects.get(key)

  async respond({ method, url, headers: { authorization, ...headers }, body = Buffer.alloc(0) }) {
    if (!authorization.includes('Credential=test/')) return s3Error(403, 'InvalidAccessKeyId')
    const keys = { accessKeyId: 'test', secretAccessKey: 'secret', service: 's3', region: 'us-east-1' }
    const signer = new AwsV4Signer({ ...keys, method, url, headers, datetime: headers['x-amz-date'] })
    if ((await signer.authHeader()) !== authorization) return s3Error(403, 'SignatureDoesNotMatch')
    const hash = createHash('sha256').update(body).digest('hex')
    if (hash !== headers['x-amz-content-sha256']) return s3Error(400, 'XAmzContentSHA256Mismatch')

    const md5 = createHash('md5').update(body).digest('base64')
    if (method === 'PUT' && md5 !== headers['content-md5']) return s3Error(400, 'InvalidDigest')

    const { pathname, searchParams } = new URL(url)
    const key = decodeURIComponent(pathname.replace('/lake/', ''))
    const id = searchParams.get('uploadId')
    if (method === 'GET') return { body: '<ListBucketResult xmlns="s3"><Name>lake</Name></ListBucketResult>' }
    if (method === 'HEAD') return this.objects.has(key) ? { headers: { etag: '"1"' } } : { status: 404 }
    if (headers['if-none-match'] === '*' && this.honorsConditions && this.objects.has(key))
      return s3Error(412, 'PreconditionFailed')
    if (searchParams.has('uploads')) {
      this.uploads.set(`${key}+id`, new Map())
      return { body: `<UploadId>${key}+id</UploadId>` }
    }
    if (method === 'PUT' && id === null) this.objects.set(key, body)
    else if (method === 'PUT') this.uploads.get(id).set(`${searchParams.get('partNumber')} "${hash}"`, body)
    else if (method === 'POST') {
      const listed = [...String(body).matchAll(/<PartNumber>([1-9]\d*)<\/PartNumber><ETag>(.*?)<\/ETag>/g)]
      const parts = listed.map(([, number, etag]) => this.uploads.get(id).get(`${number} ${etag}`))
      if (parts.length === 0 || parts.includes(undefined)) return s3Error(400, 'InvalidPart')
      if (parts.slice(0, -1).some(({ length }) => length < 5 * 2 ** 20)) return s3Error(400, 'EntityTooSmall')
      this.objects.set(key, Buffer.concat(parts))
    }
    if (method === 'PUT') return { headers: { etag: `"${hash}"` } }
    this.uploads.delete(id)
    return { body: '<CompleteMultipartUploadResult><ETag>1</ETag></CompleteMultipartUploadResult>' }
  }
}
