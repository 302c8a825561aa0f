/** The CLI and the client reach every node through one address: a listener that all brokers advertise alike, or a tunnel. */

import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { Client } from '../../src/client/index.ts'
import { Cluster } from '../../src/client/internal.ts'
import { BrokerConnection } from '../../src/client/network/connection.ts'
import { openSimulation } from '../../src/embedded/virtual/open-simulation.ts'
import { SHARED_BROKER_ID } from '../../src/protocol/extensions/index.ts'
import { describeConfigs } from '../../src/protocol/messages/describe-configs.ts'
import { metadata } from '../../src/protocol/messages/metadata.ts'
import { hostTurn } from '../../src/runtime/node/timers/host-turn.ts'
import { KafkajsConnection } from '../../src/simulation/workload/kafkajs/connection.ts'
import { run } from '../broker/explain/staging.ts'
import { sluiceIn, streamOf } from './simulated-terminal.ts'

/** The listener OUTSIDE is on port 7000 of each node. */
async function start(addressOf: (nodeId: number) => string, configs = {}) {
  const { cluster: world, simulation } = await openSimulation({ nodes: 3, configs }, hostTurn)
  onTestFinished(() => world.close())
  await run(world, 'topic create orders -p 3')
  const advertise = async (nodeId: number, address: string, more = {}) => {
    const own = `PLAINTEXT://node-${nodeId}:9092`
    simulation.node(nodeId).ownSettings = {
      listeners: `${own},OUTSIDE://node-${nodeId}:7000`,
      'advertised.listeners': `${own},OUTSIDE://${address}`,
      ...more,
    }
    await world.restart(nodeId)
    await world.advance('10s')
  }
  for (const nodeId of world.nodes) await advertise(nodeId, addressOf(nodeId))

  const outside = (words: string, input = '') =>
    sluiceIn(world, `${words} --bootstrap node-2:7000`, streamOf(input))
  const kafkajs = () =>
    new KafkajsConnection(world.client('app').world, 'app', { host: 'node-2', port: 7000 })
  const brokersOf = (connection = kafkajs()) =>
    world.settled(connection.request(metadata, 6, { topics: [], allowAutoTopicCreation: false })).then(
      ({ brokers }) => brokers.map(({ nodeId }) => nodeId),
      ({ kind }) => kind,
    )
  const problems = async () => JSON.parse((await sluiceIn(world, 'cluster health -o json')).output).problems
  return { world, simulation, advertise, outside, kafkajs, brokersOf, problems }
}

const SHARED = () => 'node-2:7000'

describe('a listener on which all brokers advertise one address', () => {
  it('shows one broker, also while a node is down', async () => {
    const { world, simulation, brokersOf, problems } = await start(SHARED)
    expect({ brokers: await brokersOf(), problems: await problems() }).toEqual({
      brokers: [SHARED_BROKER_ID],
      problems: [],
    })
    simulation.node(3).kill()
    await world.advance('10s')
    expect(await brokersOf()).toEqual([SHARED_BROKER_ID])
  })

  it('fails health until the last broker has it, and then closes the connections with the old view', async () => {
    const { advertise, kafkajs, brokersOf, problems } = await start((id) =>
      id === 3 ? 'node-3:7000' : SHARED(),
    )
    const early = kafkajs()
    expect(await brokersOf(early)).toEqual([2, 3])
    expect(await problems()).toEqual([
      expect.stringMatching(/^Brokers 1, 2 all advertise node-2:7000 .*give all the same/),
    ])
    await advertise(3, SHARED())
    expect([await brokersOf(early), await brokersOf(early)]).toEqual(['closed', [SHARED_BROKER_ID]])
  })

  it('is closed on the demoted end of a broken link, except to a tunnel', async () => {
    const { world, simulation, brokersOf } = await start(SHARED)
    simulation.links.block({ from: 'node-2', to: 'node-1', port: 9092 })
    simulation.links.block({ from: 'node-1', to: 'node-2', port: 9092 })
    await world.advance('20s')
    const { nodes } = JSON.parse((await sluiceIn(world, 'cluster health -o json')).output)
    const at = (nodeId: number, clientId = 'app') =>
      brokersOf(
        new KafkajsConnection(world.client('app').world, clientId, { host: `node-${nodeId}`, port: 7000 }),
      )
    const [demoted] = nodes.filter(({ impairments }) => impairments.length > 0)
    expect(nodes.map(({ nodeId }) => nodeId)).toEqual([1, 2, 3])
    expect([1, 2]).toContain(demoted.nodeId)
    for (const { nodeId } of nodes)
      expect(await at(nodeId)).toEqual(nodeId === demoted.nodeId ? 'closed' : [SHARED_BROKER_ID])
    expect(await at(demoted.nodeId, 'app;sluice.address=localhost:1')).toEqual([SHARED_BROKER_ID])
  })

  it('gives the commands the same results as the nodes do', async () => {
    const { world, outside } = await start(SHARED)
    await outside('produce orders --key-separator :', 'a:1\nb:2\nc:3\nd:4\n')
    await outside('consume orders --group readers --from-beginning --max-messages 4')
    for (const words of [
      'topic describe orders',
      'group list',
      'group describe readers',
      'log dirs',
      'cluster features',
      'cluster upgrade',
      'config describe 3 -t broker',
      'partition verify orders',
      'transaction find-hanging',
      'explain group readers',
      'cluster health',
      'doctor',
    ]) {
      const direct = await sluiceIn(world, words)
      expect(direct.errors, words).not.toMatch(/^(error|sluice):/)
      const { output, errors, exitCode } = await outside(words)
      expect({ words, output, errors, exitCode }).toEqual({
        words,
        output: direct.output,
        errors: direct.errors,
        exitCode: direct.exitCode,
      })
    }
  })

  it.each([
    ['node-2:7000', []],
    [
      'node-2:9092',
      [{ severity: 'error', message: expect.stringContaining("leads to a node's own listener") }],
    ],
    ['node-2:1', [{ severity: 'warning', message: expect.stringContaining('does not work from here') }]],
  ])('is checked by doctor at %s', async (address, expected) => {
    const { world } = await start(() => address)
    const { findings } = JSON.parse((await sluiceIn(world, 'doctor -o json')).output)
    expect(findings.filter(({ check }) => check === 'shared-address')).toMatchObject(expected)
  })

  it('says which node it cannot reach', async () => {
    const { simulation, outside } = await start(SHARED)
    simulation.links.block({ from: 'node-2', to: 'node-3', port: 9092 }, { sparesEstablished: true })
    expect((await outside('log dirs')).errors).toContain('it may not reach node 3')
  })

  it('leads a new client to the coordinator, which is the only node that it knows', async () => {
    const { world } = await start(SHARED)
    for (const groupId of ['a', 'b', 'c']) {
      const client = new Client(new Cluster(world.client('app').world, { bootstrap: [SHARED()] }))
      await expect(world.settled(client.admin.describeGroups([groupId]))).rejects.toThrow(
        /GROUP_ID_NOT_FOUND|does not exist/,
      )
    }
  })

  it("describes the configs of the one broker, as Debezium's schema history needs", async () => {
    const { world, kafkajs } = await start(SHARED)
    const resources = [
      {
        resourceType: 4,
        resourceName: String(SHARED_BROKER_ID),
        configurationKeys: ['default.replication.factor'],
      },
    ]
    const { results } = await world.settled(
      kafkajs().request(describeConfigs, 2, { resources, includeSynonyms: false }),
    )
    expect(results).toMatchObject([{ errorCode: 0, configs: [{ name: 'default.replication.factor' }] }])
  })

  it('is no problem to explain', async () => {
    const { outside } = await start(SHARED)
    expect((await outside('explain topic orders')).output).toMatch(
      /^Topic orders\n(?!.*address-unreachable)/s,
    )
  })

  it("keeps the client's consumer reading, with the topic's id, while a leader's host is dead", async () => {
    const { world, simulation } = await start(SHARED)
    const cluster = new Cluster(world.client('app').world, { bootstrap: [SHARED()] })
    const client = new Client(cluster)
    const [{ topicId }] = await world.settled(new Client(world.client()).admin.describeTopics(['orders']))
    const consumer = client.consumer({})
    consumer.assign([0, 1, 2].map((partition) => ({ topic: 'orders', partition, offset: 0 })))
    const producer = client.producer()
    const sendAndRead = async () => {
      await Promise.all([0, 1, 2].map((partition) => producer.send('orders', { partition, value: 'x' })))
      const batches = []
      while (batches.length < 3) batches.push(...(await consumer.poll()))
      return batches
        .toSorted((a, b) => a.partition - b.partition)
        .map(({ topicId, partition, records }) => ({
          topicId,
          partition,
          offsets: records.map(({ offset }) => offset),
        }))
    }
    const eachAt = (offset: number) =>
      [0, 1, 2].map((partition) => ({ topicId, partition, offsets: [offset] }))
    expect(await world.settled(sendAndRead())).toEqual(eachAt(0))
    simulation.node(3).freeze(Number.MAX_SAFE_INTEGER)
    const startMs = world.nowMs
    expect(await world.settled(sendAndRead())).toEqual(eachAt(1))
    expect(world.nowMs - startMs).toBeLessThan(6_000)
    await world.settled(client.close())
  })
})

describe('a tunnel', () => {
  const NOTICE =
    /^Warning: the advertised address \S+ is unreachable or leads to another cluster, so all requests go through node-2:7000\n/

  it.each([
    ['refuse connections', (id: number) => `node-${id}:1`],
    ['are silent', (id: number) => `private-${id}:9092`],
    ['lead to the tunnel, or nowhere', (id: number) => (id === 1 ? 'node-2:7000' : `node-${id}:1`)],
    ['are a balancer that is out of reach', () => 'node-1:1'],
  ])('is used, with one notice, if the advertised addresses %s', async (_, addressOf) => {
    const { simulation, outside } = await start(addressOf)
    for (const id of [1, 2, 3]) simulation.links.cut('client', `private-${id}`)
    const { errors, exitCode } = await outside('produce orders --key-separator :', 'a:1\nb:2\nc:3\nd:4\n')
    expect(errors).toMatch(NOTICE)
    expect({ exitCode, notices: errors.match(/Warning/g).length }).toEqual({ exitCode: 0, notices: 1 })
    const { output } = await outside('consume orders --from-beginning --max-messages 4')
    expect(output.trim().split('\n').sort()).toEqual(['1', '2', '3', '4'])
    expect((await outside('cluster health')).output).toMatch(
      /^Healthy, but clients on this machine cannot reach every broker\n\n/,
    )
  })

  it('is not used while two advertised addresses work', async () => {
    const { outside } = await start((id) => (id === 3 ? 'node-3:1' : `node-${id}:7000`))
    expect(await outside('topic list')).toMatchObject({ errors: '', exitCode: 0 })
  })

  it('is not used if the cluster cannot serve it, as Kafka cannot', async () => {
    const spy = vi.spyOn(BrokerConnection.prototype, 'offersSharedAddress', 'get').mockReturnValue(false)
    onTestFinished(() => spy.mockRestore())
    const { outside } = await start((id) => `node-${id}:1`)
    expect((await outside('produce orders', 'x\n')).errors).toMatch(
      /^sluice: .*which is unreachable from here/,
    )
  })
})
