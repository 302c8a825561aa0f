import { beforeAll, expect, test } from 'vitest'
import type { SaslStep } from '../../../../src/broker/security/listener-security.ts'
import { firstUserRecords } from '../../../../src/coordination/metadata/decide/bootstrap.ts'
import { emptyImage, type MetadataImage } from '../../../../src/coordination/metadata/image/image.ts'
import { scramSha256 } from '../../../../src/protocol/scram-mechanisms.ts'
import { clientProof, saltPassword } from '../../../../src/security/sasl/scram-keys.ts'
import { parseServerFirst } from '../../../../src/security/sasl/scram-messages.ts'
import { applied } from '../../../coordination/metadata/support.ts'
import { LISTENER, openSasl } from './support.ts'

const CONFIGS = { 'sasl.enabled.mechanisms': 'SCRAM-SHA-256' }
const PASSWORD = 'a,b];ü'
const REFUSED =
  'Authentication failed during authentication due to invalid credentials with SASL mechanism SCRAM-SHA-256'

let stored: MetadataImage

beforeAll(async () => {
  const salted = (await saltPassword(scramSha256, PASSWORD, Buffer.from('salt'), 4096)).toString('base64')
  const users = [
    `SCRAM-SHA-256=[name=alice,password="${PASSWORD}",iterations=5000]`,
    `scram-sha-256=[name="a=,b", password="${PASSWORD}", iterations=5000]`,
    `SCRAM-SHA-256=[name=hashed,iterations=4096,salt=${btoa('salt')},saltedpassword=${salted}]`,
  ]
  const { initialUsers } = await openSasl({ ...CONFIGS, 'sasl.scram.initial.users': `${users.join('; ')};` })
  stored = applied(emptyImage, firstUserRecords(emptyImage, initialUsers))
})

interface Attempt {
  readonly name?: string
  readonly password?: string
  readonly header?: string
  readonly binding?: string
  readonly nonce?: (combined: string) => string
  /** The image at the time of the proof. */
  readonly later?: MetadataImage
}

/** Each attempt goes to a new broker. */
async function attempt(options: Attempt): Promise<{ salt: string; iterations: number; step: SaslStep }> {
  const { name = 'alice', password = PASSWORD, header = 'n,,', binding = header, nonce = String } = options
  let image = stored
  const server = (await openSasl(CONFIGS, { image: () => image })).createServer(LISTENER, 'SCRAM-SHA-256')
  const bare = `n=${name},r=client`
  const challenge = await server.evaluate(Buffer.from(header + bare))
  const first = challenge.kind === 'challenge' ? parseServerFirst(challenge.token) : null
  if (challenge.kind !== 'challenge' || first === null) throw new Error(JSON.stringify(challenge))
  image = options.later ?? stored
  const final = `c=${btoa(binding)},r=${nonce(first.nonce)}`
  const salted = await saltPassword(scramSha256, password, first.salt, first.iterations)
  const proof = clientProof(scramSha256, salted, `${bare},${challenge.token},${final}`).toString('base64')
  const step = await server.evaluate(Buffer.from(`${final},p=${proof}`))
  return { salt: first.salt.toString(), iterations: first.iterations, step }
}

test.each<[string, Attempt, string]>([
  ['an ordinary client', {}, 'alice'],
  ['a user that was configured with a salted password', { name: 'hashed' }, 'hashed'],
  ['an escaped name', { name: 'a=3D=2Cb' }, 'a=,b'],
  ['an authorization id', { header: 'n,a=alice,' }, 'alice'],
  ['an authorization id that the channel binding omits', { header: 'n,a=alice,', binding: 'n,,' }, 'alice'],
  ["old librdkafka's repeated nonce", { nonce: (combined) => `client${combined}` }, 'alice'],
])('accepts %s', async (_, options, user) => {
  expect((await attempt(options)).step).toMatchObject({ kind: 'success', principal: `User:${user}` })
})

test.each<[Attempt, string]>([
  [{ password: 'wrong' }, 'wrong password'],
  [{ name: 'eve' }, 'unknown user'],
  [{ later: emptyImage }, 'unknown user'],
  [{ nonce: () => 'client' }, 'wrong SCRAM nonce'],
  [{ binding: 'y,,' }, 'wrong SCRAM channel binding'],
])('refuses attempt %# with the same message', async (options, reason) => {
  expect((await attempt(options)).step).toMatchObject({
    message: REFUSED,
    reason: expect.stringContaining(reason),
  })
})

test('challenges an unknown user like a known one, with the same salt on every broker', async () => {
  const [alice, eve, eveAgain, mallory] = await Promise.all(
    ['alice', 'eve', 'eve', 'mallory'].map((name) => attempt({ name })),
  )
  for (const challenge of [alice, eve])
    expect(challenge).toMatchObject({ iterations: 5000, salt: expect.stringMatching(/^[a-z\d]{20,26}$/) })
  expect(eveAgain?.salt).toBe(eve?.salt)
  expect(mallory?.salt).not.toBe(eve?.salt)
})
