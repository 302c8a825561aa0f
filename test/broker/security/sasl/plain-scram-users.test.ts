/** PLAIN against the SCRAM credentials. */
import crypto from 'node:crypto'
import { syncBuiltinESMExports } from 'node:module'
import { expect, onTestFinished, test, vi } from 'vitest'
import { PasswordCheckQueue } from '../../../../src/broker/security/sasl/password-check-queue.ts'
import { Client } from '../../../../src/client/index.ts'
import { firstUserRecords } from '../../../../src/coordination/metadata/decide/bootstrap.ts'
import { emptyImage } from '../../../../src/coordination/metadata/image/image.ts'
import { startCluster } from '../../../../src/embedded/testing.ts'
import { limits } from '../../../../src/runtime/limits.ts'
import { applied } from '../../../coordination/metadata/support.ts'
import { LISTENER, openSasl, PREFIX } from './support.ts'

const ENABLE = 'sasl.plain.scram.users.enable'
const MECHANISMS = 'sasl.enabled.mechanisms'
const WITHOUT_TLS = { [MECHANISMS]: 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512', [ENABLE]: 'true' }
const TLS = {
  ...WITHOUT_TLS,
  'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CLIENT:SASL_SSL,CONTROLLER:PLAINTEXT',
  'ssl.keystore.type': 'PEM',
  'ssl.keystore.location': 'node.pem',
}
const JAAS = { [`${PREFIX}plain.sasl.jaas.config`]: 'PlainLoginModule required user_static="jaas";' }
const ACCEPTED = { kind: 'success' }
const REFUSED = { kind: 'failure', message: 'Authentication failed: Invalid username or password' }

async function imageWith(...users: string[]) {
  const { initialUsers } = await openSasl({ ...TLS, 'sasl.scram.initial.users': users.join(';') })
  return applied(emptyImage, firstUserRecords(emptyImage, initialUsers))
}

const stored = await imageWith(
  'SCRAM-SHA-512=[name=alice,password=sécret]',
  'SCRAM-SHA-512=[name=bob,password=bob]',
  'SCRAM-SHA-512=[name=costly,password=costly,iterations=9000]',
  'SCRAM-SHA-256=[name=legacy,password=legacy]',
)

async function openBroker(configs: Record<string, string> = TLS) {
  const metadata = { image: stored }
  const sasl = await openSasl(configs, { image: () => metadata.image })
  onTestFinished(sasl.close)
  const logIn = (user: string, password: string, { address = '10.0.0.1', actAs = '' } = {}) =>
    sasl.createServer(LISTENER, 'PLAIN', address).evaluate(Buffer.from(`${actAs}\0${user}\0${password}`))
  return { metadata, logIn, close: sasl.close }
}

function spyOnHashing() {
  const spy = vi.spyOn(crypto, 'pbkdf2')
  syncBuiltinESMExports()
  onTestFinished(() => {
    spy.mockRestore()
    syncBuiltinESMExports()
  })
  return spy
}

test.each([
  ['a SHA-512 credential', TLS, 'alice', 'sécret', { principal: 'User:alice' }],
  ['a SHA-256 credential', TLS, 'legacy', 'legacy', ACCEPTED],
  ['a wrong password', TLS, 'alice', 'bob', { ...REFUSED, reason: 'wrong password' }],
  ['an unknown user', TLS, 'eve', 'bob', { ...REFUSED, reason: 'unknown user' }],
  ['a huge password', TLS, 'bob', 'x'.repeat(9_000), { reason: expect.stringContaining('exceeds') }],
  ['a listener without SCRAM', { ...TLS, [MECHANISMS]: 'PLAIN' }, 'bob', 'bob', ACCEPTED],
  ['a disabled mechanism', { ...TLS, [MECHANISMS]: 'PLAIN,SCRAM-SHA-256' }, 'bob', 'bob', REFUSED],
  ['a JAAS user', { ...TLS, ...JAAS }, 'static', 'jaas', ACCEPTED],
  ['a listener that opts out', { ...TLS, ...JAAS, [PREFIX + ENABLE]: 'false' }, 'bob', 'bob', REFUSED],
  ['a listener without TLS', { ...WITHOUT_TLS, ...JAAS }, 'bob', 'bob', REFUSED],
])('a login with %s', async (_, configs, user, password, step) => {
  expect(await (await openBroker(configs)).logIn(user, password)).toMatchObject(step)
})

test('is off by default', async () => {
  const { [ENABLE]: _, ...configs } = TLS
  expect(await (await openBroker({ ...configs, ...JAAS })).logIn('bob', 'bob')).toMatchObject(REFUSED)
  await expect(openSasl(configs)).rejects.toThrow(`${ENABLE}=true`)
})

test.each([
  [WITHOUT_TLS, 'listener CLIENT has no TLS'],
  [{ ...WITHOUT_TLS, ...JAAS, [PREFIX + ENABLE]: 'true' }, 'listener CLIENT has no TLS'],
  [{ ...TLS, [`${PREFIX}plain.${ENABLE}`]: 'yes' }, 'neither true nor false'],
])('refuses to start with %j', (configs, problem) => expect(openSasl(configs)).rejects.toThrow(problem))

test('a verified password is valid only for its user, and only until that changes', async () => {
  const { metadata, logIn } = await openBroker()
  expect(await logIn('bob', 'bob')).toMatchObject(ACCEPTED)
  expect(await logIn('bob', 'new')).toMatchObject(REFUSED)
  expect(await logIn('alice', 'bob')).toMatchObject(REFUSED)
  expect(await logIn('bob', 'bob', { actAs: 'alice' })).toMatchObject({ kind: 'failure' })

  metadata.image = await imageWith('SCRAM-SHA-512=[name=bob,password=new]')
  expect(await logIn('bob', 'bob')).toMatchObject(REFUSED)
  expect(await logIn('bob', 'new')).toMatchObject(ACCEPTED)
  metadata.image = emptyImage
  expect(await logIn('bob', 'new')).toMatchObject(REFUSED)
})

test('refuses a user that is deleted during the hashing', async () => {
  const { metadata, logIn } = await openBroker()
  const login = logIn('bob', 'bob')
  metadata.image = emptyImage
  expect(await login).toMatchObject(REFUSED)
})

test('refuses a login whose hashing fails, and serves the next', async () => {
  const { logIn } = await openBroker()
  spyOnHashing().mockImplementationOnce(() => {
    throw new Error('out of memory')
  })
  expect(await Promise.all([logIn('bob', 'bob'), logIn('bob', 'bob')])).toMatchObject([REFUSED, ACCEPTED])
})

test.each(['alice', 'costly', 'legacy', 'static', 'unknown'])(
  'a wrong password of %s costs the same',
  async (user) => {
    const { logIn } = await openBroker({ ...TLS, ...JAAS })
    const hashing = spyOnHashing()
    await logIn(user, 'wrong')
    const cost = { calls: hashing.mock.calls.length, sha256: 0, sha512: 0 }
    for (const [, , iterations, , hash] of hashing.mock.calls) cost[hash] += iterations
    expect(cost).toEqual({ calls: 4, sha256: 4_097, sha512: 9_001 })
  },
)

test('hashes once for many connections with one password', async () => {
  const { logIn } = await openBroker()
  const hashing = spyOnHashing()
  const steps = await Promise.all(Array.from({ length: 100 }, () => logIn('bob', 'bob')))
  expect(steps).toMatchObject(Array(100).fill(ACCEPTED))
  expect(hashing).toHaveBeenCalledOnce()
})

test('wrong passwords occupy one thread and a bounded queue, and valid logins overtake them', async () => {
  const { logIn, close } = await openBroker()
  await logIn('bob', 'bob')
  const hashing = spyOnHashing()
  const ended = { checked: 0, dropped: 0 }
  const wrong = Array.from({ length: 1 + limits.passwordChecksWaitingMax + 10 }, async () => {
    const step = await logIn('bob', 'wrong')
    ended[step.isRetriable ? 'dropped' : 'checked']++
  })

  expect(await logIn('bob', 'bob')).toMatchObject(ACCEPTED)
  expect(hashing).toHaveBeenCalledOnce()
  expect(await logIn('alice', 'sécret', { address: '10.0.0.2' })).toMatchObject(ACCEPTED)
  expect(ended).toEqual({ checked: 1, dropped: 11 })

  close()
  await Promise.all(wrong)
  expect(ended.checked).toBe(2)
})

test('a client whose check was dropped reconnects, instead of reporting a wrong password', async () => {
  await using cluster = await startCluster({
    tls: true,
    users: {},
    configs: { [ENABLE]: 'true', 'sasl.scram.initial.users': 'SCRAM-SHA-512=[name=bob,password=bob]' },
  })
  const run = vi.spyOn(PasswordCheckQueue.prototype, 'run').mockResolvedValueOnce(null)
  onTestFinished(() => run.mockRestore())
  await using client = new Client({
    bootstrap: cluster.bootstrap,
    ssl: cluster.clientOptions().ssl,
    sasl: { mechanism: 'plain', username: 'bob', password: 'bob' },
  })

  await client.admin.listTopics()
  expect(run).toHaveBeenCalledTimes(2)
})
