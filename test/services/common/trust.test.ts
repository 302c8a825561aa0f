/** A trust store means the same everywhere: any authority in it is an anchor, also one that is not self-signed. */

import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { createServer as createHttpsServer } from 'node:https'
import { createServer } from 'node:net'
import { TLSSocket } from 'node:tls'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { silentLog } from '../../../src/runtime/log.ts'
import { nodeHttpClient } from '../../../src/runtime/node/http/client.ts'
import { contextOptionsOf } from '../../../src/runtime/node/tls/secure-context.ts'
import { createAuthority } from '../../../src/security/tls/certificates.ts'
import { ServiceConfig } from '../../../src/services/common/config.ts'
import { Forwarder } from '../../../src/services/common/http/forward.ts'
import { createHttpServer } from '../../../src/services/common/http/server.ts'
import { nodeServiceWorld } from '../../../src/services/common/world.ts'
import { connectMysql } from '../../../src/services/connect/connectors/jdbc/database/mysql-session.ts'
import { connectPostgres } from '../../../src/services/connect/connectors/jdbc/database/postgres-session.ts'
import { golden } from '../../security/tls/golden.ts'

const store = Buffer.from(golden.stores['key-ec-unordered.pem'], 'base64').toString()
const [root, leaf, intermediate, key] = store.match(/-----BEGIN.*?-----END[^\n]*\n/gs)
const identity = { cert: leaf + intermediate, key }
const stranger = createAuthority({ name: 'stranger', nowMs: Date.now() }).certificate

async function listening(server) {
  onTestFinished(() => void server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return server.address().port
}

function get(url, tls) {
  return nodeHttpClient.request({
    url,
    method: 'GET',
    headers: {},
    tls,
    timeoutMs: 30_000,
    responseBytesMax: 100,
  })
}

/** The start of MySQL's protocol: a greeting that offers TLS, and the client's request for it. */
function mysqlGreeting() {
  const fields = [
    '0a',
    '382e3000',
    '01000000',
    '11'.repeat(8),
    '00ffff2d0200ffc715',
    '00'.repeat(10),
    '11'.repeat(12),
    '00',
  ]
  const payload = Buffer.concat([Buffer.from(fields.join(''), 'hex'), Buffer.from('mysql_native_password\0')])
  return Buffer.concat([Buffer.of(payload.length, 0, 0, 0), payload])
}

/** Resolves to whether the client went on to send its login. */
async function logsIn(connect, ca, { greeting = '', requestBytes, agreement = '' }) {
  let hasLogin = false
  const server = createServer(async (socket) => {
    socket.on('error', () => socket.destroy()).write(greeting)
    while (socket.read(requestBytes) === null) await once(socket, 'readable')
    socket.write(agreement)
    const secure = new TLSSocket(socket, { isServer: true, ...identity })
    secure
      .on('error', () => secure.destroy())
      .once('data', () => {
        hasLogin = true
        secure.destroy()
      })
  })
  const address = {
    host: '127.0.0.1',
    port: await listening(server),
    user: 'u',
    password: 'p',
    connectTimeoutMs: 30_000,
  }
  const events = { onLost() {}, signal: new AbortController().signal }
  // This server hangs up on a login.
  await expect(connect(address, { mode: 'verify-ca', options: { ca } }, events)).rejects.toSatisfy(
    ({ message }) =>
      (hasLogin ? /Connection (terminated|lost)/ : /unable to get local issuer certificate/).test(message),
  )
  return hasLogin
}

const USERS = {
  async 'an https service'(ca) {
    const config = new ServiceConfig(
      Object.entries({
        listeners: 'https://127.0.0.1:0',
        'ssl.keystore.type': 'PEM',
        'ssl.keystore.key': key,
        'ssl.keystore.certificate.chain': identity.cert,
        'ssl.truststore.type': 'PEM',
        'ssl.truststore.certificates': ca,
        'ssl.client.auth': 'required',
      }),
    )
    const server = await createHttpServer(
      { config, log: silentLog, world: nodeServiceWorld },
      { bodyBytesMax: 1 },
    )
    onTestFinished(() => server.close())
    const { url } = await server.listen()
    return await get(`${url}/livez`, { ...identity, ca: root, verifyHostName: false }).then(
      Boolean,
      () => false,
    )
  },
  async 'the HTTP client'(ca) {
    const port = await listening(createHttpsServer(identity, (_request, response) => response.end()))
    return await get(`https://127.0.0.1:${port}`, { ca, verifyHostName: false }).then(Boolean, () => false)
  },
  PostgreSQL: (ca) => logsIn(connectPostgres, ca, { requestBytes: 8, agreement: 'S' }),
  MySQL: (ca) => logsIn(connectMysql, ca, { greeting: mysqlGreeting(), requestBytes: 36 }),
}

describe.each(Object.entries(USERS))('%s', (_name, trusts) => {
  it('trusts a chain by its root or by its issuing authority, and by nothing else', async () => {
    expect(new X509Certificate(intermediate).issuer).toBe('CN=root')
    expect([await trusts(root), await trusts(stranger + intermediate), await trusts(stranger)]).toEqual([
      true,
      true,
      false,
    ])
  })
})

describe('an intermediate authority', () => {
  const isAnchor = (ca) => contextOptionsOf({ ca }).ca.includes('TRUSTED')

  it('is checked by OpenSSL if the store has its issuer', () => {
    expect([isAnchor(intermediate), isAnchor(root + intermediate)]).toEqual([true, false])
  })

  it('is no anchor before or after its validity period', () => {
    const { validFrom, validTo } = new X509Certificate(intermediate)
    const now = vi.spyOn(Date, 'now')
    onTestFinished(() => now.mockRestore())
    for (const nowMs of [Date.parse(validFrom) - 1, Date.parse(validTo) + 1]) {
      now.mockReturnValue(nowMs)
      expect(isAnchor(intermediate)).toBe(false)
    }
  })

  it('is trusted only for its extended key usage', async () => {
    const keyUsage = vi
      .spyOn(X509Certificate.prototype, 'keyUsage', 'get')
      .mockReturnValue(['1.3.6.1.5.5.7.3.1'])
    onTestFinished(() => keyUsage.mockRestore())
    expect([await USERS.MySQL(intermediate), await USERS['an https service'](intermediate)]).toEqual([
      true,
      false,
    ])
  })
})

it('verifies servers although NODE_TLS_REJECT_UNAUTHORIZED is 0, also when it forwards credentials', async () => {
  vi.stubEnv('NODE_TLS_REJECT_UNAUTHORIZED', '0')
  onTestFinished(() => void vi.unstubAllEnvs())
  const received = vi.fn((_request, response) => response.end())
  const url = `https://127.0.0.1:${await listening(createHttpsServer(identity, received))}`

  await expect(get(url)).rejects.toThrow(/certificate/)
  await expect(get(url, { ca: root })).rejects.toThrow(/does not match/)
  const forwarder = new Forwarder(nodeHttpClient, {
    tls: { client: { ca: stranger, verifyHostName: false } },
  })
  await expect(forwarder.send(url, { method: 'PUT', url: '/', headers: {} }, [])).rejects.toThrow(
    /certificate/,
  )
  expect(received).not.toHaveBeenCalled()
})
