/** `sluice demo`, against a cluster and its services in virtual time. */
import { expect, it, onTestFinished } from 'vitest'
import { runProgram } from '../../src/cli/program.ts'
import { startRegistry } from '../../src/services/registry/registry.ts'
import { readRecords, startWorker } from './connect/virtual.ts'
import { startSqlCluster } from './sql/servers.ts'

async function setUp() {
  const cluster = await startSqlCluster()
  onTestFinished(() => cluster[Symbol.asyncDispose]())
  const { virtual, client } = cluster
  const { world } = virtual.world.connect({ bootstrap: ['kafka:9092'] })

  /** Starts the command. */
  const demo = (...words) => {
    const result = { output: '', errors: '', exitCode: 0 }
    const signals = {}
    const terminal = {
      arguments: ['demo', ...words],
      environment: { SLUICE_BOOTSTRAP: 'node-1:9092' },
      write: async (text) => void (result.output += text),
      writeError: (text) => void (result.errors += text),
      onSignal: (name, handle) => void (signals[name] = handle),
      setExitCode: (code) => void (result.exitCode = code),
    }
    const running = runProgram({ terminal, world: { ...world, http: virtual.world.http } })
    const exited = () => virtual.run(running.then(() => result))
    const ready = () =>
      virtual.until(() => expect(result.output + result.errors).toContain('is running'), 30_000)
    const stop = async () => {
      await ready()
      signals.SIGINT()
      return exited()
    }
    return { ready, exited, stop }
  }
  const admin = (method, ...rest) => virtual.run(client.admin[method](...rest))
  const groups = async () => (await admin('listGroups')).map(({ groupId }) => groupId)
  const count = async (topic) =>
    (await admin('listOffsets', [topic], 'latest')).reduce((sum, { offset }) => sum + offset, 0)
  return { cluster, virtual, client, demo, admin, groups, count }
}

async function startServices({ cluster, virtual }) {
  const registry = await virtual.start(startRegistry)
  const worker = await startWorker(virtual)
  const sql = await cluster.start()
  return {
    registry,
    worker,
    sql,
    flags: ['--registry', registry.url, '--connect', worker.url, '--sql', sql.url],
  }
}

it('runs a shop with every service, continues after a restart, and removes it all', async () => {
  const { cluster, virtual, client, demo, admin, groups, count } = await setUp()
  const { registry, worker, flags } = await startServices({ cluster, virtual })
  const topics = await cluster.topicsWith('')
  const lagOf = async (id) => (await admin('listGroupLag', id)).reduce((sum, { lag }) => sum + lag, 0)

  const first = demo(...flags)
  await first.ready()
  for (const name of ['payments', 'pageviews', 'spending', 'orders-dead'])
    await virtual.until(async () => (await count(`demo-${name}`)) > 0)
  await virtual.until(async () => (await lagOf('demo-billing')) < 10)
  expect(await lagOf('demo-shipping')).toBeGreaterThan(80)
  const deadLetters = await readRecords(virtual, client, 'demo-orders-dead')
  expect(new Set(deadLetters.map(({ value }) => JSON.parse(value).quantity))).toEqual(new Set([0]))
  expect((await demo('--remove', '--execute', ...flags).exited()).errors).toContain('still running')
  expect(await first.stop()).toMatchObject({ exitCode: 0, errors: '' })
  await worker.tasksAre('demo-pageviews', 'PAUSED')

  const second = demo(...flags)
  await worker.tasksAre('demo-pageviews')
  expect(await second.stop()).toMatchObject({ exitCode: 0, errors: '' })

  expect((await demo('--remove', '--execute').exited()).errors).toContain('pass --registry URL')
  const announced = {
    exitCode: 0,
    errors: expect.stringMatching(/^Warning: this deletes the demo's .*topic demo-orders.*\n$/),
  }
  expect(await demo('--remove', '--dry-run', ...flags).exited()).toMatchObject({ ...announced, output: '' })
  expect(await demo('--remove', '--execute', ...flags).exited()).toMatchObject(announced)
  await virtual.pass(5_000)
  const added = (await cluster.topicsWith('')).filter((name) => !topics.includes(name))
  expect([...added, ...(await groups())].filter((name) => /demo/i.test(name))).toEqual([])
  expect((await registry.call('GET /subjects?deleted=true')).body).toEqual([])
  expect(await worker.get('/connectors')).toEqual([])
})

it('makes nothing if one of its names is taken', async () => {
  const { cluster, virtual, demo, admin } = await setUp()
  const { registry, worker, sql, flags } = await startServices({ cluster, virtual })
  await admin('createTopics', [{ name: 'a-orders' }, { name: 'b-manifest' }, { name: 'other' }])
  await cluster.send('b-manifest', { key: 'topic other', value: 'x' })
  await admin('alterGroupOffsets', 'c-shipping', [{ topic: 'other', partition: 0, offset: 0 }])
  await registry.call('POST /subjects/d-payments-value/versions', { schema: '"int"' })
  await worker.create('e-pageviews', {
    'connector.class': 'Datagen',
    'kafka.topic': 'other',
    quickstart: 'users',
  })
  await sql.call('POST /ksql', {
    ksql: "CREATE STREAM f_spending (a INT) WITH (KAFKA_TOPIC='other', VALUE_FORMAT='JSON');",
  })
  const topics = await cluster.topicsWith('-')

  for (const prefix of 'abcdef') {
    const { errors, exitCode } = await demo('--prefix', prefix, ...flags).exited()
    expect([exitCode, errors]).toEqual([1, expect.stringContaining('the demo did not make it')])
    expect((await demo('--remove', '--execute', '--prefix', prefix, ...flags).exited()).output).not.toContain(
      'Deleted',
    )
  }
  expect(await cluster.topicsWith('-')).toEqual(topics)
})

it('leaves alone a topic that has replaced its own, and a group that another application uses', async () => {
  const { cluster, virtual, demo, admin, groups, count } = await setUp()
  const running = demo()
  await running.ready()
  await admin('deleteTopics', ['demo-orders'])
  await admin('createTopics', [{ name: 'demo-orders', partitions: 3 }, { name: 'other' }])
  await virtual.pass(2_000)
  expect(await count('demo-orders')).toBe(0)
  expect(await running.exited()).toMatchObject({
    exitCode: 3,
    errors: expect.stringContaining('demo-orders'),
  })

  await admin('alterGroupOffsets', 'demo-billing', [{ topic: 'other', partition: 0, offset: 0 }])
  expect((await demo('--remove', '--execute').exited()).output).toContain('Kept topic demo-orders')
  expect([await cluster.topicsWith('demo'), await groups()]).toEqual([['demo-orders'], ['demo-billing']])
})

it('names what a service refuses to create, and can remove the rest', async () => {
  const { cluster, virtual, demo } = await setUp()
  const registry = await virtual.start(startRegistry)
  await registry.call('PUT /mode', { mode: 'READONLY' })
  const { errors } = await demo('--registry', registry.url).exited()
  expect(errors).toContain('cannot create subject demo-payments-value')
  await demo('--remove', '--execute').exited()
  expect(await cluster.topicsWith('demo')).toEqual([])
})

it('refuses a worker of another cluster', async () => {
  const { virtual, demo } = await setUp()
  const other = await virtual.serve('other', (_, response) =>
    response.end('{"kafka_cluster_id":"elsewhere"}'),
  )
  expect((await demo('--connect', other.url).exited()).errors).toContain('serves the cluster elsewhere')
})
