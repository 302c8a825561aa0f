/**
 * Measures the cost of TLS and of ACLs, and how closely quotas hold. Linux only.
 *
 *   npm run bench -- security tls --files DIR [--peer PORT/PID]
 *   npm run bench -- security acls
 *   npm run bench -- security quotas
 *
 * `tls` keeps `ca.pem` and `node.pem` in DIR. Give the peer the same `node.pem` on an SSL listener.
 */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import kafkajs from 'kafkajs'
import { alterClientQuotas } from '../../src/protocol/messages/alter-client-quotas.ts'
import { createAcls } from '../../src/protocol/messages/create-acls.ts'
import { createAuthority, issueCertificate } from '../../src/security/tls/certificates.ts'
import { startBroker } from '../../test/cluster/support/broker-process.ts'
import { kafkaOf } from '../../test/cluster/support/kafkajs-client.ts'
import { RawConnection } from '../../test/cluster/support/raw-connection.ts'
import { batchOf, createTopic, produceTo } from '../../test/cluster/support/raw-requests.ts'
import { pause, textArgument } from '../../test/faults/support/script.ts'
import { cpuSeconds } from '../../test/support/process-usage.ts'
import { median } from '../support/percentile.ts'

const ROUNDS = 3
/** Neither broker syncs, so that the disk does not hide the difference. */
const NO_SYNC = { 'log.flush.interval.ms': '3600000' }
const largeMessages = Array.from({ length: 50 }, () => ({ value: Buffer.alloc(10_000, 'x') }))
const LARGE_BYTES = 500_000

async function cpuSecondsOf(pid: number, work: () => Promise<unknown>): Promise<number> {
  const before = cpuSeconds(pid)
  await work()
  return cpuSeconds(pid) - before
}

/** Calls `onBytes` with the size of each batch's values, until it returns true. */
async function consume(kafka, topic: string, onBytes: (sizeBytes: number) => boolean): Promise<void> {
  const consumer = kafka.consumer({ groupId: topic })
  const { promise, resolve } = Promise.withResolvers<void>()
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({ eachBatch: async ({ batch }) => onBytes(batch.messages.length * 10_000) && resolve() })
  await promise
  await consumer.disconnect()
}

async function tls(): Promise<void> {
  const directory = textArgument('files') ?? 'bench-tls'
  const [ca, node] = [join(directory, 'ca.pem'), join(directory, 'node.pem')]
  if (!existsSync(ca)) {
    const authority = createAuthority({ name: 'bench', nowMs: Date.now() })
    const { key, certificate } = issueCertificate(authority, {
      name: 'node',
      hosts: ['127.0.0.1'],
      nowMs: Date.now(),
    })
    mkdirSync(directory, { recursive: true })
    writeFileSync(ca, authority.certificate)
    writeFileSync(node, key + certificate)
  }
  const stores = {
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.location': node,
    'ssl.truststore.type': 'PEM',
    'ssl.truststore.location': ca,
  }
  const protocols = { 'listener.security.protocol.map': 'PLAINTEXT:SSL,CONTROLLER:PLAINTEXT' }
  const broker = await startBroker({ settings: { ...NO_SYNC, ...stores, ...protocols } })
  const sides = {
    sluice: [broker.port, broker.process.pid],
    peer: textArgument('peer')?.split('/').map(Number),
  }
  for (const [name, side] of Object.entries(sides)) {
    if (side === undefined) continue
    const [port, pid] = side
    const kafka = new kafkajs.Kafka({
      brokers: [`127.0.0.1:${port}`],
      ssl: { ca: readFileSync(ca) },
      logLevel: 0,
    })
    const [admin, producer] = [kafka.admin(), kafka.producer()]
    await producer.connect()
    const [produced, fetched] = [[], []]
    // The first round warms up.
    for (let round = 0; round <= ROUNDS; round++) {
      const topic = `tls-${Date.now()}`
      await admin.createTopics({ topics: [{ topic, numPartitions: 1 }] })
      const sendGigabyte = async () => {
        for (let bytes = 0; bytes < 1e9; bytes += LARGE_BYTES)
          await producer.send({ topic, acks: 1, messages: largeMessages })
      }
      let left = 1e9
      const take = (sizeBytes: number) => {
        left -= sizeBytes
        return left <= 0
      }
      produced.push(await cpuSecondsOf(pid, sendGigabyte))
      fetched.push(await cpuSecondsOf(pid, () => consume(kafka, topic, take)))
      await admin.deleteTopics({ topics: [topic] })
    }
    console.log(
      `${name}: broker CPU s/GB: produce ${median(produced.slice(1))}, fetch ${median(fetched.slice(1))}`,
    )
    await Promise.all([admin.disconnect(), producer.disconnect()])
  }
  await broker.close()
}

/** Small requests, because the cost of a check does not depend on the size. */
async function acls(): Promise<void> {
  const authorizer = {
    'authorizer.class.name': 'StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true',
  }
  const sides = []
  for (const settings of [{}, authorizer]) {
    const broker = await startBroker({ settings: { ...NO_SYNC, ...settings } })
    const raw = await RawConnection.open(broker.port)
    await createTopic(raw, 'topic-0')
    sides.push({ broker, raw, seconds: [] })
  }
  const creations = Array.from({ length: 10_000 }, (_, index) => ({
    resourceType: 2,
    resourceName: `topic-${index >> 2}`,
    resourcePatternType: 3 + (index % 2),
    principal: index % 4 === 3 ? 'User:ANONYMOUS' : `User:other-${index}`,
    host: '*',
    operation: 4,
    permissionType: 3,
  }))
  const { results } = await sides[1].raw.request(createAcls, 3, { creations })
  if (results.some(({ errorCode }) => errorCode !== 0)) throw new Error('The ACLs were refused')
  const batch = batchOf(Array(10).fill('x'.repeat(100)))
  const REQUESTS = 30_000
  for (let round = 0; round <= ROUNDS; round++)
    for (const { broker, raw, seconds } of sides) {
      const send = async () => {
        for (let count = 0; count < REQUESTS / 5; count++)
          if ((await produceTo(raw, 'topic-0', batch, { acks: 1 })).errorCode !== 0)
            throw new Error('A write failed')
      }
      seconds.push(await cpuSecondsOf(broker.process.pid, () => Promise.all(Array.from({ length: 5 }, send))))
    }
  for (const [index, { broker, raw, seconds }] of sides.entries()) {
    const micros = seconds.slice(1).map((value) => Math.round((value / REQUESTS) * 1e7) / 10)
    console.log(
      `${['no authorizer', '10,000 ACLs'][index]}: broker CPU µs per request: ${median(micros)} of ${micros.join(', ')}`,
    )
    raw.close()
    await broker.close()
  }
}

async function quotas(): Promise<void> {
  const RATE = 2_000_000
  const broker = await startBroker()
  const raw = await RawConnection.open(broker.port)
  const ops = ['producer_byte_rate', 'consumer_byte_rate'].map((key) => ({
    key,
    value: key.startsWith('p') ? RATE : RATE / 2,
    remove: false,
  }))
  await raw.request(alterClientQuotas, 1, {
    entries: [{ entity: [{ entityType: 'user', entityName: null }], ops }],
    validateOnly: false,
  })
  await createTopic(raw, 'limited')
  const kafka = kafkaOf(broker)
  const bytes = { produced: 0, fetched: 0 }
  let isDone = false
  const produce = async () => {
    const producer = kafka.producer()
    await producer.connect()
    while (!isDone) {
      await producer.send({ topic: 'limited', messages: largeMessages.slice(0, 10) })
      bytes.produced += 100_000
    }
    await producer.disconnect()
  }
  const count = (sizeBytes: number) => {
    bytes.fetched += sizeBytes
    return isDone
  }
  const clients = [produce(), produce(), consume(kafka, 'limited', count)]
  // The burst passes first.
  await pause(10_000)
  const shares = { produced: [], fetched: [] }
  for (let round = 0; round < ROUNDS; round++) {
    const before = { ...bytes }
    await pause(20_000)
    shares.produced.push((bytes.produced - before.produced) / 20 / RATE)
    shares.fetched.push((bytes.fetched - before.fetched) / 20 / (RATE / 2))
  }
  console.log(
    `share of the quota: two producers ${median(shares.produced)}, one consumer ${median(shares.fetched)}`,
  )
  isDone = true
  await Promise.all(clients)
  raw.close()
  await broker.close()
}

await { tls, acls, quotas }[process.argv[2]]()
