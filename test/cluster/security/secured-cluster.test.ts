/** Three brokers that require SASL_SSL and ACLs of clients and of each other, with sessions that expire quickly. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import kafkajs from 'kafkajs'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { createAuthority, issueCertificate } from '../../../src/security/tls/certificates.ts'
import { BrokerCluster } from '../support/broker-cluster.ts'
import { readTopic } from '../support/kafkajs-client.ts'

const { AclOperationTypes, AclPermissionTypes, AclResourceTypes, ResourcePatternTypes } = kafkajs
const SESSION_MS = 4_000
const authority = createAuthority({ name: 'test', nowMs: Date.now() })
const directory = mkdtempSync(join(tmpdir(), 'sluice-secured-'))

let cluster: BrokerCluster
beforeAll(async () => {
  const { key, certificate } = issueCertificate(authority, {
    name: 'node',
    hosts: ['127.0.0.1'],
    nowMs: Date.now(),
  })
  writeFileSync(join(directory, 'node.pem'), key + certificate)
  writeFileSync(join(directory, 'ca.pem'), authority.certificate)
  cluster = await BrokerCluster.start({
    settings: {
      'listener.security.protocol.map': 'PLAINTEXT:SASL_SSL,CONTROLLER:SSL',
      'inter.broker.listener.name': 'PLAINTEXT',
      'ssl.keystore.type': 'PEM',
      'ssl.keystore.location': join(directory, 'node.pem'),
      'ssl.truststore.type': 'PEM',
      'ssl.truststore.location': join(directory, 'ca.pem'),
      'sasl.enabled.mechanisms': 'SCRAM-SHA-256',
      'listener.name.plaintext.scram-sha-256.sasl.jaas.config':
        'org.apache.kafka.common.security.scram.ScramLoginModule required username="node" password="node-secret";',
      'sasl.scram.initial.users': ['node', 'admin', 'app']
        .map((name) => `SCRAM-SHA-256=[name=${name},password=${name}-secret]`)
        .join(';'),
      'connections.max.reauth.ms': String(SESSION_MS),
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:node;User:CN=node;User:admin',
      'offsets.topic.num.partitions': '1',
      'transaction.state.log.num.partitions': '1',
    },
  })
})
afterAll(async () => {
  await cluster.close()
  rmSync(directory, { recursive: true })
})

function kafkaAs(username: string, brokers = cluster.bootstrap) {
  return new kafkajs.Kafka({
    brokers: brokers.split(','),
    ssl: { ca: authority.certificate },
    sasl: { mechanism: 'scram-sha-256', username, password: `${username}-secret` },
    reauthenticationThreshold: SESSION_MS / 2,
    logLevel: kafkajs.logLevel.NOTHING,
  })
}

const logs = () => cluster.runningNodes.map((node) => cluster.node(node).errors()).join('')

it('replicates and commits transactions across the expiry of sessions', async () => {
  const admin = kafkaAs('admin').admin()
  await admin.createTopics({ topics: [{ topic: 'orders', numPartitions: 3 }] })
  const producer = kafkaAs('admin').producer({ transactionalId: 'orders' })
  await producer.connect()
  let sent = 0
  for (const untilMs = Date.now() + 1.5 * SESSION_MS; Date.now() < untilMs; sent += 3) {
    const transaction = await producer.transaction()
    await transaction.send({
      topic: 'orders',
      messages: [0, 1, 2].map((partition) => ({ partition, value: 'x' })),
    })
    await transaction.commit()
  }
  expect(await readTopic(kafkaAs('admin'), 'orders', sent)).toHaveLength(sent)
  const { topics } = await admin.fetchTopicMetadata({ topics: ['orders'] })
  expect(topics[0].partitions.map(({ isr }) => isr.length)).toEqual([3, 3, 3])
  expect(logs()).not.toMatch(/User:node.*session expired/)
  await Promise.all([producer.disconnect(), admin.disconnect()])
})

it('authorizes a request for the controller as its client, and names the missing ACL', async () => {
  const [app, admin] = [kafkaAs('app').admin(), kafkaAs('admin').admin()]
  const create = () => app.createTopics({ topics: [{ topic: 'app-events' }], waitForLeaders: false })
  await expect(create()).rejects.toMatchObject({ errors: [{ type: 'TOPIC_AUTHORIZATION_FAILED' }] })
  await expect
    .poll(logs)
    .toMatch(/"principal":"User:app".*"operation":"CREATE".*"resource":"Topic:app-events"/)
  await admin.createAcls({
    acl: [
      {
        principal: 'User:app',
        host: '*',
        operation: AclOperationTypes.CREATE,
        permissionType: AclPermissionTypes.ALLOW,
        resourceType: AclResourceTypes.TOPIC,
        resourceName: 'app-',
        resourcePatternType: ResourcePatternTypes.PREFIXED,
      },
    ],
  })
  expect(await create()).toBe(true)
  await expect.poll(logs).toMatch(/"audit":"change","principal":"User:app".*topic app-events/)
  expect(logs()).not.toContain('-secret')
  await Promise.all([app.disconnect(), admin.disconnect()])
})
