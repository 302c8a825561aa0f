/** Broker processes with mutual TLS in the quorum form a cluster and reject untrusted nodes. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { setFlags, spawnSluice } from '../support/sluice.ts'
import { BrokerCluster } from './support/broker-cluster.ts'
import { Authority, type Certificate } from './support/certificates.ts'
import { freePort } from './support/free-port.ts'
import { kafkaOf } from './support/kafkajs-client.ts'

const SECURE = {
  'listener.security.protocol.map': 'CONTROLLER:SSL,PLAINTEXT:PLAINTEXT',
  'ssl.client.auth': 'required',
}

let directory: string
let authority: Authority
let strangers: Authority
let cluster: BrokerCluster

function storesOf({ store }: Certificate, trusted: Authority): Readonly<Record<string, string>> {
  return {
    ...SECURE,
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.location': store,
    'ssl.truststore.type': 'PEM',
    'ssl.truststore.location': trusted.certificate,
  }
}

/** Inline PEM configs with an encrypted key. */
function inlineOf(issued: Certificate): Readonly<Record<string, string>> {
  return {
    ...SECURE,
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.key': readFileSync(authority.encrypted(issued, 'secret'), 'utf8'),
    'ssl.keystore.certificate.chain': readFileSync(issued.certificate, 'utf8'),
    'ssl.key.password': 'secret',
    'ssl.truststore.type': 'PEM',
    'ssl.truststore.certificates': readFileSync(authority.certificate, 'utf8'),
  }
}

/** Starts a node that should be rejected, and returns its output once it matches. */
async function outputUntil(words: RegExp, settings: Readonly<Record<string, string>>): Promise<string> {
  const port = await freePort()
  const quorum = [1, 2, 3].map((node) => `${node}@${cluster.quorumAddressOf(node)}`)
  await using node = spawnSluice([
    ...['start', '--node-id', '9', '--quorum', quorum.join(',')],
    ...['--listen', `127.0.0.1:${port}`, '--data-dir', join(directory, String(port)), ...setFlags(settings)],
  ])
  await node.printed(words)
  return node.stderr()
}

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'sluice-tls-'))
  authority = new Authority()
  strangers = new Authority()
  cluster = await BrokerCluster.start({
    settingsOf: (node) => {
      const issued = authority.issue(`node-${node}`)
      return node === 2 ? inlineOf(issued) : storesOf(issued, authority)
    },
  })
}, 60_000)

afterAll(async () => {
  await cluster.close()
  authority.remove()
  strangers.remove()
  rmSync(directory, { recursive: true, force: true })
})

describe('three nodes with TLS in the quorum', () => {
  test('form a cluster and accept a fourth node with a valid certificate', async () => {
    expect(await cluster.addNode()).toBe(4)
    const admin = kafkaOf(cluster).admin()
    await admin.connect()
    await admin.createTopics({ topics: [{ topic: 'secure', numPartitions: 1, replicationFactor: 3 }] })
    const { brokers } = await admin.describeCluster()
    expect(brokers.map(({ nodeId }) => nodeId).sort()).toEqual([1, 2, 3, 4])
    await admin.disconnect()
    const producer = kafkaOf(cluster).producer()
    await producer.connect()
    const [sent] = await producer.send({ topic: 'secure', acks: -1, messages: [{ value: 'kept' }] })
    expect(sent?.errorCode).toBe(0)
    await producer.disconnect()
  })

  test('reject a node without TLS, which logs the reason', async () => {
    const words = /If it uses TLS, enable TLS on this node/
    expect(await outputUntil(words, {})).toMatch(words)
  })

  test('reject a certificate from another CA, and that node logs the reason', async () => {
    const words = /Check that it trusts this node's certificate/
    expect(await outputUntil(words, storesOf(strangers.issue('stranger'), authority))).toMatch(words)
  })

  test('are rejected by a node that does not trust them', async () => {
    const words = /the peer's certificate is not trusted/
    expect(await outputUntil(words, storesOf(strangers.issue('doubter'), strangers))).toMatch(words)
  })

  test('are not joined by a node whose store is missing, which exits', async () => {
    const settings = {
      ...storesOf(authority.issue('lost'), authority),
      'ssl.keystore.location': '/no/node.pem',
    }
    expect(await outputUntil(/no such file/, settings)).toContain(
      'Cannot set up TLS for listener CONTROLLER: ssl.keystore.location: cannot use /no/node.pem: there is no such file',
    )
  })
})
