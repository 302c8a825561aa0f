/** What all services share: configs, authentication, TLS, the browser guard and the operators' routes. */

import { writeFileSync } from 'node:fs'
import { request as httpRequest } from 'node:http'
import { request as httpsRequest } from 'node:https'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { exportJWK, generateKeyPair, SignJWT } from 'jose'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { defineConfig, key } from '../../../src/common/config/keys.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import { createAuthority, issueCertificate } from '../../../src/security/tls/certificates.ts'
import { ServiceConfig } from '../../../src/services/common/config.ts'
import { startRegistry } from '../../../src/services/registry/registry.ts'
import { avro } from '../registry/schemas.ts'
import { basic, httpClient, serviceContext } from '../support.ts'

const directory = temporaryDirectory('sluice-services-')
let cluster = null
let groupCount = 0

beforeAll(async () => {
  cluster = await startCluster()
})

afterAll(async () => {
  await cluster.close()
  directory.remove()
})

function file(name: string, content: string | Buffer): string {
  writeFileSync(join(directory.path, name), content)
  return join(directory.path, name)
}

const start = (configs = {}, log = silentLog) =>
  startRegistry(
    serviceContext(cluster, { 'schema.registry.group.id': `group-${groupCount++}`, ...configs }, log),
  )

/** Unlike `fetch`, it can set Host and a client certificate. */
function statusOf(url: string, options, body?: string) {
  return new Promise((resolve, reject) => {
    const request = url.startsWith('https') ? httpsRequest : httpRequest
    request(url, { ...options, agent: false }, (response) => resolve(response.resume().statusCode))
      .on('error', reject)
      .end(body)
  })
}

describe('configs', () => {
  it('come from the file, then the environment, then the overrides', () => {
    const environment = {
      X_B: '2',
      X_C: '2',
      X_A__B___C_D: 'mixed',
      X_PORT: 'tcp://10.0.0.1:8081',
      X_HEAP_OPTS: '-Xmx1g',
    }
    const sources = {
      files: [file('z.properties', 'a=0\nwait.ms=2s'), file('a.properties', '\uFEFFa=1\r\nb=1\r\nc=1')],
      environment,
      overrides: [['c', '3']],
    }
    const config = ServiceConfig.load(sources, 'X_')
    expect(['a', 'b', 'c'].map((name) => config.text(name))).toEqual(['1', '2', '3'])
    expect(config.get(defineConfig({ 'wait.ms': key.long({ doc: '' }) }), 'wait.ms')).toBe(2_000)
    expect(config.checkUnused()).toEqual(['a_b-c.d'])
  })

  it.each([
    [{ 'authentication.metod': 'BASIC' }, 'seems to concern security'],
    [{ 'authentication.method': '' }, 'expected one of NONE'],
    [{ 'authentication.password.file': 'users' }, 'has no effect'],
    [{ 'authentication.method': 'BASIC' }, 'authentication.password.file: required'],
    [{ 'ssl.keystore.location': 'a.p12' }, 'has no effect'],
    [{ 'resource.extension.class': 'SecurityExtension' }, 'seems to concern security'],
    [{ listeners: 'https://127.0.0.1:0' }, 'needs a certificate'],
    [{ listeners: 'localhost' }, 'expected http://HOST:PORT'],
    [{ 'kafkastore.sasl.mechanism': 'PLAIN' }, 'security.protocol is not set'],
    [{ 'kafkastore.timeout.ms': '1s' }, 'expected an integer'],
  ])('refuse %o', async (configs, message) => {
    await expect(start(configs)).rejects.toThrow(message)
  })

  it('warn about an open listener and an unknown name', async () => {
    const warnings = []
    await using _registry = await start(
      { listeners: '0.0.0.0:0', debug: true },
      { ...silentLog, warn: (text) => warnings.push(text) },
    )
    expect(warnings).toEqual([
      'Ignoring unknown configs: debug',
      expect.stringContaining('without authentication'),
    ])
  })
})

it('authenticates with passwords and tokens, also on the leader of a forwarded write', async () => {
  const { publicKey, privateKey } = await generateKeyPair('ES256')
  const keys = file('keys.json', JSON.stringify({ keys: [{ ...(await exportJWK(publicKey)), kid: 'k' }] }))
  const token = (audience) =>
    new SignJWT({ sub: 'app', aud: audience })
      .setProtectedHeader({ alg: 'ES256', kid: 'k' })
      .setExpirationTime('1h')
      .sign(privateKey)
  const configs = {
    'schema.registry.group.id': 'secured',
    'authentication.method': 'BASIC,BEARER',
    'authentication.roles': 'admin',
    'authentication.password.file': file(
      'users',
      'ada: se:cret,admin\nbob: MD5:5ebe2294ecd0e0f08eab7690d2a6ee69,admin\neve: x,guest',
    ),
    'oauthbearer.jwks.endpoint.url': pathToFileURL(keys).href,
    'oauthbearer.expected.audience': 'registry',
  }
  await using _leader = await start(configs)
  await using follower = await start({ ...configs, 'leader.eligibility': false })
  const call = httpClient(follower.url)
  const statuses = []
  for (const headers of [
    basic('ada', 'se:cret'),
    basic('bob', 'secret'),
    { authorization: `Bearer ${await token('registry')}` },
    basic('eve', 'x'),
    basic('ada', 'wrong'),
    basic('nobody', ''),
    { authorization: `Bearer ${await token('other')}` },
    { 'x-sluice-forwarded': 'true' },
  ])
    statuses.push((await call('PUT /config/a', { compatibility: 'NONE' }, headers)).status)
  expect(statuses).toEqual([200, 200, 200, 403, 401, 401, 401, 401])
  expect((await call('GET /metrics')).headers.get('www-authenticate')).toBe('Basic realm="sluice"')
  expect((await call('GET /readyz')).status).toBe(200)
})

it('serves mutual TLS, and forwards with its own certificate', async () => {
  const authority = createAuthority({ name: 'ca', nowMs: Date.now() })
  const [server, client] = [['localhost'], []].map((hosts) =>
    issueCertificate(authority, { name: 'a', nowMs: Date.now(), hosts }),
  )
  const ca = authority.certificate
  const configs = {
    'schema.registry.group.id': 'tls',
    listeners: 'https://localhost:0',
    'ssl.keystore.location': file('server.pem', server.key + server.certificate),
    'ssl.truststore.location': file('ca.pem', ca),
    'ssl.client.authentication': 'REQUIRED',
  }
  await using _leader = await start(configs)
  await using follower = await start({ ...configs, 'leader.eligibility': false })
  const options = { ca, method: 'POST', headers: { 'content-type': 'application/json' } }
  const register = (identity) =>
    statusOf(`${follower.url}/subjects/tls/versions`, { ...options, ...identity }, JSON.stringify(avro()))
  expect(await register({ key: client.key, cert: client.certificate })).toBe(200)
  await expect(register({})).rejects.toMatchObject({ code: 'ERR_SSL_TLSV13_ALERT_CERTIFICATE_REQUIRED' })
})

it('refuses what another website could send through a browser', async () => {
  await using registry = await start({ 'access.control.allow.origin': 'https://ui.example' })
  const call = httpClient(registry.url)
  expect(await statusOf(registry.url, { headers: { host: 'rebound.example:8081' } })).toBe(403)
  expect(await statusOf(registry.url, { headers: { host: '[::1]:8081' } })).toBe(200)
  expect((await call('DELETE /subjects/a', undefined, { origin: 'https://other.example' })).status).toBe(403)
  expect((await call('POST /subjects/a/versions', avro(), { 'content-type': 'text/plain' })).status).toBe(415)
  const preflight = await call('OPTIONS /subjects', undefined, { origin: 'https://ui.example' })
  expect([preflight.status, preflight.headers.get('access-control-allow-origin')]).toEqual([
    204,
    'https://ui.example',
  ])
})

it('limits bodies, and describes itself', async () => {
  await using registry = await start({ 'max.request.body.size': 100 })
  const call = httpClient(registry.url)
  expect((await call('POST /subjects/a/versions', { schema: 'x'.repeat(100) })).body.error_code).toBe(413)
  expect((await call('GET /openapi.json')).body.paths['/subjects/{subject}/versions'].post.summary).toBe(
    'Register a schema',
  )
  expect((await call('GET /metrics')).text).toContain(
    '_count{method="POST",route="/subjects/:subject/versions",status="413"} 1',
  )
})
