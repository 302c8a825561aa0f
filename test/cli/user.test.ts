/** `sluice user`, `sluice token` and the client properties of all commands, against a cluster with TLS and SASL. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { runProgram } from '../../src/cli/program.ts'
import { type StartedCluster, startCluster } from '../../src/embedded/testing.ts'
import { nodeHttpClient } from '../../src/runtime/node/http/client.ts'
import { nodeNetwork } from '../../src/runtime/node/network/network.ts'
import { nodeRandom } from '../../src/runtime/node/random.ts'
import { createNodeClock } from '../../src/runtime/node/timers/clock.ts'
import { nodeTls } from '../../src/runtime/node/tls/tls.ts'
import type { Terminal } from '../../src/runtime/terminal.ts'
import { CLIENT_SECRET, IdentityProvider } from '../security/sasl/identity-provider.ts'

const PROFILES = '/home/me/.config/sluice/profiles'

const files = new Map([[`${PROFILES}/empty.properties`, '']])
let provider: IdentityProvider
let cluster: StartedCluster

function properties(...lines: string[]): string {
  const tls = ['ssl.truststore.type=PEM', `ssl.truststore.location=${PROFILES}/ca.pem`]
  return [
    `bootstrap.servers=SASL_SSL://${cluster.bootstrap}`,
    'security.protocol=SASL_SSL',
    ...tls,
    ...lines,
  ].join('\n')
}

beforeAll(async () => {
  provider = await IdentityProvider.start()
  const configs = {
    ...provider.brokerConfigs,
    'delegation.token.secret.key': 'secret',
    'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER',
  }
  cluster = await startCluster({ tls: true, users: { admin: 'hunter2' }, topics: ['orders'], configs })
  files.set(`${PROFILES}/ca.pem`, cluster.clientOptions().ssl?.ca ?? '')
  const jaas =
    'sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \\\n  username="admin" \\\n  password="hunter2";'
  files.set(
    `${PROFILES}/admin.properties`,
    properties('sasl.mechanism=PLAIN', jaas, 'ssl.truststore.location=ca.pem'),
  )
})

afterAll(async () => {
  await cluster.close()
  provider.close()
})

async function* streamOf(text = ''): AsyncGenerator<Buffer> {
  yield Buffer.from(text)
}

async function sluice(words: string, overrides: Partial<Terminal> = {}) {
  const result = { output: '', errors: '', exitCode: 0 }
  const terminal = {
    arguments: words.split(' '),
    environment: { HOME: '/home/me', SLUICE_PROFILE: 'admin' },
    write: async (text) => void (result.output += text),
    writeError: (text) => void (result.errors += text),
    readInput: () => streamOf(),
    readFile: (path) => streamOf(files.get(path)),
    setExitCode: (code) => void (result.exitCode = code),
    ...overrides,
  } as Terminal
  const readFile = (path: string) => (files.has(path) ? Buffer.from(files.get(path) ?? '') : null)
  const world = {
    clock: createNodeClock({ keepsAlive: true }),
    network: nodeNetwork,
    random: nodeRandom,
    tls: nodeTls,
    http: nodeHttpClient,
    readFile,
  }
  const unused = () => Promise.reject(new Error('not a client command'))
  await runProgram({ terminal, world, startBroker: unused, recover: unused })
  return result
}

function listWith(text: string) {
  files.set('client.properties', text)
  return sluice('topic list --command-config client.properties')
}

async function canLogIn(user: string, password: string, mechanism = 'SCRAM-SHA-512'): Promise<boolean> {
  const { output } = await listWith(
    properties(`sasl.mechanisms=${mechanism}`, `sasl.username=${user}`, `sasl.password=${password}`),
  )
  return output.includes('orders')
}

test('creates, lists, renews and expires a delegation token', async () => {
  const { output } = await sluice('token create --owner carol --renewer admin --max-lifetime 2h')
  const [, tokenId, hmac] = /username="(.+)" password="(.+)"/.exec(output)
  const login = properties('sasl.mechanism=SCRAM-SHA-256', output.trim().split('\n').at(-1))
  expect((await listWith(login)).output).toContain('orders')
  const [listed] = JSON.parse((await sluice('token list -o json')).output)
  expect(listed).toMatchObject({ tokenId, owner: 'User:carol', maxExpiresMs: listed.issuedMs + 7_200_000 })
  expect(listed).not.toHaveProperty('hmac')
  expect((await sluice('token list --show-hmac')).output).toContain(hmac)
  const renewed = JSON.parse((await sluice(`token renew ${tokenId} --period 1m -o json`)).output)
  expect(renewed.expiresMs).toBeLessThan(listed.expiresMs)
  expect((await sluice(`token expire ${tokenId} --dry-run`)).errors).toContain(
    'no longer log in as User:carol',
  )
  expect((await sluice(`token expire ${tokenId} --execute`)).output).toBe(`Expired token ${tokenId}\n`)
  expect((await listWith(login)).exitCode).toBe(1)
  expect((await sluice(`token renew ${tokenId}`)).errors).toContain('no token that you may see has this id')
})

test('creates, changes and deletes a user', async () => {
  const created = await sluice('user create carol --iterations 5000', {
    readInput: () => streamOf('first\r\n'),
  })
  expect(created.output).toBe('Created user carol (SCRAM-SHA-256, SCRAM-SHA-512)\n')
  expect(await canLogIn('carol', 'first')).toBe(true)
  expect((await sluice('user create carol')).errors).toContain('already exists')
  files.set('password', '\uFEFFsecond\n')
  await sluice('user alter carol --password-file password --execute')
  expect([await canLogIn('carol', 'first'), await canLogIn('carol', 'second', 'SCRAM-SHA-256')]).toEqual([
    false,
    true,
  ])
  expect((await sluice('user delete carol --mechanism scram-sha-256 --execute')).output).toContain(
    'SCRAM-SHA-256 credential',
  )
  const listed: { user: string }[] = JSON.parse((await sluice('user list -o json')).output)
  expect(listed.filter(({ user }) => user === 'carol')).toMatchObject([
    { user: 'carol', mechanism: 'SCRAM-SHA-512', iterations: 5000 },
  ])
  expect((await sluice('user delete carol --execute')).output).toBe('Deleted user carol\n')
  expect(await canLogIn('carol', 'second')).toBe(false)
  expect(await sluice('user delete carol --execute')).toMatchObject({
    errors: 'sluice: user carol does not exist\n',
    exitCode: 3,
  })
})

test('generates a password or prompts for it', async () => {
  expect(await canLogIn('dave', (await sluice('user create dave --generate-password')).output.trim())).toBe(
    true,
  )
  expect(
    (await sluice('user alter dave --execute', { readSecret: async (prompt) => prompt })).errors,
  ).toContain('differ')
  await sluice('user alter dave --execute', { readSecret: async () => 'typed' })
  expect(await canLogIn('dave', 'typed')).toBe(true)
  expect((await sluice('user alter dave --execute')).errors).toContain('the password is empty')
})

test('logs in with client credentials or a token file', async () => {
  const oauth = (url: string, secret: string) =>
    properties(
      'sasl.mechanism=OAUTHBEARER',
      'sasl.login.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler',
      `sasl.oauthbearer.token.endpoint.url=${url}`,
      `sasl.jaas.config=OAuthBearerLoginModule required clientId="app" clientSecret="${secret}" extension_pool="a";`,
    )
  expect((await listWith(oauth(provider.tokenUrl, CLIENT_SECRET))).output).toContain('orders')
  expect((await listWith(oauth(provider.tokenUrl, 'wrong'))).errors).toContain(
    'HTTP status 401, invalid_client',
  )
  expect(provider.requests.token).toBe(2)
  files.set('/token', `${await provider.token()}\n`)
  expect((await listWith(oauth('file:///token', ''))).output).toContain('orders')
  files.set('/token', await provider.token({ aud: 'billing' }))
  expect((await listWith(oauth('file:///token', ''))).errors).toContain('refused the OAuth token')
})

test("prefers a flagged profile's address to SLUICE_BOOTSTRAP", async () => {
  const environment = { XDG_CONFIG_HOME: '/home/me/.config', SLUICE_BOOTSTRAP: 'not:an:address' }
  expect((await sluice('topic list --profile admin', { environment })).output).toContain('orders')
  const inherited = await sluice('topic list', { environment: { ...environment, SLUICE_PROFILE: 'admin' } })
  expect(inherited.errors).toContain('"not:an:address" is not host:port')
})

test('lists the profiles without their secrets', async () => {
  files.set(`${PROFILES}/login.properties`, 'sasl.password=hunter2')
  const listDirectory = () => ['login.properties', 'ca.pem', 'admin.properties']
  expect(JSON.parse((await sluice('profile list -o json', { listDirectory })).output)).toEqual([
    { profile: 'admin', bootstrap: `SASL_SSL://${cluster.bootstrap}`, protocol: 'SASL_SSL', active: true },
    { profile: 'login', bootstrap: null, protocol: 'PLAINTEXT', active: false },
  ])
})

test.each([
  ['sasl.mechanism=PLAIN\nsasl.password=hunter2', 'security.protocol is not set'],
  ['Security_Protocol=SSL', 'write security.protocol'],
  ['security.protocol=TLS', 'expected one of PLAINTEXT'],
  ['security.protocol=SASL_PLAINTEXT', 'GSSAPI'],
  ['security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN', 'PLAIN needs credentials'],
  [
    'security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=PlainLoginModule required password="hunter2',
    'unterminated string',
  ],
  [
    'security.protocol=SASL_PLAINTEXT\nsasl.client.callback.handler.class=com.acme.Iam',
    'cannot run Java classes',
  ],
])('refuses the properties %j', async (text, message) => {
  const { errors, exitCode } = await listWith(text)
  expect(errors).toMatch(/^sluice: client.properties: /)
  expect(errors).toContain(message)
  expect(errors).not.toContain('hunter2')
  expect(exitCode).toBe(1)
})

test.each([
  ['--profile prod', `${PROFILES}/prod.properties: no such file`],
  ['--profile empty', 'the profile is empty'],
  ['--profile ../admin', 'not a profile name'],
  ['--profile admin --command-config x', 'not both'],
])('refuses %s', async (flags, message) => {
  expect((await sluice(`topic list ${flags}`)).errors).toContain(message)
})
