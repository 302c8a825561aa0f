/** Installs, upgrades, breaks and scales the chart, while a client outside the cluster writes. `run` starts this. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { get } from 'node:https'
import { text } from 'node:stream/consumers'
import { connect } from 'node:tls'
import type { Kafka } from 'kafkajs'
import { externalClient, Load, PARTITIONS, PORTS, TOPIC, timeStep } from './load.ts'
import { eventually, HOST, Release, SMALL } from './release.ts'

const PASSWORD = 'billing-secret'

const release = await Release.create('secure')
let values: object = {
  security: { enabled: true },
  external: { enabled: true, host: HOST },
  racks: { enabled: true },
  resources: SMALL,
  apply: {
    secret: 'users',
    file: {
      topics: [{ name: TOPIC, partitions: PARTITIONS }],
      // biome-ignore lint/suspicious/noTemplateCurlyInString: a placeholder of `sluice apply`
      users: [{ name: 'billing', password: '${env:BILLING}' }],
      acls: [{ principal: 'billing', topic: TOPIC, group: 'billing', roles: ['producer', 'consumer'] }],
    },
  },
}
let load: Load | undefined
let ca = ''

const step = (title: string, run: () => Promise<unknown>) => timeStep(title, run, load)

async function upgrade(changes: object): Promise<void> {
  await release.deploy({ ...values, ...changes })
  values = { ...values, ...changes }
}

/** Waits until the cluster is healthy again, and checks that the other brokers stayed ready throughout. */
async function disturbing(pods: readonly string[], run: () => Promise<unknown>): Promise<void> {
  const before = await release.brokerStates()
  await run()
  await eventually('the pods are back', async () => {
    const states = await release.brokerStates()
    return pods.every((pod) => states[pod] && states[pod] !== before[pod])
  })
  await release.untilHealthy()

  const after = await release.brokerStates()
  for (const pod of ['sluice-0', 'sluice-1', 'sluice-2'])
    if (!pods.includes(pod)) assert.equal(after[pod], before[pod], `${pod} did not stay ready`)
}

async function serialAt(port: number): Promise<string> {
  const socket = connect({ host: HOST, port, ca })
  await once(socket, 'secureConnect')
  const { serialNumber } = socket.getPeerCertificate()
  socket.destroy()
  return serialNumber
}

async function installDefaults(): Promise<void> {
  const plain = await Release.create('plain')
  await step('Install with only an image', () => plain.deploy({}))
  await step('helm test', () => plain.helm('test', 'sluice'))

  const { spec } = await plain.get('service', 'sluice-console')
  assert.equal((await fetch(`http://${spec.clusterIP}:8080/`)).status, 200)
  await assert.rejects(plain.deploy({ security: { enabled: true } }), /security.enabled must stay false/)
  await assert.rejects(plain.deploy({ voters: 1 }), /voters must stay 3/)
  await plain.uninstall()
}

async function installSecure(): Promise<Kafka> {
  await release.createSecret('users', { BILLING: PASSWORD })
  await step('Install with security', () => upgrade({}))
  assert.match(await release.sluice('cluster', 'brokers'), /zone-a/)

  ca = await release.secret('sluice-node-tls', 'ca.crt')
  return externalClient({
    ssl: { ca },
    sasl: { mechanism: 'scram-sha-512', username: 'billing', password: PASSWORD },
  })
}

async function deleteVolume(): Promise<void> {
  const volumeOf = async () => (await release.get('pvc', 'data-sluice-1')).spec.volumeName
  const before = await volumeOf()
  await disturbing(['sluice-1'], async () => {
    await release.kubectl('delete', 'pvc', 'data-sluice-1', '--wait=false')
    await release.kubectl('delete', 'pod', 'sluice-1')
  })
  assert.notEqual(await volumeOf(), before)
}

async function scaleUp(): Promise<void> {
  await disturbing(['sluice-3'], () => upgrade({ replicas: 4 }))
  await eventually('the new broker has replicas', async () => {
    const logs = await release.kubectl('exec', 'sluice-3', '--container', 'broker', '--', 'ls', '/data')
    return logs.includes(`${TOPIC}-`)
  })
}

async function refuseScaleDown(): Promise<void> {
  await release.sluice('topic', 'create', 'wide', '--replication-factor', '4')
  await assert.rejects(upgrade({ replicas: 3 }), /wide/)
  assert.equal((await release.get('statefulset', 'sluice')).spec.replicas, 4)
  await release.sluice('topic', 'delete', 'wide', '--execute')
}

async function scaleDown(): Promise<void> {
  await disturbing([], () => upgrade({ replicas: 3 }))
  const { nodes } = JSON.parse(await release.sluice('cluster', 'health', '--output', 'json'))
  assert.deepEqual(
    nodes.map(({ nodeId, isVoter }) => [nodeId, isVoter]),
    [0, 1, 2].map((id) => [id, true]),
  )
}

async function rotateCertificates(): Promise<void> {
  const before = await Promise.all(PORTS.map(serialAt))
  await disturbing([], async () => {
    await upgrade({ security: { enabled: true, certificateRevision: 2 } })
    const serials = () => Promise.all(PORTS.map(serialAt))
    await eventually('new certificates', async () => (await serials()).every((one) => !before.includes(one)))
  })
}

/** The password is the one from the installation, so it has survived the upgrades. */
async function startServices(password: string): Promise<void> {
  const paths = { registry: '/subjects', rest: '/topics', connect: '/connectors', sql: '/info' }
  const services = Object.fromEntries(Object.keys(paths).map((name) => [name, { enabled: true }]))
  await disturbing([], () => upgrade({ services }))

  for (const [name, path] of Object.entries(paths)) {
    const { spec } = await release.get('service', `sluice-${name}`)
    const target = { host: spec.clusterIP, port: spec.ports[0].port, servername: `sluice-${name}`, path, ca }
    const [refused] = await once(get(target), 'response')
    assert.equal(refused.resume().statusCode, 401, name)
    const [response] = await once(get({ ...target, auth: `admin:${password}` }), 'response')
    assert.equal(response.statusCode, 200, `${name}: ${await text(response)}`)
  }
}

await installDefaults()
const kafka = await installSecure()
const adminPassword = await release.secret('sluice-passwords', 'admin')
load = new Load(kafka)

await step('First write', async () => {})
await step('Rolling restart', () =>
  disturbing(['sluice-0', 'sluice-1', 'sluice-2'], () => upgrade({ config: { 'log.retention.hours': 24 } })),
)
await step('Deleted pod', () => disturbing(['sluice-2'], () => release.kubectl('delete', 'pod', 'sluice-2')))
await step('Deleted volume', deleteVolume)
await step('Scale to four', scaleUp)
await step('Refused scale-down', refuseScaleDown)
await step('Scale to three', scaleDown)
await step('Certificate rotation', rotateCertificates)
await step('All services', () => startServices(adminPassword))
await step('helm test', () => release.helm('test', 'sluice'))
console.log(`OK: all ${await load.verify()} acknowledged records were read`)
await release.uninstall()
