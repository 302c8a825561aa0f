/** A kafkajs producer with default options sends everything to one broker, and so loses nothing. */
import { describe, expect, it } from 'vitest'
import { checkNode } from '../../../src/protocol/extensions/check-node.ts'
import { apiVersions } from '../../../src/protocol/messages/api-versions.ts'
import { produce } from '../../../src/protocol/messages/produce.ts'
import { buildBatch } from '../../../src/protocol/records/builder.ts'
import { forwardingCluster, restartEach, TOPIC } from './support.ts'

const NOT_LEADER = 'NOT_LEADER_OR_FOLLOWER'
const SYNCS = ['sync', 'syncDirectory']
const setMode = ({ run, admin }, mode: string) =>
  run(admin.alterConfigs([{ type: 'broker', name: '', set: { 'produce.gateway.mode': mode } }]))

describe('the view', () => {
  it('is the same from every broker, and follows the config', async () => {
    const cluster = await forwardingCluster()
    const { connect, run } = cluster
    const views = async () => ({
      producer: await run(connect(2).leaders()),
      admin: await run(connect(2).leaders({ allowAutoTopicCreation: false })),
    })
    for (const node of [1, 2, 3]) expect(await run(connect(node, 'shop').leaders())).toEqual([3, 3, 3])
    expect(await run(connect(2).leaders({ version: 7 }))).toEqual([1, 2, 3])
    expect(await views()).toEqual({ producer: [1, 1, 1], admin: [1, 2, 3] })

    await setMode(cluster, 'always')
    expect(await views()).toEqual({ producer: [1, 1, 1], admin: [1, 1, 1] })
    await setMode(cluster, 'never')
    expect(await views()).toEqual({ producer: [1, 2, 3], admin: [1, 2, 3] })
    await expect(setMode(cluster, 'sometimes')).rejects.toThrow('auto, always, never')
  })

  it('needs forwarding', async () => {
    const { connect, run } = await forwardingCluster({ settings: { 'produce.forwarding.enable': 'false' } })
    expect(await run(connect(2).leaders())).toEqual([1, 2, 3])
  })

  it('does not name a broker that is cut off, also in its own response', async () => {
    const { connect, run, simulation } = await forwardingCluster()
    for (const other of ['node-2', 'node-3']) {
      simulation.links.cut('node-1', other)
      simulation.links.cut(other, 'node-1')
    }
    await simulation.pass(10_000)
    const chosen = await run(connect(2).leaders())
    expect(chosen).not.toContain(1)
    expect(await run(connect(1).leaders())).toEqual(chosen)
  })
})

describe('kills', () => {
  async function killEach({ simulation, until, partitions }) {
    for (const id of [1, 2, 3, 1, 2, 3]) {
      simulation.node(id).kill()
      await simulation.pass(1_500)
      await simulation.start()
      await until('in sync', 20_000, () => partitions(TOPIC).every(({ isr }) => isr.length === 3))
      await simulation.pass(500)
    }
  }

  it('lose nothing, and an idempotent producer with keys repeats nothing', async () => {
    const cluster = await forwardingCluster({ extraBrokers: 1 })
    const options = { hasGateway: true, phase: 'faults', pauseMsMax: 40 }
    const applications = [
      await cluster.application({ ...options, name: 'shop', hasKeys: true }),
      await cluster.application({ ...options, name: 'legacy', hasKeys: true }),
      await cluster.application({ ...options, name: 'web', idempotent: false, concurrency: 3 }),
    ]
    await killEach(cluster)
    for (const application of applications) application.end()
    for (const application of applications) expect(await application.stop()).toEqual([])
  })

  it('lose records without a gateway', async () => {
    const options = { hasGateway: true, phase: 'faults', idempotent: false, concurrency: 3, pauseMsMax: 40 }
    // A loss needs a kill at the right moment, which not every seed has.
    let failures = []
    for (let seed = 1; seed <= 8 && failures.length === 0; seed++) {
      const cluster = await forwardingCluster({ seed, settings: { 'produce.gateway.mode': 'never' } })
      const application = await cluster.application(options)
      await killEach(cluster)
      failures = await application.stop()
    }
    expect(failures.join()).toContain('was acknowledged and is lost')
  })
})

describe('a graceful shutdown', () => {
  it.each([
    { idempotent: false, concurrency: 5, pauseMsMax: 40 },
    { concurrency: 20, pauseMsMax: 400 },
    { idempotent: false, pauseMsMax: 5_000, settings: { 'proxied.listeners': 'plaintext' } },
  ])('fails and repeats no send of %j', async ({ settings, ...kind }) => {
    const cluster = await forwardingCluster({ settings })
    const application = await cluster.application({ ...kind, hasGateway: true, name: 'app' })
    await restartEach(cluster)
    expect(await application.stop()).toEqual([])
    expect(cluster.simulation.transcript.lines.join('\n')).not.toContain('can drop records')
  })

  it.each([
    ['without an id', () => ({})],
    ['with an id', (baseSequence) => ({ producerId: 7_000n, producerEpoch: 0, baseSequence })],
  ])(
    'refuses one request of a producer %s that writes only here, and stores none of it',
    async (_name, batchOf) => {
      const { connect, simulation, run, read, timed } = await forwardingCluster()
      const connection = connect(1)
      let stored = 0
      const send = async () => {
        const result = await run(connection.send('x', batchOf(stored)))
        if (result !== NOT_LEADER) expect(result).toBe(stored++)
        return result
      }
      await send()
      const stopping = simulation.node(1).stop()
      while ((await send()) !== NOT_LEADER) await simulation.pass(20)

      await simulation.pass(700)
      expect(await send()).toBeTypeOf('number')
      expect((await timed(stopping)).ms).toBeLessThan(2_000)
      expect(await read()).toHaveLength(stored)
    },
  )

  it('stores a request that crosses the close, and its retry only once', async () => {
    const { connect, simulation, run, read } = await forwardingCluster()
    const connection = connect(1)
    const send = (via, value, baseSequence) =>
      via.send(value, { producerId: 7_000n, producerEpoch: 0, baseSequence })
    await run(send(connection, 'a', 0))
    await simulation.pass(1_500)
    simulation.links.cut('node-1', 'app')
    const stopping = simulation.node(1).stop()
    await simulation.pass(300)
    const crossing = send(connection, 'b', 1).catch(({ kind }) => kind)
    await run(stopping)
    simulation.links.heal()
    expect(await run(crossing)).toBe('closed')
    expect(await read()).toEqual(['a', 'b'])
    expect(await run(send(connect(2), 'b', 1))).toBe(1)
  })

  it('stores what a producer with acks=0 has sent, and closes its connection', async () => {
    const { connect, simulation, run, read } = await forwardingCluster()
    const connection = connect(1)
    await run(connection.send('x'))
    const stopping = simulation.node(1).stop()
    let count = 1
    for (; connection.isConnected; count++) {
      connection.send('x', { request: { acks: 0 } }).catch(() => {})
      await simulation.pass(5)
    }
    await run(stopping)
    expect(count).toBeLessThan(200)
    expect(await read()).toHaveLength(count)
  })

  it('drains a producer that also writes to another broker', async () => {
    const { connect, simulation, run, read } = await forwardingCluster()
    const [leaving, staying] = [connect(1), connect(2)]
    await run(staying.send('x', { partition: 1 }))
    let count = 1
    let result = await run(leaving.send('x'))
    const stopping = simulation.node(1).stop()
    for (; typeof result === 'number'; count++) {
      await simulation.pass(20)
      result = await run(leaving.send('x'))
    }
    await run(stopping)
    expect(await read()).toHaveLength(count)
  })

  it('drains one that keeps writing to the gateway that it had during a restart', async () => {
    const { connect, simulation, run, read } = await forwardingCluster()
    await run(simulation.node(1).stop())
    const [substitute] = await run(connect(2).leaders())
    const staying = connect(substitute)
    await run(staying.send('x', { partition: 1 }))
    await run(simulation.node(1).start())
    await simulation.pass(5_000)

    const leaving = connect(1)
    let result = await run(leaving.send('x'))
    await run(staying.send('x', { partition: 1 }))
    const stopping = simulation.node(1).stop()
    let count = 1
    for (; typeof result === 'number'; count++) {
      await simulation.pass(20)
      result = await run(leaving.send('x'))
    }
    await run(stopping)
    expect(await read()).toHaveLength(count)
  })

  it('refuses nothing of a producer that had written only here, and now writes elsewhere too', async () => {
    const { connect, simulation, run, read } = await forwardingCluster()
    const [leaving, staying] = [connect(1), connect(2)]
    await run(leaving.send('x'))
    const stopping = simulation.node(1).stop()
    let count = 1
    for (let result = 0; typeof result === 'number'; count++) {
      await simulation.pass(20)
      void staying.send('x', { partition: 1 })
      result = await run(leaving.send('x'))
    }
    await run(stopping)
    expect(await read()).toHaveLength(count)
  })
})

describe('a partition without a leader', () => {
  async function withOfflinePartition() {
    const cluster = await forwardingCluster({ extraBrokers: 1 })
    await cluster.move([4], 2)
    cluster.simulation.node(4).kill()
    await cluster.until('offline', 10_000, () => cluster.partitions(TOPIC)[2].leader === -1)
    await cluster.simulation.pass(100)
    return cluster
  }

  function sendToBoth(connection, version = 7) {
    const records = buildBatch([{ key: null, timestampMs: 0, value: Buffer.from('both') }], {
      compression: 'none',
    })
    const topicData = [{ name: TOPIC, partitionData: [1, 2].map((index) => ({ index, records })) }]
    return connection.request(produce, version, { acks: -1, timeoutMs: 30_000, topicData })
  }

  it('fails the sends that need it at once, stores nothing of them, and holds up no other', async () => {
    const { connect, run, timed, read } = await withOfflinePartition()
    const connection = connect(1)
    expect(await run(connection.leaders())).toEqual([1, 1, 1])
    const { result, ms } = await timed(
      Promise.all([sendToBoth(connection), connection.send('a', { partition: 1 })]),
    )
    expect(result[0].responses[0].partitionResponses.map(({ errorCode }) => errorCode)).toEqual([6, 6])
    expect(ms).toBeLessThan(200)
    expect(await read(1)).toEqual(['a'])
  })

  it('fails only that partition for other clients, and without a gateway', async () => {
    const { connect, run, read } = await withOfflinePartition()
    const named = connect(1)
    await run(named.request(apiVersions, 3, { clientSoftwareName: 'librdkafka', clientSoftwareVersion: '1' }))
    await run(Promise.all([sendToBoth(named), sendToBoth(connect(1), 6), sendToBoth(connect(2))]))
    expect(await read(1)).toEqual(['both', 'both', 'both'])
  })
})

it('a gateway that cannot reach a leader sends its producers to another', async () => {
  const { connect, simulation, run, timed } = await forwardingCluster({ extraBrokers: 1 })
  const connection = connect(4, 'shop')
  await run(connection.send('a'))
  for (const other of ['node-1', 'node-2', 'node-3']) simulation.links.cut('node-4', other)
  const { result, ms } = await timed(connection.send('b').catch(({ kind }) => kind))
  expect(result).toBeTypeOf('string')
  expect(ms).toBeLessThan(14_000)
  expect(await run(connect(1, 'shop').leaders())).toEqual([3, 3, 3])
})

it('a gateway keeps forwarding when its disk hangs', async () => {
  const { simulation, application } = await forwardingCluster()
  const running = await application({ hasGateway: true, concurrency: 3, pauseMsMax: 200 })
  simulation.node(3).hangDisk(SYNCS)
  await simulation.pass(15_000)
  expect(await running.stop()).toEqual([])
})

it('the doctor names the producers without a gateway, and the remedy', async () => {
  const cluster = await forwardingCluster()
  const { connect, run } = cluster
  const findings = async () => {
    const { nodeFindings } = await run(connect(1).request(checkNode, 0, {}))
    return nodeFindings.filter(({ check }) => check === 'clients')
  }
  await run(connect(1, 'app').send('a'))
  expect(await findings()).toEqual([])

  await run(connect(1, 'shop').send('a'))
  expect(await findings()).toMatchObject([
    { message: expect.stringMatching(/crashes: "shop"\.$/), remedy: expect.stringContaining('mode=always') },
  ])
  await setMode(cluster, 'never')
  expect(await findings()).toMatchObject([{ remedy: 'Remove produce.gateway.mode.' }])
})
