/** Stock kafkajs produces and runs a group from outside, through `kubectl port-forward` and through one Service. `run` starts this. */
import assert from 'node:assert/strict'
import kafkajs, { type KafkaConfig } from 'kafkajs'
import { until } from '../support/wait.ts'
import { externalClient, Load, PARTITIONS, TOPIC, timeStep } from './load.ts'
import { HOST, Release, SMALL } from './release.ts'

const NODE_PORT = 30_090
const RECORDS_PER_PARTITION = 20

const release = await Release.create('connect')
const values = {
  resources: SMALL,
  security: { enabled: true },
  services: { console: { enabled: false } },
  apply: { file: { topics: [{ name: TOPIC, partitions: PARTITIONS }] } },
}
let login: Partial<KafkaConfig>

async function install(): Promise<void> {
  await release.deploy({ ...values, shared: { enabled: true } })
  login = {
    ssl: { ca: (await release.get('configmap', 'sluice-ca-certificate')).data['ca.crt'] },
    sasl: {
      mechanism: 'scram-sha-512',
      username: 'admin',
      password: await release.secret('sluice-passwords', 'admin'),
    },
  }
}

/** Every broker leads some of the partitions, and the forward reaches only one pod. */
async function roundTrip(service: string, clientId: string): Promise<void> {
  const forward = await release.forward(service)
  const kafka = new kafkajs.Kafka({
    clientId,
    brokers: ['localhost:9092'],
    logLevel: kafkajs.logLevel.NOTHING,
    ...login,
  })
  const messages = Array.from({ length: PARTITIONS * RECORDS_PER_PARTITION }, (_, index) => ({
    partition: index % PARTITIONS,
    value: `${service} ${index}`,
  }))
  const producer = kafka.producer()
  const consumer = kafka.consumer({ groupId: service, maxWaitTimeInMs: 500 })
  const missing = new Set(messages.map(({ value }) => value))
  try {
    await producer.connect()
    await producer.send({ topic: TOPIC, messages })
    await consumer.subscribe({ topic: TOPIC, fromBeginning: true })
    await consumer.run({ eachMessage: async ({ message }) => void missing.delete(String(message.value)) })
    await until('the group has read every record', 120_000, () => missing.size === 0)
  } finally {
    await Promise.all([producer.disconnect(), consumer.disconnect()])
    await forward.kill('SIGTERM')
  }

  const lags = (await release.sluice('group', 'describe', service, '--output', 'json')).match(/"lag": ?\d+/g)
  assert.deepEqual(
    lags.map((text) => Number(text.split(':')[1])),
    Array(PARTITIONS).fill(0),
  )
}

async function loseBrokerBehindNodePort(): Promise<void> {
  await release.deploy({
    ...values,
    shared: { enabled: true, type: 'NodePort', host: HOST, port: NODE_PORT },
  })
  const load = new Load(externalClient({ ...login, brokers: [`${HOST}:${NODE_PORT}`] }))
  await load.takeLongestGapMs()
  for (const id of [0, 1, 2])
    await timeStep(
      `Deleted pod ${id}`,
      () => release.kubectl('delete', 'pod', `sluice-${id}`).then(() => release.untilHealthy()),
      load,
    )
  console.log(`All ${await load.verify()} acknowledged records were read`)
}

await timeStep('Install', install)
await timeStep('Forward the shared Service', () => roundTrip('sluice-shared', 'laptop'))
await timeStep('A NodePort', loseBrokerBehindNodePort)
await timeStep('Forward the usual Service', () => roundTrip('sluice', 'laptop;sluice.address=localhost:9092'))
await release.uninstall()
console.log('OK: kafkajs produced and consumed through one address')
