/** A broker advertises an address that a client cannot reach. Whatever the user looks at must name that broker. */
import { connect } from 'node:net'
import { expect, it, onTestFinished } from 'vitest'
import { Client } from '../../src/client/index.ts'
import { startCluster } from '../../src/embedded/start-cluster.ts'
import { openSimulation } from '../../src/embedded/virtual/open-simulation.ts'
import { Kafka } from '../../src/kafkajs/index.ts'
import { hostTurn } from '../../src/runtime/node/timers/host-turn.ts'
import { causesOf, explained, run } from '../broker/explain/staging.ts'
import { sluiceIn, streamOf } from '../cli/simulated-terminal.ts'

const UNREACHABLE = 'broker 3 advertises node-3:1, which is unreachable from here'

/** Broker 3 leads `orders`. Replication has a listener of its own, so only clients are affected. */
async function start(advertised) {
  const { cluster: world, simulation } = await openSimulation({ nodes: 3 }, hostTurn)
  onTestFinished(() => world.close())
  await run(world, 'topic create orders -p 1')
  for (const node of simulation.nodes) {
    const inside = `INSIDE://${node.host}:29092`
    node.ownSettings = {
      listeners: `PLAINTEXT://${node.host}:9092,${inside}`,
      'advertised.listeners': `PLAINTEXT://${node.id === 3 ? advertised : `${node.host}:9092`},${inside}`,
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,INSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT',
      'inter.broker.listener.name': 'INSIDE',
    }
    await world.restart(node.id)
    await world.advance('10s')
  }
  await run(world, 'partition reassign orders --to 3,1,2 --exactly --execute')
  await sluiceIn(world, 'partition elect-leader orders')
  return { world, simulation }
}

it('names the broker in the errors of the CLI and the client', async () => {
  const { world } = await start('node-3:1')
  expect((await sluiceIn(world, 'produce orders', streamOf('x\n'))).errors).toContain(UNREACHABLE)
  expect((await sluiceIn(world, 'consume orders --from-beginning')).errors).toContain(UNREACHABLE)

  const producer = new Client(world.client()).producer({ deliveryTimeoutMs: 40_000 })
  await expect(world.settled(producer.send('orders', { value: 'x' }))).rejects.toThrow(UNREACHABLE)
})

it('names it in the errors of the replacement for kafkajs', async () => {
  await using cluster = await startCluster({ topics: ['orders'] })
  const [host, port] = cluster.bootstrap[0].split(':')
  // As in another container, only the bootstrap address leads to the broker.
  const socketFactory = (target) =>
    connect({ host, port: target.host === 'bootstrap' ? Number(port) : 1 }, target.onConnect)
  const producer = new Kafka({
    brokers: ['bootstrap:1'],
    socketFactory,
    retry: { retries: 1 },
    logLevel: 0,
  }).producer()
  await producer.connect()
  onTestFinished(() => producer.disconnect())
  await expect(producer.send({ topic: 'orders', messages: [{ value: 'x' }] })).rejects.toMatchObject({
    message: expect.stringContaining(`broker 1 advertises ${host}:${port}, which is unreachable from here`),
    cause: { name: 'KafkaJSConnectionError', code: 'ECONNREFUSED' },
  })
})

it('names it if a proxy at that address closes the connection', async () => {
  const { world } = await start('proxy:1')
  const { network } = world.client('proxy').world
  await world.settled(network.listen('proxy', 1, (socket) => socket.destroy()))
  await expect(world.settled(world.client().connection(3))).rejects.toThrow(
    /^proxy:1 closed the connection.*broker 3 advertises this address/,
  )
})

it('blames no broker for a bootstrap address', async () => {
  const { world } = await start('node-3:1')
  expect((await sluiceIn(world, 'topic list --bootstrap node-3:1')).errors).toContain('is the broker running')
})

it.each([
  ['node-3:1', UNREACHABLE.replace('b', 'B')],
  ['node-2:9092', 'Brokers 2, 3 all advertise node-2:9092'],
])('explains %s, and does not advise starting a broker that runs', async (advertised, message) => {
  const { world } = await start(advertised)
  const { findings, history } = await explained(world, 'topic orders')
  expect(findings).toMatchObject([
    { cause: 'address-unreachable', message: expect.stringContaining(message) },
  ])
  expect(causesOf(history)).toContain('broker-fenced')
  expect((await sluiceIn(world, 'explain topic orders')).output).not.toMatch(/Start (a|the) broker/)
})
