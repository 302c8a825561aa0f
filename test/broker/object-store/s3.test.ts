/** The S3 client against the differences between servers, and the sources of its keys. */
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { inspect } from 'node:util'
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { loadConfig } from '../../../src/broker/config/load-config.ts'
import { bucketOf } from '../../../src/cli/backup/bucket.ts'
import { nodeHttpClient } from '../../../src/runtime/node/http/client.ts'
import { freePort } from '../../cluster/support/free-port.ts'
import { KEYS, refusal, startMockS3 } from './support/mock-s3.ts'
import { scratchDirectory } from './support/scratch.ts'

const BODY = Buffer.from('0123456789')
const SHA256 = createHash('sha256').update(BODY).digest('base64')
const MD5 = createHash('md5').update(BODY).digest('base64')

// No test may find the keys or the role of the machine that runs it.
beforeEach(() => {
  for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) vi.stubEnv(name, undefined)
  const directory = scratchDirectory()
  vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true')
  vi.stubEnv('AWS_CONFIG_FILE', `${directory}/config`)
  vi.stubEnv('AWS_SHARED_CREDENTIALS_FILE', `${directory}/credentials`)
})
afterEach(() => vi.unstubAllEnvs())

describe('a range', () => {
  const read = (s3) => s3.open().get('k', { position: 2, sizeBytes: 3 }, Buffer.alloc(3))
  const from = (position: number) => ({ 'content-range': `bytes ${position}-4/10` })

  it.each([
    ['the range', { status: 206, body: '234' }, '234'],
    ['the whole object', { body: BODY }, '234'],
    ['a large whole object', { body: Buffer.alloc(5_000_000, BODY) }, '234'],
    ['the range with status 200', { headers: from(2), body: '234' }, '234'],
    ['a larger range', { status: 206, headers: from(1), body: '1234' }, '234'],
    ['a short object', { body: '012' }, '2'],
    ['status 416', refusal(416, 'InvalidRange'), ''],
  ])('is read from a response with %s', async (_, response, expected) => {
    using s3 = await startMockS3(() => response)
    expect(String(await read(s3))).toBe(expected)
    expect(s3.requests).toMatchObject([{ url: '/lake/p/k', headers: { range: 'bytes=2-4' } }])
  })

  it.each([{ status: 206, headers: from(3), body: '34' }, { status: 204 }])(
    'is not read from %j',
    async (response) => {
      using s3 = await startMockS3(() => response)
      await expect(read(s3)).rejects.toThrow('not from S3')
    },
  )
})

describe('an upload', () => {
  const checksumsOf = ({ requests }) =>
    requests.map(({ headers }) => headers['x-amz-checksum-sha256'] ?? headers['content-md5'])

  it.each([
    [undefined, SHA256],
    ['sha256', SHA256],
    ['md5', MD5],
    ['none', undefined],
  ])('has the checksum %s', async (checksum, expected) => {
    using s3 = await startMockS3()
    await s3.open({ checksum }).put('k', BODY)
    expect(checksumsOf(s3)).toEqual([expected])
  })

  it.each([
    [400, 'InvalidArgument'],
    [501, 'NotImplemented'],
  ])('changes to MD5 after %i %s, unless SHA-256 is configured', async (status, code) => {
    using s3 = await startMockS3(({ headers }) => headers['x-amz-checksum-sha256'] && refusal(status, code))
    const store = s3.open()
    await store.put('a', BODY)
    await store.put('b', BODY)
    expect(checksumsOf(s3)).toEqual([SHA256, MD5, MD5])
    await expect(s3.open({ checksum: 'sha256' }).put('c', BODY)).rejects.toThrow(code)
  })

  it.each([
    [400, 'InvalidRequest', 'setup', [SHA256, MD5]],
    [403, 'AccessDenied', 'setup', [SHA256]],
    ...[
      [400, 'BadDigest'],
      [408, 'Late'],
      [429, 'Busy'],
      [500, 'Broken'],
    ].map((error) => [...error, 'transient', Array(5).fill(SHA256)]),
  ])('keeps its checksum after %i %s', async (status, code, blame, attempts) => {
    using s3 = await startMockS3(({ url }) => (url.endsWith('/a') ? refusal(status, code) : undefined))
    const store = s3.open()
    await expect(store.put('a', BODY)).rejects.toMatchObject({ status, code, blame })
    await store.put('b', BODY)
    expect(checksumsOf(s3)).toEqual([...attempts, SHA256])
  })

  it.each([
    ['AES256', undefined],
    ['aws:kms', 'alias/a'],
  ])('requests the encryption %s, which a read must not', async (encryption, kmsKeyId) => {
    using s3 = await startMockS3()
    const store = s3.open({ encryption, kmsKeyId })
    await store.put('k', BODY)
    await store.get('k')
    const name = 'x-amz-server-side-encryption'
    expect(s3.requests.map(({ headers }) => [headers[name], headers[`${name}-aws-kms-key-id`]])).toEqual([
      [encryption, kmsKeyId],
      [undefined, undefined],
    ])
    expect(s3.requests[0].headers.authorization).toContain(name)
  })

  it('stops sending its buffer after an early response', async () => {
    const port = await freePort()
    const server = createServer().listen(port, '127.0.0.1')
    onTestFinished(() => void server.close())
    const body = Buffer.alloc(64_000_000)
    const response = nodeHttpClient.request({
      url: `http://127.0.0.1:${port}`,
      method: 'PUT',
      headers: {},
      body,
      timeoutMs: 30_000,
      responseBytesMax: 0,
    })
    const [socket] = await once(server, 'connection')
    socket.write('HTTP/1.1 503 Busy\r\ncontent-length: 0\r\n\r\n')

    expect((await response).status).toBe(503)
    await once(socket.resume(), 'close')
    expect(socket.bytesRead).toBeLessThan(body.length)
  })
})

it('lists all pages, and deletes what is missing', async () => {
  const page = (rest: string) => ({ body: `<ListBucketResult>${rest}</ListBucketResult>` })
  using s3 = await startMockS3(({ method, url }) => {
    if (method === 'DELETE')
      return url.endsWith('/gone') ? refusal(404, 'NoSuchKey') : refusal(403, 'AccessDenied')
    if (url.endsWith('token=t')) return page('<Key>p/d/b&amp;&#99;&#x9;&#x1F600;&#128512;&#x110000;</Key>')
    return page(
      '<Key>p/d/a</Key><IsTruncated>true</IsTruncated><NextContinuationToken>t</NextContinuationToken>',
    )
  })
  expect(await s3.open().list('d/')).toEqual(['d/a', 'd/b&c\t\u{1F600}\u{1F600}&#x110000;'])
  await s3.open().delete('gone')
  await expect(s3.open().delete('locked')).rejects.toThrow('AccessDenied')
})

it.each([
  refusal(301, 'PermanentRedirect', '', { 'x-amz-bucket-region': 'eu-west-1' }),
  refusal(400, 'AuthorizationHeaderMalformed', '<Region>eu-west-1</Region>'),
])("names the bucket's region after status $status", async (response) => {
  using s3 = await startMockS3(() => response)
  await expect(s3.open().get('k')).rejects.toThrow(
    'in the region eu-west-1, and the configured region is us-east-1',
  )
})

it.each([
  ['2001', '<ServerTime>2001-06-01T00:00:00Z</ServerTime>', {}],
  ['2101', '', { date: 'Wed, 01 Jun 2101 00:00:00 GMT' }],
])('signs with the time of a store in the year %s', async (year, element, date) => {
  using s3 = await startMockS3(({ headers }) =>
    headers['x-amz-date'].startsWith(year) ? undefined : refusal(403, 'RequestTimeTooSkewed', element, date),
  )
  const store = s3.open()
  await store.put('k', BODY)
  expect(await store.get('k')).toEqual(BODY)
  expect(s3.requests).toHaveLength(3)
})

describe('keys', () => {
  const profile = (id: string) => `[default]\naws_access_key_id = ${id}\naws_secret_access_key = hunter2\n`
  const loginOf = ({ requests }) => [requests.at(-1).keyId, requests.at(-1).headers['x-amz-security-token']]

  it.each(['hunter3/+', 'hunter3\nx'])('and the token %j appear in no error', async (sessionToken) => {
    using s3 = await startMockS3(() =>
      refusal(400, 'InvalidToken', '<Message>hunter2 hunter3/+ hunter3%2F%2B</Message>'),
    )
    const error = await s3
      .open({ keys: { ...KEYS, sessionToken } })
      .get('k')
      .catch((error) => error)
    expect(error.blame).toBe('setup')
    expect(inspect(error)).not.toContain('hunter')
  })

  it('come from the config, then from a mounted Secret, and then from the environment', async () => {
    using s3 = await startMockS3()
    const credentialsPath = scratchDirectory()
    for (const name of ['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY', 'AWS_SESSION_TOKEN']) {
      writeFileSync(`${credentialsPath}/${name}`, 'file\n')
      vi.stubEnv(name, 'variable')
    }
    await s3.open({ keys: { ...KEYS, sessionToken: 'token' }, credentialsPath }).get('k')
    expect(loginOf(s3)).toEqual(['first', 'token'])
    await s3.open({ keys: undefined, credentialsPath }).get('k')
    expect(loginOf(s3)).toEqual(['file', 'file'])
    await s3.open({ keys: undefined }).get('k')
    expect(loginOf(s3)).toEqual(['variable', 'variable'])
  })

  it('follow their file, and outlast its replacement', async () => {
    using s3 = await startMockS3()
    const path = `${scratchDirectory()}/keys`
    const store = s3.open({ keys: undefined, credentialsPath: path })
    await expect(store.get('k')).rejects.toThrow(`Cannot read the credentials in ${path}`)
    writeFileSync(path, profile('a') + profile('b'))
    await expect(store.get('k')).rejects.toThrow('more than one profile')

    for (const text of [
      profile('a'),
      'AWS_ACCESS_KEY_ID=half',
      null,
      '\uFEFFexport AWS_ACCESS_KEY_ID="b" # rotated\r\nAWS_SECRET_ACCESS_KEY=c',
    ]) {
      if (text === null) rmSync(path)
      else writeFileSync(path, text)
      await store.get('k')
    }
    expect(s3.requests.map(({ keyId }) => keyId)).toEqual(['a', 'a', 'a', 'b'])
  })

  it('of a profile are read again when the store refuses them', async () => {
    let valid = ''
    using s3 = await startMockS3(({ keyId }) =>
      keyId === valid ? undefined : refusal(403, 'InvalidAccessKeyId'),
    )
    const store = s3.open({ keys: undefined })
    for (valid of ['a', 'b']) {
      writeFileSync(process.env.AWS_SHARED_CREDENTIALS_FILE, profile(valid))
      await store.get('k')
    }
    valid = 'c'
    await expect(store.get('k')).rejects.toThrow('InvalidAccessKeyId')
    expect(s3.requests.map(({ keyId }) => keyId)).toEqual(['a', 'a', 'b', 'b'])
  })

  it.each(['container', 'service account'])('come from the role of a %s', async (kind) => {
    const role = {
      AccessKeyId: 'role',
      SecretAccessKey: 's',
      Token: 't',
      SessionToken: 't',
      Expiration: '2101-01-01T00:00:00Z',
    }
    const fields = Object.entries(role).map(([name, value]) => `<${name}>${value}</${name}>`)
    const action = 'AssumeRoleWithWebIdentity'
    const xml = `<${action}Response><${action}Result><Credentials>${fields.join('')}</Credentials></${action}Result></${action}Response>`
    using issuer = await startMockS3(() => ({ body: kind === 'container' ? JSON.stringify(role) : xml }))
    using s3 = await startMockS3()
    vi.stubEnv('AWS_ENDPOINT_URL_STS', issuer.options.endpoint)
    if (kind === 'container') vi.stubEnv('AWS_CONTAINER_CREDENTIALS_FULL_URI', issuer.options.endpoint)
    else {
      vi.stubEnv('AWS_ROLE_ARN', 'arn:aws:iam::123456789012:role/sluice')
      vi.stubEnv('AWS_WEB_IDENTITY_TOKEN_FILE', `${scratchDirectory()}/token`)
      writeFileSync(process.env.AWS_WEB_IDENTITY_TOKEN_FILE, 'jwt')
    }

    const store = s3.open({ keys: undefined })
    await store.put('k', BODY)
    await store.get('k')
    expect([loginOf(s3), issuer.requests.length]).toEqual([['role', 't'], 1])
  })
})

describe('a broker and the CLI', () => {
  const environmentOf = (variables: object) =>
    Object.fromEntries(
      Object.entries({ URL: 's3://lake', ...variables }).map(([name, value]) => [
        `SLUICE_OBJECT_STORE_${name}`,
        value,
      ]),
    )
  const ofBroker = (variables: object) =>
    loadConfig({ files: [], environment: environmentOf(variables), overrides: [], readFile: () => null })
  const ofCli = async (variables: object) =>
    bucketOf(
      { terminal: { environment: environmentOf(variables) } },
      async (options) => options,
      's3://lake',
      {},
    )

  it('take the same options', async () => {
    const variables = {
      ACCESS_KEY_ID: 'first',
      SECRET_ACCESS_KEY: 'hunter2',
      SESSION_TOKEN: 't',
      CREDENTIALS_PATH: '/keys',
      CHECKSUM: 'MD5',
      SSE: 'aws:kms',
      SSE_KMS_KEY_ID: 'alias/a',
      PATH_STYLE_ACCESS: 'TRUE',
      REGION: 'auto',
    }
    const expected = {
      url: 's3://lake',
      keys: { ...KEYS, sessionToken: 't' },
      credentialsPath: '/keys',
      checksum: 'md5',
      encryption: 'aws:kms',
      kmsKeyId: 'alias/a',
      usesPathStyle: true,
      region: 'auto',
    }
    expect(ofBroker(variables).config.objectStore).toEqual(expected)
    expect(await ofCli(variables)).toEqual(expected)
  })

  it.each([
    [{ CHECKSUM: 'crc' }, 'object.store.checksum: expected one of auto, sha256, md5, none'],
    [{ SSE: 'AES256', SSE_KMS_KEY_ID: 'a' }, 'object.store.sse.kms.key.id needs object.store.sse=aws:kms'],
    [{ SESSION_TOKEN: 'hunter2' }, 'object.store.session.token needs object.store.access.key.id'],
  ])('refuse %j', async (variables, problem) => {
    expect(ofBroker(variables).problems).toEqual([expect.stringContaining(problem)])
    await expect(ofCli(variables)).rejects.toThrow(problem)
  })
})
