/** A kafkajs producer sends everything to one broker, and so loses nothing. */
import { describe, expect, it } from 'vitest'
import { SHARED_BROKER_ID } from '../../../src/protocol/extensions/index.ts'
import { apiVersions } from '../../../src/protocol/messages/api-versions.ts'
import { produce } from '../../../src/protocol/messages/produce.ts'
import { buildBatch } from '../../../src/protocol/records/builder.ts'
import { forwardingCluster, hideGateways, TOPIC } from './support.ts'

const SYNCS = ['sync', 'syncDirectory']
const ADMIN_REQUEST = { topics: null, allowAutoTopicCreation: false }

describe('the view', () => {
  it('is the same from every broker, whether or not the client allows the creation of topics', async () => {
    const { connect, run } = await forwardingCluster()
    for (const node of [1, 2, 3])
      for (const allowAutoTopicCreation of [true, false])
        expect(await run(connect(node, 'shop').leaders({ allowAutoTopicCreation }))).toEqual([1, 1, 1])
  })

  it.each([{ version: 5 }, { version: 7 }, ADMIN_REQUEST])(
    'is not for a request with %j',
    async (request) => {
      const { connect, run } = await forwardingCluster()
      expect(await run(connect(2).leaders(request))).toEqual([1, 2, 3])
    },
  )

  it('is also for the request with which an idempotent producer connects, whose response it may keep', async () => {
    const { connect, run } = await forwardingCluster()
    expect(await run(connect(2).leaders({ topics: null, allowAutoTopicCreation: true }))).toEqual([1, 1, 1])
  })

  it('has no error for an offline partition in a response for all topics, which kafkajs would discard', async () => {
    const { connect, run, simulation } = await forwardingCluster({ replicas: [[1], [2], [3]] })
    await run(simulation.node(3).stop())
    await simulation.pass(3_000)
    for (const clientId of ['app', 'app;sluice.direct'])
      expect(await run(connect(1, clientId).leaders(ADMIN_REQUEST))).toEqual([1, 2, -1])
    expect(await run(connect(1).leaders({ topics: null, version: 7 }))).toEqual([
      1,
      2,
      'LEADER_NOT_AVAILABLE',
    ])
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

describe('a client id with ;sluice.direct', () => {
  it.each(['app;sluice.direct', 'app;sluice.direct-client'])(
    'gets the true leaders as %s',
    async (clientId) => {
      const { connect, run } = await forwardingCluster()
      expect(await run(connect(2, clientId).leaders())).toEqual([1, 2, 3])
    },
  )

  it.each([1, 3])('cannot produce with kafkajs on %i nodes, and the log says why', async (nodes) => {
    const { connect, run, read, log } = await forwardingCluster({ nodes })
    expect(await run(connect(1, 'app;sluice.direct-client').send('a'))).toBe('POLICY_VIOLATION')
    expect(await read()).toEqual([])
    expect(log(1)).toMatch(/Refused the records of a kafkajs producer .*sluice.direct.* clientId=app-client/)
  })

  it.each([1, 3])('can produce with acks=0 on %i nodes, because such a send has no retry', async (nodes) => {
    const { connect, simulation, read } = await forwardingCluster({ nodes })
    // No response comes.
    connect(1, 'app;sluice.direct')
      .send('a', { request: { acks: 0 } })
      .catch(() => {})
    await simulation.pass(500)
    expect(await read()).toEqual(['a'])
  })

  it('can produce with other clients', async () => {
    const { connect, run } = await forwardingCluster()
    const named = connect(1, 'app;sluice.direct')
    await run(named.request(apiVersions, 3, { clientSoftwareName: 'librdkafka', clientSoftwareVersion: '1' }))
    expect(await run(named.send('a'))).toBe(0)
    expect(await run(connect(1, 'app;sluice.direct').send('b', { version: 6 }))).toBe(1)
  })

  it.each([
    'app;sluice.direct;sluice.address=balancer:9092',
    'app;sluice.address=balancer:9092;sluice.direct',
    'app;sluice.address=balancer:9092;sluice.direct-client',
  ])('sees one broker at a shared address as %s, and cannot produce there either', async (clientId) => {
    const { connect, run } = await forwardingCluster()
    const connection = connect(1, clientId)
    expect(await run(connection.leaders())).toEqual(Array(3).fill(SHARED_BROKER_ID))
    expect(await run(connection.send('a'))).toBe('POLICY_VIOLATION')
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
    const options = { phase: 'faults', pauseMsMax: 40 }
    const applications = [
      await cluster.application({ ...options, name: 'app', hasKeys: true }),
      await cluster.application({ ...options, name: 'shop', hasKeys: true }),
      await cluster.application({ ...options, name: 'web', idempotent: false, concurrency: 3 }),
    ]
    await killEach(cluster)
    for (const application of applications) application.end()
    for (const application of applications) expect(await application.stop()).toEqual([])
  })

  it('lose records without a gateway', async () => {
    const options = { phase: 'faults', idempotent: false, concurrency: 3, pauseMsMax: 40 }
    // A loss needs a kill at the right moment, which not every seed has.
    let failures = []
    hideGateways()
    for (let seed = 1; seed <= 8 && failures.length === 0; seed++) {
      const cluster = await forwardingCluster({ seed })
      const application = await cluster.application(options)
      await killEach(cluster)
      failures = await application.stop()
    }
    expect(failures.join()).toContain('was acknowledged and is lost')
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

  it('fails only that partition for other clients', async () => {
    const cluster = await withOfflinePartition()
    const { connect, run, read } = cluster
    const named = connect(1)
    await run(named.request(apiVersions, 3, { clientSoftwareName: 'librdkafka', clientSoftwareVersion: '1' }))
    await run(Promise.all([sendToBoth(named), sendToBoth(connect(1), 6)]))
    expect(await read(1)).toEqual(['both', 'both'])
  })
})

it('a gateway that cannot reach a leader sends its producers to another', async () => {
  const { connect, simulation, run, timed } = await forwardingCluster({ extraBrokers: 1 })
  const connection = connect(4)
  await run(connection.send('a'))
  for (const other of ['node-1', 'node-2', 'node-3']) simulation.links.cut('node-4', other)
  const { result, ms } = await timed(connection.send('b').catch(({ kind }) => kind))
  expect(result).toBeTypeOf('string')
  expect(ms).toBeLessThan(14_000)
  expect(await run(connect(1).leaders())).not.toContain(4)
})

it('a gateway keeps forwarding when its disk hangs', async () => {
  const { simulation, application } = await forwardingCluster()
  const running = await application({ concurrency: 3, pauseMsMax: 200 })
  simulation.node(1).hangDisk(SYNCS)
  await simulation.pass(15_000)
  expect(await running.stop()).toEqual([])
})
