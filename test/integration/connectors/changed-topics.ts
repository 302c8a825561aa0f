/** The sinks in a worker, while their topics are merged, grown and recreated. */
import { expect, it, onTestFinished } from 'vitest'
import { Client } from '../../../src/client/index.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import { startWorker } from '../../services/connect/support.ts'
import { eventually } from '../../support/wait.ts'
import { JSON_FORMAT, range, readObjects } from './s3-suite.ts'

const CONVERTERS = { 'key.converter': 'StringConverter', 'value.converter.schemas.enable': false }

async function setUp(...topics: string[]) {
  const cleanup = new AsyncDisposableStack()
  onTestFinished(() => cleanup.disposeAsync())
  const cluster = cleanup.use(await startCluster({ topics: topics.map((name) => ({ name, partitions: 1 })) }))
  const configs = { 'consumer.metadata.max.age.ms': 200, 'consumer.heartbeat.interval.ms': 100 }
  const worker = cleanup.adopt(await startWorker(cluster, configs), (started) => started.close())
  const client = cleanup.use(new Client({ bootstrap: cluster.bootstrap }))

  return {
    worker,
    admin: client.admin,
    /** A new client, which has no metadata from before a change. */
    async send(topic: string, numbers: number[], round: number) {
      await using own = new Client({ bootstrap: cluster.bootstrap })
      await own.producer().send(
        topic,
        numbers.map((n) => ({ key: `k${n}`, value: JSON.stringify({ n, round }) })),
      )
    },
    async recreate(name: string) {
      await client.admin.deleteTopics([name])
      await client.admin.createTopics([{ name, partitions: 1 }])
    },
  }
}

export function changedTopicCases(servers) {
  const search = (configs) => ({
    'connector.class': 'ElasticsearchSink',
    'connection.url': servers.search.url,
    ...CONVERTERS,
    ...configs,
  })

  /** Waits until the index has that many documents of each round. */
  async function indexHas(index: string, counts: Record<number, number>) {
    const find = async () => {
      await servers.search.call(`POST /${index}*/_refresh`)
      const { hits } = JSON.parse(await servers.search.call(`GET /${index}*/_search?size=1000`)).hits
      const rounds = Object.entries(Object.groupBy(hits, (hit) => hit._source.round))
      return Object.fromEntries(rounds.map(([round, documents]) => [round, documents.length]))
    }
    await expect.poll(find, { timeout: 30_000, interval: 200 }).toEqual(counts)
  }

  it('keeps the documents of merged topics, and of the predecessor of a recreated one', async () => {
    const { worker, send, recreate } = await setUp('left', 'right')
    await send('left', range(0, 10), 1)
    await send('right', range(0, 10), 1)
    await worker.create(
      'merging',
      search({
        topics: 'left,right',
        'tasks.max': 2,
        'key.ignore': true,
        transforms: 'all',
        'transforms.all.type': 'RegexRouter',
        'transforms.all.regex': '.*',
        'transforms.all.replacement': 'both',
      }),
    )
    await indexHas('both', { 1: 20 })

    await recreate('left')
    await send('left', range(0, 5), 2)
    await indexHas('both', { 1: 20, 2: 5 })
  })

  it('updates every document after its topic was grown, and after it was recreated', async () => {
    const { worker, admin, send, recreate } = await setUp('changing')
    await send('changing', range(0, 100), 1)
    await worker.create('changing', search({ topics: 'changing' }))
    await indexHas('changing', { 1: 100 })

    await worker.call('PUT /connectors/changing/pause')
    await worker.tasksAre('changing', 'PAUSED')
    await admin.createPartitions([{ topic: 'changing', count: 2 }])
    await send('changing', range(0, 300), 2)
    await worker.call('PUT /connectors/changing/resume')
    await indexHas('changing', { 2: 300 })

    await recreate('changing')
    await send('changing', range(0, 300).reverse(), 3)
    await indexHas('changing', { 3: 300 })
    expect((await worker.status('changing')).tasks).toMatchObject([{ state: 'RUNNING' }])
  })

  it('writes one index while another is blocked, and that one afterwards', async () => {
    const { worker, send } = await setUp('frozen', 'thawed')
    await servers.search.call('PUT /frozen', { settings: { 'index.blocks.write': true } })
    await send('frozen', range(0, 3), 1)
    await worker.create('waiting', search({ topics: 'frozen,thawed', 'max.retries': 0 }))
    const problems = async () => (await worker.status('waiting')).tasks?.[0]?.problems ?? []
    await eventually(async () => (await problems()).some(({ subject }) => subject === 'frozen-0'))
    await send('thawed', range(0, 3), 1)
    await indexHas('thawed', { 1: 3 })

    await servers.search.call('PUT /frozen/_settings', { 'index.blocks.write': false })
    await indexHas('frozen', { 1: 3 })
    await eventually(async () => (await problems()).length === 0)
  })

  it('uploads the rest of a deleted topic, and halts its successor before the first object', async () => {
    const { worker, send, recreate } = await setUp('archived')
    const config = {
      'connector.class': 'S3Sink',
      ...servers.s3.config,
      ...JSON_FORMAT,
      ...CONVERTERS,
      topics: 'archived',
      'flush.size': 10,
    }
    const stored = async () => Object.values(await readObjects(servers.s3, 'archived')).flat()
    await send('archived', range(0, 25), 1)
    await worker.create('archive', config)
    await eventually(async () => (await stored()).length === 20)

    await recreate('archived')
    await send('archived', range(100, 130), 2)
    const { tasks } = await worker.tasksAre('archive', 'FAILED')
    expect(tasks[0].trace).toContain('archived+0+0000000000.json exists')
    expect(await stored()).toEqual(range(0, 25))

    await worker.create('archive', { ...config, 'topics.dir': 'topics/archived/second' })
    await eventually(async () => (await stored()).length === 55)
  })
}
