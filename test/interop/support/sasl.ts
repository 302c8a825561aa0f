/**
 * Logs in with Java, librdkafka and franz-go over TLS: with each mechanism, and with valid and invalid credentials.
 * Sessions are short, so each client also re-authenticates. `kafka-configs` creates and deletes the SCRAM user.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type SaslMechanism, saslMechanisms } from '../../../src/security/sasl/sasl-options.ts'
import { createAuthority, issueCertificate } from '../../../src/security/tls/certificates.ts'
import { startBroker } from '../../cluster/support/broker-process.ts'
import { AUDIENCE, CLIENT_SECRET, IdentityProvider } from '../../security/sasl/identity-provider.ts'
import { execute } from '../../support/processes.ts'
import { PROGRAM } from '../../support/sluice.ts'
import { franzGo, java, librdkafka } from './programs.ts'

interface Setup {
  readonly directory: string
  readonly caFile: string
  readonly bootstrap: string
  readonly provider: IdentityProvider
}

/** Returns what the program printed. */
type Client = (mechanism: SaslMechanism, password: string) => Promise<string>

const TIMEOUT_MS = 120_000
const PASSWORD = 'alice-secret'
const SCRAM = ['SCRAM-SHA-256', 'SCRAM-SHA-512'] as const
const REFUSALS: Record<SaslMechanism, string> = {
  PLAIN: 'Invalid username or password',
  'SCRAM-SHA-256': 'invalid credentials with SASL mechanism SCRAM-SHA-256',
  'SCRAM-SHA-512': 'invalid credentials with SASL mechanism SCRAM-SHA-512',
  OAUTHBEARER: 'invalid_token',
}

async function output(command: readonly string[]): Promise<string> {
  return (await execute(command, { timeout: TIMEOUT_MS })).trim()
}

function javaProperties(
  { directory, caFile, bootstrap, provider }: Setup,
  mechanism: SaslMechanism,
  user: string,
  password: string,
): string {
  const modules = 'org.apache.kafka.common.security'
  const login =
    mechanism === 'OAUTHBEARER'
      ? [
          `sasl.jaas.config=${modules}.oauthbearer.OAuthBearerLoginModule required;`,
          `sasl.login.callback.handler.class=${modules}.oauthbearer.OAuthBearerLoginCallbackHandler`,
          `sasl.oauthbearer.token.endpoint.url=${provider.tokenUrl}`,
          `sasl.oauthbearer.client.credentials.client.id=${user}`,
          `sasl.oauthbearer.client.credentials.client.secret=${CLIENT_SECRET}`,
        ]
      : [
          `sasl.jaas.config=${modules}.${mechanism === 'PLAIN' ? 'plain.Plain' : 'scram.Scram'}LoginModule required username="${user}" password="${password}";`,
        ]
  const tls = ['security.protocol=SASL_SSL', 'ssl.truststore.type=PEM', `ssl.truststore.location=${caFile}`]
  const path = join(directory, 'client.properties')
  writeFileSync(
    path,
    [`bootstrap.servers=${bootstrap}`, ...tls, `sasl.mechanism=${mechanism}`, ...login].join('\n'),
  )
  return path
}

function clientsOf(setup: Setup, [jvm = '', ...javaArguments]: readonly string[]): Record<string, Client> {
  const { caFile, bootstrap, provider } = setup
  const [python, go] = [librdkafka('librdkafka-login.py'), franzGo('./login')]
  const allowUrl = `-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${provider.tokenUrl}`
  const oidc = {
    'sasl.oauthbearer.method': 'oidc',
    'sasl.oauthbearer.token.endpoint.url': provider.tokenUrl,
    'sasl.oauthbearer.client.id': 'alice',
    'sasl.oauthbearer.client.secret': CLIENT_SECRET,
  }
  return {
    java: (mechanism, password) =>
      output([jvm, allowUrl, ...javaArguments, javaProperties(setup, mechanism, 'alice', password)]),
    librdkafka: (mechanism, password) => {
      const login =
        mechanism === 'OAUTHBEARER' ? oidc : { 'sasl.username': 'alice', 'sasl.password': password }
      const tls = { 'security.protocol': 'SASL_SSL', 'ssl.ca.location': caFile }
      return output([
        ...python,
        JSON.stringify({ 'bootstrap.servers': bootstrap, ...tls, 'sasl.mechanism': mechanism, ...login }),
      ])
    },
    'franz-go': async (mechanism, password) =>
      output([
        ...go,
        bootstrap,
        caFile,
        mechanism,
        'alice',
        mechanism === 'OAUTHBEARER' ? await provider.token() : password,
      ]),
  }
}

async function checkClients(setup: Setup): Promise<string[]> {
  const violations: string[] = []
  const check = (name: string, outcome: string, isExpected: boolean): void => {
    console.log(`${name}: ${outcome}`)
    if (!isExpected) violations.push(`${name}: ${outcome}`)
  }
  const login = java('Login', 'Tools')
  const kafkaConfigs = (...words: string[]): Promise<string> =>
    output([
      ...login.slice(0, -1),
      'kafka.admin.ConfigCommand',
      ...['--bootstrap-server', setup.bootstrap, '--entity-type', 'users', '--entity-name', 'alice'],
      ...['--command-config', javaProperties(setup, 'SCRAM-SHA-512', 'admin', 'admin-secret'), ...words],
    ])
  for (const mechanism of SCRAM)
    await kafkaConfigs('--alter', '--add-config', `${mechanism}=[iterations=8192,password=${PASSWORD}]`)
  const described = await kafkaConfigs('--describe')
  check(
    'kafka-configs',
    described,
    SCRAM.every((mechanism) => described.includes(`${mechanism}=iterations=8192`)),
  )
  const clients = Object.entries(clientsOf(setup, login))
  for (const [name, client] of clients)
    for (const mechanism of saslMechanisms) {
      setup.provider.audience = AUDIENCE
      const accepted = await client(mechanism, PASSWORD)
      check(`${name}, ${mechanism}`, accepted, accepted === 'produced')
      setup.provider.audience = 'billing'
      const refused = await client(mechanism, 'wrong')
      check(`${name}, ${mechanism}, invalid`, refused, refused.includes(REFUSALS[mechanism]))
    }
  await kafkaConfigs('--alter', '--delete-config', 'SCRAM-SHA-256')
  for (const [name, client] of clients) {
    const refused = await client('SCRAM-SHA-256', PASSWORD)
    check(`${name}, deleted user`, refused, refused.includes(REFUSALS['SCRAM-SHA-256']))
  }
  return violations
}

/** Returns the violations. */
export async function runSaslClients(): Promise<string[]> {
  const directory = mkdtempSync(join(tmpdir(), 'sluice-sasl-'))
  const [caFile, keyFile] = [join(directory, 'ca.pem'), join(directory, 'node.pem')]
  const authority = createAuthority({ name: 'Interop CA', nowMs: Date.now() })
  const node = issueCertificate(authority, { name: 'node', hosts: ['127.0.0.1'], nowMs: Date.now() })
  writeFileSync(caFile, authority.certificate)
  writeFileSync(keyFile, node.key + node.certificate)
  const provider = await IdentityProvider.start()
  const broker = await startBroker({
    settings: {
      ...provider.brokerConfigs,
      'listener.security.protocol.map': 'PLAINTEXT:SASL_SSL,CONTROLLER:PLAINTEXT',
      'ssl.keystore.type': 'PEM',
      'ssl.keystore.location': keyFile,
      'ssl.truststore.type': 'PEM',
      'ssl.truststore.location': caFile,
      'sasl.enabled.mechanisms': saslMechanisms.join(),
      'sasl.jaas.config': `PlainLoginModule required username=broker password=b user_broker=b user_alice=${PASSWORD};`,
      'sasl.scram.initial.users': 'SCRAM-SHA-512=[name=admin,password=admin-secret]',
      'connections.max.reauth.ms': '2500',
    },
  })
  try {
    const setup = { directory, caFile, bootstrap: broker.bootstrap, provider }
    const properties = javaProperties(setup, 'OAUTHBEARER', 'admin', '')
    await output([process.execPath, PROGRAM, 'topic', 'create', 'logins', '--command-config', properties])
    return await checkClients(setup)
  } finally {
    await broker.close()
    provider.close()
    rmSync(directory, { recursive: true })
  }
}
