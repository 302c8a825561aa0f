import { X509Certificate } from 'node:crypto'
import { mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { openBrokerTls } from '../../../../src/broker/security/tls/broker-tls.ts'
import { emptyLayers } from '../../../../src/coordination/configs/resolve.ts'
import type { Clock } from '../../../../src/runtime/clock.ts'
import { type LogFields, silentLog } from '../../../../src/runtime/log.ts'
import { MetricsRegistry } from '../../../../src/runtime/metrics/metrics.ts'
import type { Connection } from '../../../../src/runtime/network.ts'
import { createNodeDisk } from '../../../../src/runtime/node/files/disk.ts'
import { nodeNetwork } from '../../../../src/runtime/node/network/network.ts'
import { nodeTls } from '../../../../src/runtime/node/tls/tls.ts'
import type { TlsClientOptions } from '../../../../src/runtime/tls.ts'
import {
  type CertificateOptions,
  createAuthority,
  issueCertificate,
} from '../../../../src/security/tls/certificates.ts'
import { accepted } from '../../config/support.ts'
import { metricLines } from '../../support/metric-values.ts'

const HOST = '127.0.0.1'
const DAY_MS = 86_400_000
const LOCATION = 'listener.name.ssl.ssl.keystore.location'
const nowMs = Date.now()
const authority = createAuthority({ name: 'authority', nowMs })
const successor = createAuthority({ name: 'successor', nowMs })

function store(options: Partial<CertificateOptions> = {}, issuer = authority): string {
  const { key, certificate } = issueCertificate(issuer, {
    name: 'node',
    nowMs,
    hosts: [HOST, 'a.test'],
    ...options,
  })
  return key + certificate
}

let directory: string
const path = (name: string): string => join(directory, name)
const write = (name: string, text: string): void => writeFileSync(path(name), text)

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'sluice-rotation-'))
  write('node.pem', store())
  write('ca.pem', authority.certificate)
})
afterEach(() => rmSync(directory, { recursive: true }))

/** A node of a cluster whose inter-broker listener requires certificates. The test runs its polls. */
async function open(overrides: Record<string, string> = {}) {
  const lines: string[] = []
  const record = (event: string, fields?: LogFields): void =>
    void lines.push(`${event}: ${fields?.reason ?? ''}`)
  const time = { aheadMs: 0, onPoll: (): void => {} }
  const clock: Clock = {
    wallMs: () => Date.now() + time.aheadMs,
    monotonicMs: () => 0,
    schedule(_delayMs, callback) {
      time.onPoll = callback
      return { cancel() {} }
    },
    endOfTurn() {},
  }
  const { config } = accepted({
    overrides: {
      listeners: `SSL://${HOST}:0`,
      'controller.quorum.voters': '1@a:1,2@b:1',
      'ssl.keystore.location': path('node.pem'),
      'ssl.truststore.location': path('ca.pem'),
      'ssl.client.auth': 'required',
      ...overrides,
    },
  })
  const metrics = new MetricsRegistry()
  const log = { ...silentLog, info: record, warn: record, error: record }
  const tls = await openBrokerTls(config, { clock, disk: createNodeDisk(), log, tls: nodeTls }, metrics)
  /** Connects a client, or by default the node itself, and returns the principal. */
  const handshake = async (client?: TlsClientOptions): Promise<string> => {
    const { promise: server, resolve } = Promise.withResolvers<Connection>()
    const listener = await nodeNetwork.listen(HOST, 0, resolve)
    const socket = await nodeNetwork.connect(HOST, listener.port, 5_000)
    try {
      const [session] = await Promise.all([
        tls.accept('SSL', await server, 5_000),
        client === undefined
          ? tls.connect(socket, HOST, 5_000)
          : nodeTls.connect(socket, HOST, client, 5_000),
      ])
      return session.principal
    } finally {
      socket.destroy()
      await listener.close()
    }
  }
  return {
    tls,
    time,
    lines,
    handshake,
    /** Returns the lines that were logged since the last call. */
    async poll(times = 4): Promise<string[]> {
      for (let count = 0; count < times; count++) time.onPoll()
      // A handshake waits for a replacement in flight.
      await handshake().catch(() => {})
      return lines.splice(0)
    },
    /** The lifetime of the certificate in use, which tells the generations apart. */
    days: () =>
      Math.round(
        (Number(/_seconds\{listener="SSL"\} (\d+)/.exec(metricLines(metrics))?.[1]) * 1_000 - nowMs) / DAY_MS,
      ),
  }
}

const RELOADED = [expect.stringContaining('Reloaded the TLS stores')]
const refused = (reason: string) => [
  expect.stringMatching(new RegExp(`^Refused the new TLS stores.*${reason}`)),
]

describe('a changed key store', () => {
  it('is loaded once it has stopped changing', async () => {
    const node = await open()
    const next = store({ validDays: 100 })
    write('node.pem', next.slice(0, 300))
    expect(await node.poll(1)).toEqual([])
    write('node.pem', next)
    expect([await node.poll(1), node.days()]).toEqual([[], 365])
    expect([await node.poll(), node.days()]).toEqual([RELOADED, 100])
    expect(await node.handshake()).toBe('User:CN=node')
  })

  it('is found behind a swapped symlink, as Kubernetes mounts secrets', async () => {
    for (const validDays of [100, 200]) {
      mkdirSync(path(`v${validDays}`))
      write(`v${validDays}/node.pem`, store({ validDays }))
    }
    symlinkSync('v100', path('..data'))
    symlinkSync('..data/node.pem', path('link.pem'))
    const node = await open({ 'ssl.keystore.location': path('link.pem') })
    symlinkSync('v200', path('..next'))
    renameSync(path('..next'), path('..data'))
    expect([await node.poll(), node.days()]).toEqual([RELOADED, 200])
  })

  it.each<[string, string | null]>([
    ['there is no such file', null],
    ['a PEM block is incomplete', store().slice(0, 300)],
    ['private key does not match', successor.key + authority.certificate],
    ['the certificate expired at', store({ nowMs: nowMs - 2 * DAY_MS, validDays: 1 })],
    ['other nodes would refuse the new certificate', store({ validDays: 9 }, successor)],
    ['is for CN=other instead of CN=node', store({ name: 'other', validDays: 9 })],
    ['no longer covers DNS:a.test', store({ hosts: [HOST], validDays: 9 })],
  ])('is refused and logged once if %s', async (reason, content) => {
    const node = await open()
    if (content === null) rmSync(path('node.pem'))
    else write('node.pem', content)
    expect([await node.poll(), await node.poll(), node.days()]).toEqual([refused(reason), [], 365])
    expect(await node.handshake()).toBe('User:CN=node')
    write('node.pem', store({ validDays: 100 }))
    expect([await node.poll(), node.days()]).toEqual([RELOADED, 100])
  })

  it('may change its names if the configs allow that', async () => {
    const node = await open({ 'ssl.allow.dn.changes': 'true', 'ssl.allow.san.changes': 'true' })
    write('node.pem', store({ name: 'other', hosts: [HOST] }))
    expect([await node.poll(), await node.handshake()]).toEqual([RELOADED, 'User:CN=other'])
  })

  it('is loaded when it becomes valid', async () => {
    const node = await open()
    write('node.pem', store({ validDays: 100 }))
    node.time.aheadMs = -DAY_MS
    expect(await node.poll()).toEqual(refused('is not valid before'))
    node.time.aheadMs = 0
    expect([await node.poll(), node.days()]).toEqual([RELOADED, 100])
  })
})

it('changes the authority in three steps, and refuses to skip one', async () => {
  const node = await open()
  write('ca.pem', successor.certificate)
  expect(await node.poll()).toEqual(refused('would refuse the certificates of other nodes'))
  write('ca.pem', authority.certificate + successor.certificate)
  expect(await node.poll()).toEqual(RELOADED)
  write('node.pem', store({}, successor))
  expect(await node.poll()).toEqual(RELOADED)
  write('ca.pem', successor.certificate)
  expect([await node.poll(), await node.handshake()]).toEqual([RELOADED, 'User:CN=node'])
  const { certificate: cert, key } = issueCertificate(authority, { name: 'old', nowMs })
  await expect(node.handshake({ cert, key, ca: successor.certificate })).rejects.toMatchObject({
    code: 'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
  })
})

describe('listeners that share a store', () => {
  const withClients = (configs = {}) =>
    open({
      listeners: `SSL://${HOST}:0,CLIENT://${HOST}:1`,
      'listener.security.protocol.map': 'SSL:SSL,CLIENT:SSL,CONTROLLER:PLAINTEXT',
      'inter.broker.listener.name': 'SSL',
      ...configs,
    })
  const outcomes = async (node, count) => {
    const lines = await node.poll()
    await expect.poll(() => lines.length + node.lines.length).toBe(count)
    return [...lines, ...node.lines.splice(0)].map((line) => line.split(' ')[0]).sort()
  }

  it('refuse and accept a certificate together', async () => {
    const node = await withClients()
    write('node.pem', store({}, successor))
    expect(await outcomes(node, 2)).toEqual(['Refused', 'Refused'])
    expect(new Set(node.tls.refusals).size).toBe(1)
    write('node.pem', store())
    expect(await outcomes(node, 2)).toEqual(['Reloaded', 'Reloaded'])
    expect(node.tls.refusals).toEqual([])
  })

  it('do not hold up a certificate that only one of them has', async () => {
    write('client.pem', store())
    const node = await withClients({ 'listener.name.client.ssl.keystore.location': path('client.pem') })
    write('node.pem', store({}, successor))
    write('client.pem', store({}, successor))
    expect(await outcomes(node, 2)).toEqual(['Refused', 'Reloaded'])
  })

  it("do not keep a new authority from the nodes because of a client listener's own store", async () => {
    write('client.pem', store())
    const node = await withClients({ 'listener.name.client.ssl.keystore.location': path('client.pem') })
    write('client.pem', 'incomplete')
    write('ca.pem', authority.certificate + successor.certificate)
    expect(await outcomes(node, 2)).toEqual(['Refused', 'Reloaded'])
  })

  it('load it once the listener that refused has been corrected', async () => {
    write('client-ca.pem', authority.certificate)
    const node = await withClients({ 'listener.name.client.ssl.truststore.location': path('client-ca.pem') })
    write('client-ca.pem', 'incomplete')
    write('node.pem', store())
    expect(await outcomes(node, 2)).toEqual(['Refused', 'Refused'])
    write('client-ca.pem', authority.certificate)
    expect(await outcomes(node, 1)).toEqual(['Reloaded'])
    expect(await outcomes(node, 1)).toEqual(['Reloaded'])
    expect(node.tls.refusals).toEqual([])
  })
})

describe('expiry', () => {
  it('is warned of daily in the last 30 days', async () => {
    const node = await open()
    const warningsAt = (days: number): Promise<string[]> => {
      node.time.aheadMs = days * DAY_MS
      return node.poll()
    }
    const soon = [expect.stringContaining('expires soon')]
    expect([
      await warningsAt(334),
      await warningsAt(336),
      await warningsAt(336.5),
      await warningsAt(337),
    ]).toEqual([[], soon, [], soon])
  })

  it('counts the authority, if that expires first', async () => {
    write('node.pem', store({ validDays: 9_000 }))
    expect((await open()).days()).toBe(3_650)
  })

  it('does not prevent a start or the renewal', async () => {
    write('node.pem', store({ nowMs: nowMs - 2 * DAY_MS, validDays: 1 }))
    const node = await open()
    expect(await node.poll()).toEqual([expect.stringContaining('has expired')])
    write('node.pem', store())
    expect([await node.poll(), await node.handshake()]).toEqual([RELOADED, 'User:CN=node'])
  })
})

describe('dynamic configs', () => {
  const layers = (location: string) => ({ ...emptyLayers, dynamic: new Map([[LOCATION, path(location)]]) })

  it('replace the static store until they are deleted', async () => {
    const node = await open()
    write('next.pem', store({ validDays: 100 }))
    expect(await node.tls.validate(new Map([[LOCATION, path('next.pem')]]))).toBeNull()
    node.tls.follow(layers('next.pem'))
    expect([await node.poll(), node.days()]).toEqual([RELOADED, 100])
    node.tls.follow(emptyLayers)
    expect([await node.poll(), node.days()]).toEqual([RELOADED, 365])
  })

  it('are checked like a changed file, except at startup', async () => {
    write('other.pem', store({ name: 'other' }))
    const [running, starting] = [await open(), await open()]
    expect(await running.tls.validate(new Map([[LOCATION, path('other.pem')]]))).toContain(
      'ssl.allow.dn.changes',
    )
    running.tls.follow(layers('other.pem'))
    starting.tls.follow(layers('other.pem'), true)
    expect([await running.handshake(), await starting.handshake()]).toEqual(['User:CN=node', 'User:CN=other'])
  })

  it('are refused for a listener without TLS', async () => {
    const changes = new Map([['listener.name.controller.ssl.keystore.location', '/new.pem']])
    expect(await (await open()).tls.validate(changes)).toContain('names no TLS listener of broker 1')
  })
})

it('maps principals, and closes a connection that no rule matches', async () => {
  const node = await open({
    'ssl.client.auth': 'requested',
    'ssl.principal.mapping.rules': 'RULE:^CN=app-(.*)$/$1/U',
  })
  const ca = authority.certificate
  const { certificate: cert, key } = issueCertificate(authority, { name: 'app-billing', nowMs })
  expect(await node.handshake({ ca, cert, key })).toBe('User:BILLING')
  expect(await node.handshake({ ca })).toBe('User:ANONYMOUS')
  await expect(node.handshake()).rejects.toThrow(
    /no rule of ssl.principal.mapping.rules matches CN=node|closed/,
  )
})

it('refuses to start if brokers would not trust each other', async () => {
  write('ca.pem', successor.certificate)
  await expect(open()).rejects.toThrow('listener SSL: brokers with these stores cannot connect to each other')
})

describe('a quorum without an authorizer', () => {
  async function openQuorum(overrides: Record<string, string>) {
    const node = await open({ 'listener.security.protocol.map': 'SSL:SSL,CONTROLLER:SSL', ...overrides })
    const quorum = node.tls.forQuorum({ audit: { loginFailed() {} }, mayActAsNode: () => true })
    const admits = (name: string) => quorum?.admits(new X509Certificate(store({ name })).raw, HOST)
    return { admits, warnings: node.lines.filter((line) => line.includes('shares its trust store')) }
  }

  it('admits only super users, if the node is one', async () => {
    const { admits, warnings } = await openQuorum({ 'super.users': 'User:CN=node;User:CN=other-node' })
    expect(['node', 'other-node', 'client'].map(admits)).toEqual([true, true, false])
    expect(warnings).toEqual([])
  })

  it.each([{}, { 'super.users': 'User:admin' }])('warns of a shared trust store with %j', async (configs) => {
    const { admits, warnings } = await openQuorum(configs)
    expect(admits('other-node')).toBe(true)
    expect(warnings).toHaveLength(1)
  })

  it('does not warn if it has a trust store of its own', async () => {
    write('quorum-ca.pem', authority.certificate)
    const configs = { 'listener.name.controller.ssl.truststore.location': path('quorum-ca.pem') }
    expect((await openQuorum(configs)).warnings).toEqual([])
  })
})
