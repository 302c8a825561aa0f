/** Operator mistakes on real processes with default configs, checked with kafkajs. */
import { createHash } from 'node:crypto'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { tryExecuteSync } from '../support/processes.ts'
import { sluiceCommand } from '../support/sluice.ts'
import { type BrokerProcess, startBroker } from './support/broker-process.ts'
import { freePort } from './support/free-port.ts'
import { kafkaOf } from './support/kafkajs-client.ts'

const RECORDS = 100
const ALL = [1, 2, 3]
const POLL = { timeout: 30_000, interval: 100 }

let root: string
let ports: number[]
let quorumPorts: number[]
const running = new Map<number, BrokerProcess>()

beforeEach(async () => {
  root = mkdtempSync(join(tmpdir(), 'sluice-lost-data-'))
  ports = await Promise.all(ALL.map(freePort))
  quorumPorts = await Promise.all(ALL.map(freePort))
})

afterEach(async () => {
  await stop([...running.keys()])
  rmSync(root, { recursive: true, force: true })
})

const dataOf = (name: number | string): string => join(root, String(name))
const controllerOf = (id: number): string => `127.0.0.1:${quorumPorts[id - 1]}`
const voters = (): string[] => ['--quorum', ALL.map((id) => `${id}@${controllerOf(id)}`).join(',')]
const kafkaAt = (id: number) => kafkaOf({ bootstrap: `127.0.0.1:${ports[id - 1]}` })

async function start(ids: readonly number[], options: (id: number) => string[] = voters): Promise<void> {
  const results = await Promise.allSettled(
    ids.map(async (id) => {
      const node = { dataDirectory: dataOf(id), port: ports[id - 1] ?? 0 }
      running.set(id, await startBroker({ ...node, arguments: ['--node-id', String(id), ...options(id)] }))
    }),
  )
  for (const result of results) if (result.status === 'rejected') throw result.reason
}

async function stop(ids: readonly number[], signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
  await Promise.all(ids.map((id) => running.get(id)?.kill(signal)))
  for (const id of ids) running.delete(id)
}

function wipe(...ids: number[]): void {
  for (const id of ids) rmSync(dataOf(id), { recursive: true })
}

function sluice(...args: string[]) {
  return tryExecuteSync(sluiceCommand(args))
}

async function write(id: number, topics: readonly string[]): Promise<void> {
  const producer = kafkaAt(id).producer()
  await producer.connect()
  const messages = Array.from({ length: RECORDS }, (_, index) => ({ value: `record-${index}` }))
  for (const topic of topics) await producer.send({ topic, messages })
  await producer.disconnect()
}

/** Waits until the topics serve all their records from that many in-sync replicas. */
async function expectServed(id: number, topics: readonly string[], replicas: number): Promise<void> {
  const describeTopics = async () => {
    const admin = kafkaAt(id).admin()
    await admin.connect()
    try {
      const metadata = await admin.fetchTopicMetadata({ topics: [...topics] })
      const offsets = await Promise.all(topics.map((topic) => admin.fetchTopicOffsets(topic)))
      return topics.map((_, index) => [
        offsets[index]?.[0]?.high,
        metadata.topics[index]?.partitions[0]?.isr.length,
      ])
    } finally {
      await admin.disconnect()
    }
  }
  await expect.poll(describeTopics, POLL).toEqual(topics.map(() => [String(RECORDS), replicas]))
}

async function expectVoters(id: number, expected: readonly number[]): Promise<void> {
  const listed = () => {
    const { stdout } = sluice('cluster', 'quorum', '-o', 'json', '--bootstrap', `127.0.0.1:${ports[id - 1]}`)
    const rows: { role: string; endpoint: string }[] = JSON.parse(stdout || '[]')
    return rows
      .filter(({ role }) => role !== 'observer')
      .map(({ endpoint }) => endpoint)
      .sort()
  }
  // Each attempt starts a process.
  await expect.poll(listed, { ...POLL, interval: 500 }).toEqual(expected.map(controllerOf).sort())
}

/** Reads only the paths that match, because a running node renames its other files. */
function fingerprint(directory: string, matches = /./): string[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .map((entry) => ({ path: join(entry.parentPath, entry.name), isFile: entry.isFile() }))
    .filter(({ path }) => matches.test(path))
    .map(({ path, isFile }) =>
      isFile ? `${path} ${createHash('sha1').update(readFileSync(path)).digest('hex')}` : path,
    )
    .sort()
}

test.each(['SIGTERM', 'SIGKILL'] as const)(
  'a partition removed from each node after %s is copied again',
  async (signal) => {
    // With three topics per node, each node loses one that it is elected for.
    const topics = Array.from({ length: 9 }, (_, index) => `t${index}`)
    await start(ALL)
    await write(1, topics)
    await stop(ALL, signal)
    for (const [index, topic] of topics.entries())
      rmSync(join(dataOf(Math.floor(index / 3) + 1), `${topic}-0`), { recursive: true })
    await start(ALL)
    await expectServed(1, topics, 3)
  },
)

describe('one node with several directories', () => {
  const withSecond = (): string[] => ['--data-dir', dataOf('b')]
  const topics = ['a', 'b', 'c', 'd']

  test.each([1, 'b'])('refuses to start without the mount %s, and changes nothing', async (missing) => {
    await start([1], withSecond)
    await write(1, topics)
    await stop([1])
    renameSync(dataOf(missing), dataOf('unmounted'))
    mkdirSync(dataOf(missing))
    const before = fingerprint(root)
    await expect(start([1], withSecond)).rejects.toThrow(/is empty.*Nothing was changed.*mount it/s)
    expect(fingerprint(root)).toEqual(before)
    renameSync(dataOf('unmounted'), dataOf(missing))
    await start([1], withSecond)
    await expectServed(1, topics, 1)
  })

  test('keeps the metadata log in metadata.log.dir, and refuses to start without it', async () => {
    const separate = (): string[] => ['--set', `metadata.log.dir=${dataOf('meta')}`]
    await start([1], separate)
    await write(1, topics)
    await stop([1], 'SIGTERM')
    const logsIn = (name: number | string) =>
      readdirSync(dataOf(name)).filter((entry) => entry.endsWith('-0'))
    expect([logsIn('meta'), logsIn(1)]).toEqual([['__cluster_metadata-0'], ['a-0', 'b-0', 'c-0', 'd-0']])
    const before = fingerprint(root)
    await expect(start([1], () => [])).rejects.toThrow(/no metadata log.*metadata\.log\.dir/s)
    expect(fingerprint(root)).toEqual(before)
    await start([1], separate)
    await expectServed(1, topics, 1)
  })

  test('restores its own stray partition, and leaves other directories alone', async () => {
    mkdirSync(join(dataOf(1), 'photos-2024'), { recursive: true })
    writeFileSync(join(dataOf(1), 'photos-2024', 'beach.jpg.deleted'), 'keep')
    const before = fingerprint(root, /photos/)
    await start([1], () => [])
    await write(1, ['a'])
    await stop([1], 'SIGTERM')
    renameSync(join(dataOf(1), 'a-0'), join(dataOf(1), `a-0.${'0'.repeat(32)}-stray`))
    await start([1], () => [])
    await expectServed(1, ['a'], 1)
    expect(fingerprint(root, /photos/)).toEqual(before)
  })
})

describe('a single node whose voter list grows to three', () => {
  beforeEach(async () => {
    await start([1], () => [])
    await write(1, ['orders'])
    await stop([1])
  })

  test('becomes one cluster with its data', async () => {
    await start([1])
    await start([2, 3])
    await expectServed(3, ['orders'], 3)
    await expectVoters(2, ALL)
  })

  test('refuses to start once the other two have formed their own cluster', async () => {
    await start([2, 3])
    await expect(start([1])).rejects.toThrow(
      /configured voters differ from the stored ones \(1\).*sluice node add/s,
    )
  })
})

test('a node with a new disk rejoins after an address change, even if it starts first', async () => {
  await start(ALL)
  await write(1, ['orders'])
  await expectVoters(1, ALL)
  await stop(ALL, 'SIGTERM')
  quorumPorts[2] = await freePort()
  wipe(2)
  const replaced = start([2])
  await expect
    .poll(() => readdirSync(root, { recursive: true }), POLL)
    .toContain(join('2', 'meta.properties'))
  await Promise.all([replaced, start([1, 3])])
  await expectServed(2, ['orders'], 3)
  await expectVoters(2, ALL)
})

describe('controller.quorum.bootstrap.servers', () => {
  const listing = (ids: readonly number[]) => (id: number) => [
    ...['--roles', 'both', '--listen', `CONTROLLER://${controllerOf(id)}`],
    ...['--set', `controller.quorum.bootstrap.servers=${ids.map(controllerOf).join(',')}`],
  ]

  test.each([[[1]], [ALL]])(
    'forms one cluster from the servers %j, which a wiped node rejoins',
    async (listed) => {
      await start(ALL, listing(listed))
      await write(2, ['orders'])
      await stop([3])
      wipe(3)
      await start([3], listing(listed))
      await expectServed(3, ['orders'], 3)
      await expectVoters(3, listed)
    },
  )
})

describe('after two of three nodes lost their disks and formed a new cluster', () => {
  beforeEach(async () => {
    await start(ALL)
    await write(1, ['orders'])
    await expectServed(1, ['orders'], 3)
    await stop(ALL)
    wipe(2, 3)
    await start([2, 3])
  })

  test('the survivor refuses it, and sluice recover brings the records back to all', async () => {
    const logs = fingerprint(dataOf(1), /\.log$/)
    await expect(start([1])).rejects.toThrow(/does not share its history with voters 2, 3.*sluice recover/s)
    expect(fingerprint(dataOf(1), /\.log$/)).toEqual(logs)

    const files = fingerprint(dataOf(1))
    const preview = sluice('recover', '--data-dir', dataOf(1), '-o', 'json')
    expect(JSON.parse(preview.stdout)).toMatchObject([
      { topic: 'orders', endOffset: RECORDS, outcome: 'in-sync' },
    ])
    expect(preview.stderr).toMatch(/Lost nodes: 2, 3.*Stop all consumers.*Nothing was changed/s)
    expect(fingerprint(dataOf(1))).toEqual(files)
    expect(sluice('recover', '--data-dir', dataOf(2))).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('Stop the node'),
    })

    // Node 2 keeps running, and node 3 is restarted.
    await stop([3])
    expect(sluice('recover', '--data-dir', dataOf(1), '--execute').code).toBe(0)
    expect(sluice('recover', '--data-dir', dataOf(1), '--execute').stderr).toContain('Recovered.')
    await start([1, 3])
    await expectServed(3, ['orders'], 3)
    await expectVoters(1, ALL)
    await stop([1])
    await write(2, ['later'])
    await expectServed(2, ['orders', 'later'], 2)
  })

  test('nodes that accepted other records refuse the recovered cluster and keep them', async () => {
    await write(2, ['other'])
    await stop([2, 3])
    const logs = fingerprint(dataOf(2), /other-0.*\.log$/)
    expect(sluice('recover', '--data-dir', dataOf(1), '--execute').code).toBe(0)
    await start([1])
    wipe(3)
    await start([3])
    await expect(start([2])).rejects.toThrow(/Node 2 holds about 100 records.*stop node 2, move .* away/s)
    expect(fingerprint(dataOf(2), /other-0.*\.log$/)).toEqual(logs)
    wipe(2)
    await start([2])
    await expectServed(2, ['orders'], 3)
  })
})
