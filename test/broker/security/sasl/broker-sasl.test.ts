/** The SASL configs of a broker, and PLAIN. The messages for clients are those of Kafka 4.3. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { testDirectory } from '../../../support/test-directory.ts'
import { exchange, LISTENER, openSasl, PREFIX } from './support.ts'

const MECHANISMS = 'sasl.enabled.mechanisms'
const USERS = 'sasl.scram.initial.users'
const PLAIN = {
  [MECHANISMS]: 'plain',
  [`${PREFIX}plain.sasl.jaas.config`]: 'PlainLoginModule required user_alice="hunter2";',
}
const SCRAM = { [MECHANISMS]: 'SCRAM-SHA-256' }
const INTER_BROKER = { 'inter.broker.listener.name': LISTENER }

const directory = testDirectory(afterAll)

test.each([
  ['\0alice\0hunter2', { principal: 'User:alice' }],
  ['alice\0alice\0hunter2', { principal: 'User:alice' }],
  [
    '\0alice\0hunter',
    { message: 'Authentication failed: Invalid username or password', reason: 'wrong password' },
  ],
  [
    '\0eve\0hunter2',
    { message: 'Authentication failed: Invalid username or password', reason: 'unknown user' },
  ],
  ['\0eve\0', { message: 'Authentication failed: password not specified' }],
  ['\0\0hunter2', { message: 'Authentication failed: username not specified' }],
  ['root\0alice\0hunter2', { message: expect.stringContaining('authorization id that is different') }],
  ['\0a\0b\0c\0d', { message: 'Invalid SASL/PLAIN response: expected 3 tokens, got 4' }],
])('PLAIN evaluates %j', async (token, step) => {
  expect(await exchange(await openSasl(PLAIN), 'PLAIN', token)).toMatchObject(step)
})

test.each<[Record<string, string>, string]>([
  [{}, "Kafka's default, GSSAPI (Kerberos), is not supported"],
  [
    { [MECHANISMS]: 'PLAIN', [PREFIX + MECHANISMS]: 'GSSAPI' },
    `${PREFIX}${MECHANISMS}: GSSAPI (Kerberos) is not`,
  ],
  [{ [MECHANISMS]: 'PLAIN' }, `set ${PREFIX}plain.sasl.jaas.config`],
  [
    { ...PLAIN, [`${PREFIX}plain.sasl.jaas.config`]: 'PlainLoginModule required password="hunter2";' },
    'PLAIN has no users',
  ],
  [
    { ...PLAIN, [`${PREFIX}plain.sasl.jaas.config`]: 'com.acme.Ldap required user_a="hunter2";' },
    'other login modules',
  ],
  [
    {
      ...PLAIN,
      [`${PREFIX}plain.sasl.server.callback.handler.class`]: 'com.acme.PlainServerCallbackHandler',
    },
    'cannot run Java classes',
  ],
  [{ ...PLAIN, ...INTER_BROKER }, 'needs the options username and password'],
  [{ ...SCRAM, ...INTER_BROKER, 'sasl.mechanism.inter.broker.protocol': 'PLAIN' }, 'does not enable PLAIN'],
  [{ ...SCRAM, 'java.security.auth.login.config': join(directory, 'missing') }, 'missing: no such file'],
  [{ [MECHANISMS]: 'OAUTHBEARER' }, 'needs the keys of the identity provider'],
  [
    { [MECHANISMS]: 'OAUTHBEARER', 'sasl.oauthbearer.jwks.endpoint.url': 'https://a:hunter2@127.0.0.1/' },
    'must not contain credentials',
  ],
  [
    { ...SCRAM, [USERS]: 'SCRAM-SHA-256=[name=a,password=b];SCRAM-SHA-1=[name=a,password=hunter2]' },
    'entry 2: the mechanism',
  ],
  [{ ...SCRAM, [USERS]: 'SCRAM-SHA-256=[name=a,password=b,hunter2=c]' }, 'entry 1: a field is repeated, or'],
  [{ ...SCRAM, [USERS]: 'SCRAM-SHA-256=[name=a,password=b]hunter2]' }, 'double quotes'],
  [
    { ...SCRAM, [USERS]: 'SCRAM-SHA-256=[name=a,password=hunter2,iterations=999999999]' },
    'Too many iterations',
  ],
  [{ ...SCRAM, [USERS]: 'SCRAM-SHA-256=[name=a,salt=AAAA,saltedpassword=hunter2]' }, 'must have 32 bytes'],
  [{ ...SCRAM, [USERS]: 'SCRAM-SHA-256=[name=a,password=]' }, 'expected either a password'],
])('refuses to start with %j', async (configs, message) => {
  const error = await openSasl(configs).then(() => '', String)
  expect(error).toContain(message)
  expect(error).not.toContain('hunter2')
})

test("prefers a JAAS config to the listener's section of the file, and that to KafkaServer", async () => {
  const path = join(directory, 'jaas.conf')
  const section = (name: string, user: string): string =>
    `${name} { PlainLoginModule required username="${user}" password="p" user_${user}="p"; };\n`
  const loginWith = async (text: string, configs = {}) => {
    writeFileSync(path, text)
    const environment = { KAFKA_OPTS: `-Djava.security.auth.login.config=${path}` }
    return (await openSasl({ [MECHANISMS]: 'PLAIN', ...INTER_BROKER, ...configs }, { environment }))
      .interBroker
  }
  const general = section('KafkaServer', 'general')
  const both = general + section('client.KafkaServer', 'listener')
  const inline = 'PlainLoginModule required username=inline password=p user_inline=p;'
  expect(await loginWith(general)).toEqual({ mechanism: 'plain', username: 'general', password: 'p' })
  expect(await loginWith(both, { 'sasl.jaas.config': inline })).toMatchObject({ username: 'listener' })
  expect(await loginWith(both, { [`${PREFIX}plain.sasl.jaas.config`]: inline })).toMatchObject({
    username: 'inline',
  })
  await expect(loginWith(general.replace('"p"', `"\${PASSWORD}"`))).rejects.toThrow(
    'placeholders are not expanded',
  )
})
