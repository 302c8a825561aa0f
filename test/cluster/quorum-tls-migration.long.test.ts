/** A running cluster moves its quorum from PLAINTEXT to TLS in three rolling restarts, as docs/tls.md describes. */
import { connect } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { createAuthority, issueCertificate } from '../../src/security/tls/certificates.ts'
import { BrokerCluster } from './support/broker-cluster.ts'
import { kafkaOf } from './support/kafkajs-client.ts'
import { NumberedLoad, numbersTo, valuesOf, whole } from './support/numbered-load.ts'

/** Whether the port responds to HTTP/2 in plaintext. */
function servesPlaintext(address: string): Promise<boolean> {
  const [host = '', port] = address.split(':')
  const socket = connect(Number(port), host).on('error', () => {})
  socket.write('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n')
  return new Promise<boolean>((resolve) => {
    socket.on('data', () => resolve(true)).on('close', () => resolve(false))
  }).finally(() => socket.destroy())
}

test('the quorum commits at every step, and ends without plaintext', { timeout: 180_000 }, async () => {
  const nowMs = Date.now()
  const authority = createAuthority({ name: 'authority', nowMs })
  const { key, certificate } = issueCertificate(authority, { name: 'node', nowMs, hosts: ['127.0.0.1'] })
  const settings = new Map<number, Record<string, string>>()
  const cluster = await BrokerCluster.start({ settingsOf: (node) => settings.get(node) ?? {} })
  onTestFinished(() => cluster.close())
  const kafka = kafkaOf(cluster)
  const create = async (topic: string, replicationFactor: number): Promise<void> => {
    const admin = kafka.admin()
    await admin.createTopics({ topics: [{ topic, numPartitions: 1, replicationFactor }] })
    await admin.disconnect()
  }
  await create('orders', 3)
  const load = new NumberedLoad(kafka, 'orders')
  for (const mode of ['allow', 'prefer', 'require']) {
    for (const node of [1, 2, 3]) {
      settings.set(node, {
        'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:SSL',
        'controller.quorum.tls.mode': mode,
        'ssl.keystore.key': key,
        'ssl.keystore.certificate.chain': certificate,
        'ssl.truststore.certificates': authority.certificate,
      })
      await cluster.kill(node, 'SIGTERM')
      // While node 2 is down, the majority consists of two nodes in different modes.
      if (node === 2) await create(mode, 2)
      await cluster.startNode(node)
      await whole(kafka, 'orders')
      await load.more(10)
    }
    expect(await servesPlaintext(cluster.quorumAddressOf(1))).toBe(mode !== 'require')
  }
  const acknowledged = await load.stop()
  expect(await valuesOf(kafka, 'orders', acknowledged)).toEqual(numbersTo(acknowledged))
})
