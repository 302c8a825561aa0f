/** A service follows its key and trust store files, on real sockets. */
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:tls'
import { beforeEach, expect, it, onTestFinished } from 'vitest'
import { connectionOptions } from '../../../src/cli/profile.ts'
import { Admin } from '../../../src/client/internal.ts'
import { serviceDefaults } from '../../../src/launch/service-defaults.ts'
import { limits } from '../../../src/runtime/limits.ts'
import { readHostFile } from '../../../src/runtime/node/files/host-files.ts'
import { createAuthority, issueCertificate } from '../../../src/security/tls/certificates.ts'
import { ServiceConfig } from '../../../src/services/common/config.ts'
import { createHttpServer } from '../../../src/services/common/http/server.ts'
import { registryClientOf } from '../../../src/services/common/registry-client.ts'
import { kafkaConnection } from '../../../src/services/common/service.ts'
import { nodeServiceWorld as world } from '../../../src/services/common/world.ts'
import { testDirectory } from '../../support/test-directory.ts'
import { until } from '../../support/wait.ts'
import { lowerLimits } from '../limits.ts'

const DAY_MS = 86_400_000
const [oldCa, newCa] = ['old', 'new'].map((name) => createAuthority({ name, nowMs: Date.now() }))
const issue = (authority, name, more = {}) =>
  issueCertificate(authority, { name, nowMs: Date.now(), hosts: ['localhost', '127.0.0.1'], ...more })

beforeEach(() => lowerLimits(limits, { tlsPollMs: 10 }))

function createStores(identity = issue(oldCa, 'first')) {
  const directory = testDirectory()
  const configs = (prefix) => [
    [`${prefix}ssl.keystore.location`, `${directory}/key.pem`],
    [`${prefix}ssl.truststore.location`, `${directory}/ca.pem`],
  ]
  const write = ({ key, certificate }, authority) => {
    writeFileSync(`${directory}/key.pem`, key + certificate)
    writeFileSync(`${directory}/ca.pem`, authority.certificate)
  }
  write(identity, oldCa)
  return { directory, configs, write }
}

/** `load` runs before the server listens, as a service loads its clients. */
async function startService(config, load = async (_context) => ({})) {
  const lines = []
  const write = (message, fields) => lines.push(`${message} ${JSON.stringify(fields)}`)
  const log = { debug() {}, info: write, warn: write, error: write }
  const context = { config, log, world, connection: { bootstrap: [] } }
  const loaded = await load(context)
  const options = { title: 'Test', defaultPort: 0, bodyBytesMax: 100, connection: loaded.connection }
  const server = await createHttpServer(context, options)
  onTestFinished(() => server.close())
  server.app.get('/subjects', async (request) => [request.socket.getPeerCertificate().subject.CN])
  const { url } = await server.listen()
  const count = (text) => lines.filter((line) => line.includes(text)).length
  const logged = (text, times = 1) => until(text, 30_000, () => count(text) >= times, 10)
  return { ...loaded, server, url, count, logged }
}

/** The common name of the certificate at each address of the service. */
function servedNames({ server }, authority) {
  return Promise.all(
    server.app.addresses().map(async ({ address, port }) => {
      const socket = connect({ host: address, port, ca: authority.certificate, checkServerIdentity() {} })
      await once(socket, 'secureConnect')
      const name = socket.getPeerCertificate().subject.CN
      socket.destroy()
      return name
    }),
  ).then((names) => [...new Set(names)])
}

it('serves a renewed certificate, and refuses a broken or expired one until it is valid', async () => {
  const stores = createStores(issue(oldCa, 'first', { nowMs: Date.now() - 350 * DAY_MS }))
  const service = await startService(new ServiceConfig([['listeners', 'localhost:0'], ...stores.configs('')]))
  await service.logged('A TLS certificate expires soon')

  stores.write({ ...issue(oldCa, 'mismatched'), key: newCa.key }, oldCa)
  await service.logged('does not match')
  stores.write(issue(oldCa, 'expired', { nowMs: Date.now() - 400 * DAY_MS }), oldCa)
  await service.logged('the certificate expired')
  expect(await servedNames(service, oldCa)).toEqual(['first'])

  // A certificate is valid from an hour before its issue.
  stores.write(issue(newCa, 'second', { nowMs: Date.now() + 3_600_000 + 1_500 }), newCa)
  await service.logged('Reloaded')
  expect(await servedNames(service, newCa)).toEqual(['second'])
  expect(['expires soon', 'does not match', 'Reloaded'].map(service.count)).toEqual([1, 1, 1])
})

it('uses a new authority between services, in both directions', async () => {
  const stores = createStores()
  const own = [['listeners', '127.0.0.1:0'], ['ssl.client.auth', 'required'], ...stores.configs('')]
  const registry = await startService(new ServiceConfig(own))
  const caller = await startService(
    new ServiceConfig([['schema.registry.url', registry.url], ...stores.configs('schema.registry.')]),
    async ({ config }) => ({ client: await registryClientOf(config, world) }),
  )
  expect(await caller.client.listSubjects()).toEqual(['first'])

  stores.write(issue(newCa, 'second'), newCa)
  await Promise.all([registry.logged('Reloaded'), caller.logged('Reloaded')])
  expect(await caller.client.listSubjects()).toEqual(['second'])
})

it.each(['configs', 'profile'])(
  'opens new Kafka connections with the renewed stores of its %s',
  async (source) => {
    const stores = createStores()
    const { certificate: cert, key } = issue(newCa, 'broker')
    const clients = []
    const broker = createServer({ cert, key, ca: newCa.certificate, requestCert: true }, (socket) => {
      clients.push(socket.getPeerCertificate().subject.CN)
      socket.destroy()
    })
    onTestFinished(() => void broker.close())
    await once(broker.listen(0, '127.0.0.1'), 'listening')
    const entries = [
      ['bootstrap.servers', `127.0.0.1:${broker.address().port}`],
      ['security.protocol', 'SSL'],
    ]

    const fromProfile = () => {
      const relative = stores
        .configs('')
        .map(([name, path]) => [name, path.replace(stores.directory, '../..')])
      const profile = Buffer.from([...entries, ...relative].map((entry) => entry.join('=')).join('\n'))
      const readFile = (path) => (path.endsWith('.properties') ? profile : readHostFile(path))
      mkdirSync(`${stores.directory}/sluice/profiles`, { recursive: true })
      return connectionOptions(
        { profile: 'p' },
        { XDG_CONFIG_HOME: stores.directory },
        { ...world, readFile },
      )
    }
    const service = await startService(
      new ServiceConfig([...entries, ...stores.configs('')]),
      async (context) => ({
        connection: await (source === 'profile' ? fromProfile() : kafkaConnection(context, '')),
      }),
    )
    const cluster = world.connect(service.connection)
    onTestFinished(() => cluster.close())
    const describeCluster = () => new Admin(cluster).describeCluster({ signal: AbortSignal.timeout(2_000) })
    await expect(describeCluster()).rejects.toThrow('not trusted')

    stores.write(issue(newCa, 'second'), newCa)
    await service.logged('Reloaded')
    await until('a handshake', 30_000, () => describeCluster().catch(() => clients.length > 0))
    expect(clients[0]).toBe('second')

    const options = { ...service, usesKafkaLogins: true, serviceUrls: [['sql.url', 'https://sql']] }
    expect(new Map(serviceDefaults('console', options, {})).get('sql.ssl.truststore.location')).toMatch(
      /ca\.pem$/,
    )
  },
)
