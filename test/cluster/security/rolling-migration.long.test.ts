/** A running PLAINTEXT cluster becomes fully secured in three rolling restarts, as docs/secure/security.md describes. */
import { connect } from 'node:net'
import kafkajs from 'kafkajs'
import { expect, onTestFinished, test } from 'vitest'
import { createAuthority, issueCertificate } from '../../../src/security/tls/certificates.ts'
import { BrokerCluster } from '../support/broker-cluster.ts'
import { freePort } from '../support/free-port.ts'
import { kafkaOf } from '../support/kafkajs-client.ts'
import { NumberedLoad, numbersTo, valuesOf, whole } from '../support/numbered-load.ts'

/** Whether the port responds to HTTP/2 in plaintext. */
function servesPlaintext(address: string): Promise<boolean> {
  const [host = '', port] = address.split(':')
  const socket = connect(Number(port), host).on('error', () => {})
  socket.write('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n')
  return new Promise<boolean>((resolve) => {
    socket.on('data', () => resolve(true)).on('close', () => resolve(false))
  }).finally(() => socket.destroy())
}

const nowMs = Date.now()
const authority = createAuthority({ name: 'authority', nowMs })
const { key, certificate } = issueCertificate(authority, { name: 'node', nowMs, hosts: ['127.0.0.1'] })

function configsOf(round: number, ports: { plain: number; client: number; replication: number }) {
  const secured = `CLIENT://127.0.0.1:${ports.client},REPLICATION://127.0.0.1:${ports.replication}`
  return {
    listeners: round < 3 ? `PLAINTEXT://127.0.0.1:${ports.plain},${secured}` : secured,
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CLIENT:SASL_SSL,REPLICATION:SSL,CONTROLLER:SSL',
    'inter.broker.listener.name': round < 2 ? 'PLAINTEXT' : 'REPLICATION',
    'controller.quorum.tls.mode': ['allow', 'prefer', 'require'][round - 1],
    'super.users': `User:admin;User:CN=node${round < 3 ? ';User:ANONYMOUS' : ''}`,
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'sasl.enabled.mechanisms': 'SCRAM-SHA-512',
    'sasl.scram.initial.users': 'SCRAM-SHA-512=[name=admin,password=secret]',
    'listener.name.replication.ssl.client.auth': 'required',
    'ssl.keystore.key': key,
    'ssl.keystore.certificate.chain': certificate,
    'ssl.truststore.certificates': authority.certificate,
  }
}

test('clients keep working at every step, and no plaintext remains', { timeout: 180_000 }, async () => {
  const settings = new Map<number, Record<string, string>>()
  const cluster = await BrokerCluster.start({ settingsOf: (node) => settings.get(node) ?? {} })
  onTestFinished(() => cluster.close())
  const ports = []
  for (const node of [1, 2, 3])
    ports[node] = { plain: cluster.portOf(node), client: await freePort(), replication: await freePort() }
  const secured = new kafkajs.Kafka({
    brokers: ports.flatMap(({ client }) => `127.0.0.1:${client}`),
    ssl: { ca: authority.certificate },
    sasl: { mechanism: 'scram-sha-512', username: 'admin', password: 'secret' },
    logLevel: kafkajs.logLevel.NOTHING,
  })
  const create = async (kafka, topic: string, replicationFactor: number): Promise<void> => {
    const admin = kafka.admin()
    await admin.createTopics({ topics: [{ topic, numPartitions: 1, replicationFactor }] })
    await admin.disconnect()
  }
  for (const [kafka, topic, rounds] of [
    [kafkaOf(cluster), 'before', [1, 2]],
    [secured, 'after', [3]],
  ]) {
    await create(kafka, topic, 3)
    const load = new NumberedLoad(kafka, topic)
    for (const round of rounds) {
      for (const node of [1, 2, 3]) {
        settings.set(node, configsOf(round, ports[node]))
        await cluster.kill(node, 'SIGTERM')
        // While node 2 is down, the majority consists of two nodes in different rounds.
        if (node === 2) await create(kafka, `round-${round}`, 2)
        await cluster.startNode(node)
        await whole(kafka, topic)
        await load.more(10)
      }
      expect(await servesPlaintext(cluster.quorumAddressOf(1))).toBe(round < 3)
    }
    const acknowledged = await load.stop()
    expect(await valuesOf(secured, topic, acknowledged)).toEqual(numbersTo(acknowledged))
  }
})
