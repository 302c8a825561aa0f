/** Real nodes and a real S3 server: the restore of a damaged bucket, and of one that an earlier release wrote. */
import { randomBytes, randomInt } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { crc32 } from 'node:zlib'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { openBackupStore } from '../../src/broker/backup/restore/open-store.ts'
import { PointReader } from '../../src/broker/backup/restore/point-reader.ts'
import { listPoints, openPoint } from '../../src/broker/backup/restore/points.ts'
import { Client } from '../../src/client/index.ts'
import { nodeObjectStores } from '../../src/runtime/node/objects/stores.ts'
import { nodeRandom } from '../../src/runtime/node/random.ts'
import { createNodeClock } from '../../src/runtime/node/timers/clock.ts'
import { keyOfExtent } from '../../src/storage/backup/backup-store.ts'
import { BrokerCluster } from '../cluster/support/broker-cluster.ts'
import { startBroker } from '../cluster/support/broker-process.ts'
import { kafkaOf, startConsumer, unique } from '../cluster/support/kafkajs-client.ts'
import { execute } from '../support/processes.ts'
import { buildRelease, LAST_RELEASE, releasesSince, THIRD_RELEASE } from '../support/releases.ts'
import { sluiceCommand } from '../support/sluice.ts'
import { PASSWORD, startS3 } from './connectors/servers.ts'

const NODES = [1, 2, 3]
const PARTITIONS = [0, 1]
const TIERED = { 'remote.storage.enable': 'true', 'segment.bytes': '1048576', 'local.retention.bytes': '1' }
const directory = mkdtempSync(join(tmpdir(), 'sluice-restore-'))
const keyFile = join(directory, 'backup.key')
const key = randomBytes(32)
let s3: Awaited<ReturnType<typeof startS3>>

const until = (check) => vi.waitFor(check, { timeout: 90_000, interval: 250 })

beforeAll(async () => {
  writeFileSync(keyFile, key.toString('base64'))
  s3 = await startS3()
}, 200_000)

afterAll(async () => {
  await s3?.close()
  rmSync(directory, { recursive: true })
})

async function sluice(...words: string[]) {
  const env = { ...process.env, AWS_ACCESS_KEY_ID: 'test', AWS_SECRET_ACCESS_KEY: PASSWORD }
  return JSON.parse(await execute(sluiceCommand([...words, '-o', 'json']), { env }))
}

function bucketAt(prefix: string) {
  const url = `s3://lake/${prefix}`
  const world = { objects: nodeObjectStores(createNodeClock()), random: nodeRandom }
  const keys = { accessKeyId: 'test', secretAccessKey: PASSWORD }
  const store = openBackupStore(world, { url, endpoint: s3.url, keys }, key)
  return {
    store,
    segmentKeys: async () => (await store.objects.list('tiered/')).filter((one) => one.endsWith('.segment')),
    restore: (target: string, ...flags: string[]) =>
      sluice(
        'restore',
        '--from',
        url,
        '--endpoint',
        s3.url,
        '--key-file',
        keyFile,
        '--data-dir',
        target,
        '--execute',
        ...flags,
      ),
    settings: {
      'object.store.url': url,
      'object.store.endpoint': s3.url,
      'object.store.access.key.id': keys.accessKeyId,
      'object.store.secret.access.key': keys.secretAccessKey,
      'backup.enable': 'true',
      'backup.key.file': keyFile,
      'backup.interval.ms': '1000',
      'remote.log.storage.system.enable': 'true',
      'remote.log.manager.task.interval.ms': '300',
      'offsets.topic.num.partitions': '2',
      'transaction.state.log.num.partitions': '2',
      'group.initial.rebalance.delay.ms': '0',
    },
  }
}

const clientOf = ({ bootstrap }) => new Client({ bootstrap: bootstrap.split(',') })
const recordsOf = (label: string, sizeBytes: number) =>
  PARTITIONS.map((partition) => ({ partition, key: label, value: randomBytes(sizeBytes) }))
const textOf = ({ name, offset, label, checksum }) => `${name}@${offset} ${label} ${checksum}`

/** What kafkajs reads as committed. A last record in each partition shows where that ends. */
async function readAll(cluster, topics: string[]) {
  const end = unique('end')
  await using client = clientOf(cluster)
  for (const topic of topics) await client.producer().send(topic, recordsOf(end, 1))
  const { consumer, inbox } = await startConsumer(kafkaOf(cluster), end, topics)
  const nameOf = ({ topic, partition }) => `${topic}-${partition}`
  await until(() => {
    const ended = inbox.all.filter(({ message }) => String(message.key) === end)
    expect(new Set(ended.map(nameOf)).size).toBe(topics.length * PARTITIONS.length)
  }).finally(() => consumer.disconnect())

  const records = inbox.all.map(({ message, ...place }) => ({
    name: nameOf(place),
    offset: Number(message.offset),
    label: String(message.key),
    checksum: crc32(message.value),
  }))
  // A change of leader makes kafkajs deliver records again.
  return [...new Map(records.map((record) => [textOf(record), record])).values()]
    .filter(({ label }) => !label.startsWith('end'))
    .sort((a, b) => a.name.localeCompare(b.name) || a.offset - b.offset)
}

const ROUND_MS_MIN = 50

/** Every third transaction aborts. Returns a function that stops the load. */
function startLoad(client: Client) {
  let isStopped = false
  const producer = client.producer()
  const teller = client.producer({ transactionalId: 'teller' })
  async function transact(round: number) {
    const transaction = await teller.beginTransaction()
    for (let step = 0; step < 4; step++)
      await Promise.all(
        ['ledger', 'history'].map((topic) =>
          transaction.send(topic, recordsOf(`${round}`, topic === 'history' ? 90_000 : 2_000)),
        ),
      )
    await (round % 3 === 0 ? transaction.abort() : transaction.commit())
  }
  const loops = [transact, (round) => producer.send('plain', recordsOf(`${round}`, 2_000))].map(
    async (write) => {
      for (let round = 0; !isStopped; round++) await Promise.all([write(round), sleep(ROUND_MS_MIN)])
    },
  )
  return async () => {
    isStopped = true
    await Promise.all(loops)
  }
}

/** Where the point has the records of each partition. */
async function fetchExtents(store, pointId: string) {
  const point = (await listPoints(store)).points.find(({ id }) => id === pointId)
  const { manifest, image } = await openPoint(store, point)
  const found = []
  for (const copy of manifest.partitions) {
    const name = `${image.topics.get(copy.topicId).name}-${copy.partition}`
    for (const extent of (await new PointReader(store, point).fetchWholeCopy(copy)).extents) {
      const baseOffset = Math.max(extent.baseOffset, extent.segment ? 0 : copy.startOffset)
      found.push({ ...extent, name, baseOffset, key: keyOfExtent(point.backupId, extent) })
    }
  }
  return found
}

/** Deletes or alters one object in a hundred, and at least one pack and one segment in each way. Returns the faults by key. */
async function damage({ objects }, extents) {
  const objectCount = (await objects.list('backups/')).length + (await objects.list('tiered/')).length
  const faults = new Map<string, string>()
  for (let index = 0; index < Math.max(4, objectCount / 100); index++) {
    const isWanted = ({ segment, name }) => (index % 4 < 2 ? segment : /^(ledger|plain)/.test(name))
    const candidates = extents.filter((extent) => isWanted(extent) && !faults.has(extent.key))
    const { key: victim, position, sizeBytes } = candidates[randomInt(candidates.length)]
    faults.set(victim, index % 2 === 0 ? 'missing' : 'corrupt')

    const body = Buffer.from(await objects.get(victim))
    body[position + randomInt(sizeBytes)] ^= 1
    await (index % 2 === 0 ? objects.delete(victim) : objects.put(victim, body))
  }
  return faults
}

test('a damaged bucket restores all but the listed offsets after the loss of every disk', {
  timeout: 400_000,
}, async () => {
  const { store, settings, restore, segmentKeys } = bucketAt('damaged')
  const topics = ['plain', 'ledger', 'history']
  const cluster = await BrokerCluster.start({ settings })
  await using cleanup = new AsyncDisposableStack()
  cleanup.defer(() => cluster.close())
  await using client = clientOf(cluster)
  await client.admin.createTopics(
    topics.map((name) => ({ name, partitions: 2, configs: name === 'history' ? TIERED : {} })),
  )

  const stopLoad = startLoad(client)
  await using _ = { [Symbol.asyncDispose]: stopLoad }
  await until(async () => {
    expect((await segmentKeys()).length).toBeGreaterThan(8)
    expect((await listPoints(store)).points.length).toBeGreaterThan(3)
  })
  const { id } = await sluice('backup', 'create', '--bootstrap', cluster.bootstrap).finally(stopLoad)
  const written = await readAll(cluster, topics)
  await Promise.all(NODES.map((node) => cluster.kill(node)))
  for (const node of NODES) rmSync(cluster.dataDirectory(node), { recursive: true })
  const extents = await fetchExtents(store, id)
  const faults = await damage(store, extents)

  await expect(restore(cluster.dataDirectory(1), '--point', id)).rejects.toThrow('add --accept-loss')
  const { losses, reportFile } = await restore(cluster.dataDirectory(1), '--point', id, '--accept-loss')
  expect(JSON.parse(readFileSync(reportFile, 'utf8')).losses).toEqual(losses)
  const lost = losses.flatMap(({ topic, partition, ranges }) =>
    ranges.map((range) => ({ ...range, name: `${topic}-${partition}` })),
  )
  const unreadable = lost.filter(({ cause }) => cause !== 'undecided')
  expect(new Map(unreadable.map(({ objectKey, cause }) => [objectKey, cause]))).toEqual(faults)
  for (const { name, objectKey, fromOffset, toOffset } of unreadable) {
    const { baseOffset, endOffset } = extents.find((one) => one.name === name && one.key === objectKey)
    expect([fromOffset >= baseOffset, toOffset <= endOffset]).toEqual([true, true])
  }

  // A partition has one producer, so a transaction's marker follows its last record.
  const isInPoint = ({ name, offset, label }) => {
    const last = name.startsWith('plain')
      ? offset
      : written.findLast((one) => one.name === name && one.label === label).offset + 1
    return last < extents.findLast((one) => one.name === name).endOffset
  }
  const isListed = ({ name, offset }) =>
    lost.some((one) => one.name === name && one.fromOffset <= offset && offset < one.toOffset)
  await Promise.all(NODES.map((node) => cluster.startNode(node)))
  const expected = written.filter((record) => isInPoint(record) && !isListed(record))
  expect((await readAll(cluster, topics)).map(textOf)).toEqual(expected.map(textOf))
  expect(written.some(isListed)).toBe(true)

  await sluice('backup', 'create', '--bootstrap', cluster.bootstrap)
  expect((await sluice('backup', 'verify', '--bootstrap', cluster.bootstrap)).losses).toEqual([])
  // The source's points stay damaged, and the background verification finds that object by object.
  await until(async () => {
    await sluice('bucket', 'accept-loss', '--execute', '--bootstrap', cluster.bootstrap)
    expect((await sluice('cluster', 'health', '--bootstrap', cluster.bootstrap)).warnings).toEqual([])
  })
})

const untilHealthy = ({ bootstrap }) =>
  until(async () =>
    expect((await sluice('cluster', 'health', '--bootstrap', bootstrap)).warnings).toEqual([]),
  )

/** Adds 25 records to each partition, and waits until segments of them are uploaded and a point has them. */
async function grow(cluster, { segmentKeys }, topics: string[]) {
  const before = await segmentKeys()
  await using client = clientOf(cluster)
  const producer = client.producer()
  for (let round = 0; round < 25; round++)
    await Promise.all(
      topics.map((topic) => producer.send(topic, recordsOf(`${round}`, topic === 'plain' ? 10 : 100_000))),
    )
  await until(async () =>
    expect((await segmentKeys()).filter((one) => !before.includes(one)).length).toBeGreaterThan(3),
  )
  await sluice('backup', 'create', '--bootstrap', cluster.bootstrap)
}

test.each(releasesSince(THIRD_RELEASE))(
  'the backup and the tiered topics of %s continue after a restore and after an upgrade',
  {
    timeout: 600_000,
  },
  async (release) => {
    const bucket = bucketAt(`upgraded-${release}`)
    const { objects } = bucket.store
    const topics = ['plain', 'history']
    const oldProgram = join(buildRelease(release, directory), 'bin/sluice.js')
    const upgraded = new Set<number>()
    const cluster = await BrokerCluster.start({
      settings: bucket.settings,
      programOf: (node) => (upgraded.has(node) ? undefined : oldProgram),
    })
    await using cleanup = new AsyncDisposableStack()
    cleanup.defer(() => cluster.close())
    await using client = clientOf(cluster)
    await client.admin.createTopics(
      [...topics, 'dropped'].map((name) => ({
        name,
        partitions: 2,
        configs: name === 'plain' ? {} : TIERED,
      })),
    )
    await grow(cluster, bucket, [...topics, 'dropped'])
    await client.admin.deleteTopics(['dropped'])
    const written = await readAll(cluster, topics)
    expect(written).toHaveLength(100)

    async function checkContinues(target, itsBucket) {
      await grow(target, itsBucket, topics)
      const records = await readAll(target, topics)
      expect([records.length, records.filter(({ offset }) => offset < 25)]).toEqual([200, written])
      await sluice('backup', 'verify', '--bootstrap', target.bootstrap)
      await untilHealthy(target)
    }

    // The restore gets a copy of the bucket, so that the two clusters do not meet. The catalogs go first, as they name the rest.
    const copy = bucketAt(`restored-${release}`)
    const oldKeys = []
    for (const prefix of ['backups/catalogs/', 'backups/data/', 'tiered/'])
      for (const one of await objects.list(prefix)) {
        const body = await objects.get(one)
        if (body !== null) await copy.store.objects.put(one, body)
        oldKeys.push(one)
      }
    const dataDirectory = join(directory, `restored-${release}`)
    await copy.restore(dataDirectory)
    const restored = await startBroker({ dataDirectory, settings: copy.settings })
    await checkContinues(restored, copy).finally(() => restored.kill('SIGKILL'))

    // Only the last release is upgraded node by node.
    for (const nodes of release === LAST_RELEASE ? NODES.map((node) => [node]) : [NODES]) {
      await Promise.all(nodes.map((node) => cluster.kill(node, 'SIGTERM')))
      for (const node of nodes) upgraded.add(node)
      await Promise.all(nodes.map((node) => cluster.startNode(node)))
      await until(() => sluice('cluster', 'health', '--bootstrap', cluster.bootstrap))
      await sluice('backup', 'create', '--bootstrap', cluster.bootstrap)
    }
    await checkContinues(cluster, bucket)

    await client.admin.deleteRecords(
      PARTITIONS.map((partition) => ({ topic: 'history', partition, offset: 40 })),
    )
    await client.admin.alterConfigs([{ type: 'broker', name: '', set: { 'backup.retention.ms': '1000' } }])
    await until(async () => {
      const left = [...(await objects.list('tiered/')), ...(await objects.list('backups/'))]
      expect(left.filter((one) => oldKeys.includes(one) && /segment|manifest|catalogs/.test(one))).toEqual([])
    })
    await untilHealthy(cluster)
  },
)
