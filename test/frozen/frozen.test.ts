/** This checkout opens the data directories of every release after a full stop. It runs in virtual time, from the moment of that stop. */
import { readdirSync, readFileSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { Client } from '../../src/client/index.ts'
import { describeGroup } from '../../src/client/internal.ts'
import type { MemoryDisk } from '../../src/runtime/memory/memory-disk.ts'
import { promiseTurn } from '../../src/runtime/node/timers/promise-turn.ts'
import { DATA } from '../../src/simulation/simulated-node.ts'
import { Simulation } from '../../src/simulation/simulation.ts'
import { EPOCH_MS } from '../../src/simulation/virtual-clock.ts'
import { executeSync } from '../support/processes.ts'
import { LAST_RELEASE } from '../support/releases.ts'
import { testDirectory } from '../support/test-directory.ts'
import { untilIn } from '../support/wait.ts'
import { ARCHIVES, archivePath, JOURNALED, MANIFEST, NODES, WITH_GROUP_STATE } from './archives.ts'
import { PARTITIONS, PAUSED_GROUP, readContents, readRecords, TOPIC, UNCOMMITTED_GROUP } from './contents.ts'

const WAIT_MS_MAX = 120_000

function copyTo(disk: MemoryDisk, from: string, to: string): void {
  for (const entry of readdirSync(from, { withFileTypes: true })) {
    const source = join(from, entry.name)
    const target = `${to}/${entry.name}`
    if (entry.isDirectory()) {
      disk.makeDirectory(target)
      copyTo(disk, source, target)
    } else {
      const file = disk.open(target, 'create')
      file.writeSync([readFileSync(source)], 0)
      file.syncSync()
      file.close()
    }
  }
  disk.syncDirectorySync(to)
}

/** Cuts each segment in the batch that node 1 lacks. A power cut may do that, because only the journals have synced that batch. */
function cutLastRecords(directory: string): void {
  for (const node of [2, 3])
    for (const { partition } of PARTITIONS) {
      const path = join(directory, `${node}/${TOPIC}-${partition}/00000000000000000000.log`)
      const position = readFileSync(path).indexOf('last-')
      expect(position).toBeGreaterThan(0)
      truncateSync(path, position)
    }
}

function thaw(name: string, alter?: (directory: string) => void) {
  const directory = testDirectory()
  executeSync(['tar', 'xzf', archivePath(name)], { cwd: directory })
  alter?.(directory)
  const { frozenMs, settings, contents } = JSON.parse(readFileSync(join(directory, MANIFEST), 'utf8'))
  const simulation = new Simulation({ seed: 1, nodes: 3, settings, keepsLines: true, hostTurn: promiseTurn })
  for (const node of simulation.nodes) {
    node.clockErrors.skewMs = frozenMs - EPOCH_MS
    copyTo(node.disk, join(directory, String(node.id)), DATA)
  }

  const connection = simulation.client('client')
  const client = new Client(connection)
  const run = <T>(work: Promise<T>) => simulation.settled(work)
  const time = { nowMs: () => simulation.queue.nowMs, step: () => simulation.pass(500) }
  return {
    simulation,
    connection,
    client,
    contents,
    run,
    read: () => run(readContents(client, 'acls' in contents)),
    until: (what: string, condition: () => Promise<boolean>) => untilIn(time, what, WAIT_MS_MAX, condition),
  }
}

it('has an archive of the last release', () => {
  expect(Object.values(ARCHIVES)).toContainEqual([LAST_RELEASE])
})

describe.each(Object.keys(ARCHIVES))('the data of %s', (name) => {
  it('opens whole, takes every feature level, and continues on equal replicas', async () => {
    const { simulation, client, contents, run, read, until } = thaw(name)
    const { admin } = client
    await simulation.start()
    expect(await read()).toEqual(contents)

    const features = await run(admin.describeFeatures())
    const pending = features.filter(({ level, maxLevel }) => level < maxLevel)
    if (pending.length > 0)
      await run(admin.updateFeatures(pending.map(({ name, maxLevel }) => ({ name, level: maxLevel }))))
    // Taking over the id aborts the transaction that the release left open.
    const producer = client.producer({ transactionalId: 'open' })
    const added = PARTITIONS.map(({ partition }) => ({ partition, key: 'added', value: 'added' }))
    await run(producer.transaction((transaction) => transaction.send(TOPIC, added)))
    await until('full ISRs', async () => {
      const topics = await run(admin.describeTopics(await run(admin.listTopics({ includeInternal: true }))))
      return topics.every(({ partitions }) => partitions.every(({ isr }) => isr.length === NODES.length))
    })

    for (const node of simulation.nodes) node.losePower()
    await simulation.start()
    // The power may have failed between the commit and its markers, which the new coordinator sends again.
    await until('the markers', async () => {
      const { records } = await read()
      return records.filter(({ key }) => key === 'added').length >= added.length
    })
    const { records, ...rest } = await read()
    expect({ ...rest, records: records.filter(({ key }) => key !== 'added') }).toEqual(contents)
    expect(records.filter(({ key }) => key === 'added')).toMatchObject(added)
    // A record is readable before the last replica has it.
    await until('equal replicas', async () =>
      PARTITIONS.every(({ partition }) => {
        const logs = simulation.nodes.map((node) => node.segmentBytes(TOPIC, partition).toString('base64'))
        return new Set(logs).size === 1
      }),
    )
    expect(simulation.transcript.lines.filter((line) => / error /.test(line))).toEqual([])
  })

  it('loses nothing if the node that lacks records starts long before one that has them', async () => {
    const { simulation, client, contents, run } = thaw(name)
    await run(Promise.all([1, 3].map((id) => simulation.node(id).start())))
    await simulation.pass(20_000)
    await simulation.start()
    expect(await run(readRecords(client, PARTITIONS))).toEqual(contents.records)
  })
})

it.each(JOURNALED)('restores the records that only the journals of %s have', async (name) => {
  const { simulation, contents, read } = thaw(name, cutLastRecords)
  await simulation.start()
  expect(await read()).toEqual(contents)
})

describe.each(WITH_GROUP_STATE)('the groups of %s', (name) => {
  it('stay paused', async () => {
    const { simulation, connection, run } = thaw(name)
    await simulation.start()
    const { pauses } = await run(describeGroup(connection, PAUSED_GROUP))
    expect(pauses).toMatchObject([{ topic: TOPIC }])
  })

  it('continue from a read position, which is no commit', async () => {
    const { simulation, client, run, until } = thaw(name)
    await simulation.start()
    expect(await run(client.admin.listGroupOffsets(UNCOMMITTED_GROUP))).toEqual([])

    const options = { autoCommit: false, offsetReset: 'latest', isolation: 'read_committed' } as const
    const consumer = client.consumer({ groupId: UNCOMMITTED_GROUP, topics: [TOPIC], ...options })
    const keys: string[] = []
    await until('the unread records', async () => {
      for (const { records } of await run(consumer.poll({ timeoutMs: 500 })))
        keys.push(...records.map(({ key }) => String(key)))
      return keys.length >= PARTITIONS.length
    })
    expect(keys.sort()).toEqual(['last-0', 'last-1', 'last-2'])
    await run(consumer.close())
  })
})
