import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { SignJWT, UnsecuredJWT } from 'jose'
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest'
import type { BrokerSasl } from '../../../../src/broker/security/sasl/broker-sasl.ts'
import { claimsOf, IdentityProvider, sign, signingKey } from '../../../security/sasl/identity-provider.ts'
import { exchange, openSasl, PREFIX } from './support.ts'

const ALICE = { kind: 'success', principal: 'User:alice' }
const REFUSED = { kind: 'failure', message: '{"status":"invalid_token"}' }

let provider: IdentityProvider

beforeEach(async () => {
  provider = await IdentityProvider.start()
})
afterEach(() => provider.close())

async function open(configs: Record<string, string> = {}): Promise<BrokerSasl> {
  const sasl = await openSasl({
    'sasl.enabled.mechanisms': 'OAUTHBEARER',
    ...provider.brokerConfigs,
    ...configs,
  })
  onTestFinished(() => sasl.close())
  return sasl
}

async function logIn(sasl: BrokerSasl, token: string | Promise<string>, header = 'n,,') {
  return exchange(sasl, 'OAUTHBEARER', `${header}\x01auth=Bearer ${await token}\x01trace=1\x01\x01`, '\x01')
}

const inSeconds = (seconds: number): number => Math.floor(Date.now() / 1_000) + seconds

test('accepts a valid token until it expires, within the clock skew', async () => {
  const sasl = await open({ [`${PREFIX}oauthbearer.sasl.oauthbearer.sub.claim.name`]: 'name' })
  const lifetimeMs = expect.toSatisfy((ms: number) => ms > 580_000 && ms <= 600_000)
  expect(await logIn(sasl, provider.token({ name: 'bob' }))).toMatchObject({
    principal: 'User:bob',
    lifetimeMs,
  })
  expect(await logIn(sasl, provider.token({ name: 'alice', exp: inSeconds(-5) }))).toMatchObject(ALICE)
  expect(await logIn(sasl, provider.token({ name: 'alice' }), 'n,a=root,')).toMatchObject({
    kind: 'failure',
    user: 'alice',
  })
})

test.each<[string, () => string | Promise<string>, string]>([
  ['expired', () => provider.token({ exp: inSeconds(-31) }), '"exp"'],
  ['without an expiry', () => provider.token({ exp: undefined }), '"exp"'],
  ['not yet valid', () => provider.token({ nbf: inSeconds(90) }), '"nbf"'],
  ['of another issuer', () => provider.token({ iss: 'https://other.test' }), '"iss"'],
  ['for another audience', () => provider.token({ aud: 'billing' }), '"aud"'],
  ['without a subject', () => provider.token({ sub: ' ' }), '"sub"'],
  ['signed with another key of the same id', async () => sign(await signingKey('first')), 'signature'],
  ['signed with an unknown key', async () => sign(await signingKey('other')), 'no applicable key'],
  ['unsigned', () => new UnsecuredJWT(claimsOf()).encode(), '"alg"'],
  [
    'signed with the public key as an HMAC secret',
    () =>
      new SignJWT(claimsOf())
        .setProtectedHeader({ alg: 'HS256', kid: 'first' })
        .sign(Buffer.from(JSON.stringify(provider.keys[0].jwk))),
    '"alg"',
  ],
  ['opaque', () => 'opaque', 'Invalid Compact JWS'],
])('refuses a token that is %s', async (_, token, reason) => {
  expect(await logIn(await open(), token())).toMatchObject({
    ...REFUSED,
    reason: expect.stringContaining(reason),
  })
})

test('refuses a token with an audience if none is expected', async () => {
  const sasl = await open({ 'sasl.oauthbearer.expected.audience': '' })
  expect(await logIn(sasl, provider.token())).toMatchObject(REFUSED)
  expect(await logIn(sasl, provider.token({ aud: undefined }))).toMatchObject(ALICE)
})

test('follows a key rotation at once, but does not reload for every unknown key', async () => {
  const sasl = await open()
  const oldToken = await provider.token()
  expect(await logIn(sasl, oldToken)).toMatchObject(ALICE)
  provider.keys = [await signingKey('second', 'RS256')]
  expect(await logIn(sasl, provider.token())).toMatchObject(ALICE)
  for (let attempt = 0; attempt < 20; attempt++) expect(await logIn(sasl, oldToken)).toMatchObject(REFUSED)
  expect(provider.requests.keys).toBe(2)
})

test('starts during an outage, keeps its keys through the next, and drops a withdrawn key', async () => {
  provider.isDown = true
  const sasl = await open({
    'sasl.oauthbearer.jwks.endpoint.refresh.ms': '20',
    'sasl.oauthbearer.jwks.endpoint.retry.backoff.ms': '5',
  })
  const token = await provider.token()
  expect(await logIn(sasl, token)).toMatchObject({
    ...REFUSED,
    reason: expect.stringContaining('no signing keys'),
  })
  provider.isDown = false
  await expect.poll(() => logIn(sasl, token)).toMatchObject(ALICE)
  provider.isDown = true
  const { keys } = provider.requests
  await expect.poll(() => provider.requests.keys).toBeGreaterThan(keys + 1)
  expect(await logIn(sasl, token)).toMatchObject(ALICE)
  provider.keys = [await signingKey('second')]
  provider.isDown = false
  await expect.poll(() => logIn(sasl, token)).toMatchObject(REFUSED)
})

test('reads the keys from a file', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'sluice keys '))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const path = join(directory, 'jwks.json')
  const configs = { 'sasl.oauthbearer.jwks.endpoint.url': pathToFileURL(path).href }
  await expect(open(configs)).rejects.toThrow('no such file')
  writeFileSync(path, JSON.stringify({ keys: [provider.keys[0].jwk] }))
  expect(await logIn(await open(configs), provider.token())).toMatchObject(ALICE)
})

test('accepts unsigned tokens where that is configured', async () => {
  const sasl = await open({
    [`${PREFIX}oauthbearer.sasl.server.callback.handler.class`]:
      'OAuthBearerUnsecuredValidatorCallbackHandler',
    [`${PREFIX}oauthbearer.sasl.jaas.config`]:
      'OAuthBearerLoginModule required unsecuredValidatorRequiredScope="kafka";',
  })
  const unsigned = (claims: Record<string, unknown>): string => new UnsecuredJWT(claimsOf(claims)).encode()
  expect(await logIn(sasl, unsigned({ scope: 'mail kafka' }))).toMatchObject(ALICE)
  expect(await logIn(sasl, unsigned({ scope: ['mail'] }))).toMatchObject(REFUSED)
  expect(await logIn(sasl, unsigned({ scope: 'kafka', exp: inSeconds(-1) }))).toMatchObject(REFUSED)
})
