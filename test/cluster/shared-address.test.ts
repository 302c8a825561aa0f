/** Three real nodes behind one TCP balancer, whose address they all advertise. */
import { connect, createServer } from 'node:net'
import kafkajs from 'kafkajs'
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest'
import { DefaultGroup } from '../faults/support/default-group.ts'
import { tryExecute } from '../support/processes.ts'
import { sluiceCommand } from '../support/sluice.ts'
import { BrokerCluster } from './support/broker-cluster.ts'
import { startBroker } from './support/broker-process.ts'
import { freePort } from './support/free-port.ts'

const WAIT = { timeout: 60_000, interval: 100 }
const NODES = [1, 2, 3]

let cluster: BrokerCluster
let address: string

/** Gives each connection to the next of `ports` that accepts it. */
async function balance(port: number, ports: readonly number[]) {
  let turn = 0
  const server = createServer((client) => {
    client.on('error', () => {})
    const attempt = (left: number) => {
      const node = connect(ports[turn++ % ports.length], '127.0.0.1', () => {
        node.removeAllListeners('error').on('error', () => client.destroy())
        client.on('close', () => node.destroy())
        client.pipe(node).pipe(client)
      })
      node.once('error', () => (left > 0 ? attempt(left - 1) : client.destroy()))
    }
    attempt(ports.length)
  })
  await new Promise((resolve) => server.listen(port, '127.0.0.1', resolve))
  return server.unref()
}

beforeAll(async () => {
  const [port, ...ports] = await Promise.all([0, ...NODES].map(freePort))
  address = `127.0.0.1:${port}`
  await balance(port, ports)
  cluster = await BrokerCluster.start({
    settings: {
      'group.initial.rebalance.delay.ms': '0',
      'offsets.topic.num.partitions': '3',
      'num.partitions': '6',
    },
    argumentsOf: (node) => [
      '--listen',
      `SHARED://127.0.0.1:${ports[node - 1]}`,
      '--advertise',
      `SHARED://${address}`,
    ],
  })
}, 60_000)

afterAll(() => cluster.close())

const sluice = (words: string, input?: string) => tryExecute(sluiceCommand(words, address), { input })

it('serves the commands for topics, records and groups', async () => {
  const outputOf = async (words: string, input?: string) => {
    const { code, output } = await sluice(words, input)
    expect(code, output).toBe(0)
    return output
  }
  await outputOf('topic create notes --partitions 3')
  await outputOf('produce notes', 'a\nb\nc\n')
  expect(
    (await outputOf('consume notes --group readers --from-beginning --max-messages 3')).match(/^[abc]$/gm),
  ).toHaveLength(3)
  expect(await outputOf('export')).toContain('replicationFactor: 3')
  expect(await outputOf('cluster health')).toMatch(/^Healthy\n\n/)
  expect(await outputOf('group list')).toContain('readers')
  expect(await outputOf('group describe readers')).toContain('notes')
}, 60_000)

it('loses nothing of a kafkajs producer without topic creation, while each node is killed', async () => {
  const config = { brokers: [address], logLevel: kafkajs.logLevel.NOTHING }
  expect(await sluice('topic create orders')).toMatchObject({ code: 0 })
  const producer = new kafkajs.Kafka(config).producer({ allowAutoTopicCreation: false, idempotent: true })
  const group = new DefaultGroup()
  onTestFinished(() => Promise.all([producer.disconnect(), group.close()]))
  await producer.connect()
  await group.addMember(
    'billing',
    config,
    { topics: ['orders'], fromBeginning: true },
    { maxWaitTimeInMs: 500 },
  )

  const sent: string[] = []
  const sendAndReceive = async () => {
    const values = Array.from({ length: 30 }, (_, index) => String(sent.length + index))
    await producer.send({ topic: 'orders', messages: values.map((value) => ({ key: value, value })) })
    sent.push(...values)
    await vi.waitFor(() => expect(group.received).toEqual(new Set(sent)), WAIT)
  }
  for (const node of NODES) {
    await sendAndReceive()
    await cluster.kill(node)
    await sendAndReceive()
    await cluster.startNode(node)
    const health = sluiceCommand('cluster health', cluster.bootstrap)
    await vi.waitFor(async () => expect(await tryExecute(health)).toMatchObject({ code: 0 }), WAIT)
  }
}, 180_000)

it.each([
  ['GET /health HTTP/1.1\r\n\r\n', 'send health checks to observability.listener'],
  ['PROXY TCP4 10.0.0.1 10.0.0.2 1 2\r\n', 'turn the PROXY protocol off'],
])('logs what is wrong with a balancer that sends %j', async (text, remedy) => {
  connect(cluster.portOf(1), '127.0.0.1')
    .on('error', () => {})
    .end(text)
  await vi.waitFor(() => expect(cluster.node(1).errors()).toContain(remedy), WAIT)
})

it('serves a tunnel to one node, which the brokers know nothing of', async () => {
  const port = await freePort()
  await balance(port, [cluster.portOf(2)])
  const clientId = `laptop;sluice.address=127.0.0.1:${port}`
  const admin = new kafkajs.Kafka({ clientId, brokers: [`127.0.0.1:${port}`] }).admin()
  onTestFinished(() => admin.disconnect())
  await admin.connect()
  await admin.createTopics({ topics: [{ topic: 'tunnelled', numPartitions: 3 }] })
  expect((await admin.describeCluster()).brokers).toMatchObject([{ port }])
  expect(await admin.fetchTopicOffsets('tunnelled')).toMatchObject(Array(3).fill({ high: '0' }))
}, 60_000)

it('writes nothing to another cluster with the same id, which has the advertised address', async () => {
  const settings = { 'cluster.id': 'MkU3OEVBNTcwNTJENDM2Qg' }
  const local = await startBroker({ settings })
  onTestFinished(() => local.close())
  const remote = await startBroker({ settings, arguments: ['--advertise', local.bootstrap] })
  onTestFinished(() => remote.close())
  const run = (words: string, { bootstrap }, input = '') =>
    tryExecute(sluiceCommand(words, bootstrap), { input })
  for (const broker of [local, remote]) await run('topic create notes', broker)

  expect((await run('produce notes', remote, 'a\n')).stderr).toContain('leads to another cluster')
  const read = async (broker) => (await run('consume notes --from-beginning', broker)).stdout
  expect({ local: await read(local), remote: await read(remote) }).toEqual({ local: '', remote: 'a\n' })
}, 60_000)
