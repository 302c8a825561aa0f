/** Restores and recoveries beside nodes that still have their data. */
import { describe, expect, it } from 'vitest'
import { loadedSnapshot } from '../../../src/broker/quorum/log/snapshot-manager.ts'
import { votersRecords } from '../../../src/broker/quorum/voters/voter-records.ts'
import {
  awaitedVotersRecord,
  hasAwaitedVotersMark,
} from '../../../src/coordination/metadata/awaited-voters.ts'
import { apply } from '../../../src/coordination/metadata/image/apply.ts'
import { snapshotRecords } from '../../../src/coordination/metadata/image/snapshot.ts'
import { encodeAtLevel } from '../../../src/coordination/metadata/record-versions.ts'
import { MetadataSnapshots } from '../../../src/storage/log/metadata-snapshots.ts'
import { LEADER_ACKS, operatorOf } from './support/operator.ts'
import { json, keysIn, RESTORE, send, startShop, successorOf, valuesOf, warningsOf } from './support/shop.ts'
import { createStage, startStage } from './support/stage.ts'

const SAVED = ['first', 'second', 'third']
const ordersOf = async (stage) => valuesOf(await stage.read('orders'))[0]

/** Three nodes, with a record that is newer than their restore point. */
async function startAfterPoint() {
  const shop = await startShop({ nodes: 3, configs: LEADER_ACKS })
  await shop.simulation.pass(1_000)
  await send(shop, 'orders', ['newer'])
  return Object.assign(shop, { operator: operatorOf(shop) })
}

/** New machines, of which node 1 has the restored data and runs. */
async function startRestoredNode(options = {}) {
  using shop = await startShop({ nodes: 3, configs: LEADER_ACKS })
  const next = successorOf(shop, { nodes: 3, ...options })
  const operator = operatorOf(next)
  await operator.restore(1)
  await next.run(next.simulation.node(1).start())
  return Object.assign(next, { operator })
}

describe('sluice restore, while the source writes to the bucket', () => {
  const WARNING = /A cluster wrote to this bucket \d+ s ago.*start it on an empty directory/

  it('warns in a script, and its advice for one lost disk loses nothing', async () => {
    using shop = await startAfterPoint()
    shop.simulation.node(1).wipe()
    expect(await shop.sluice(RESTORE)).toMatchObject({ exitCode: 0, errors: expect.stringMatching(WARNING) })

    await shop.simulation.start()
    await shop.operator.untilHealthy()
    expect(await ordersOf(shop)).toEqual([...SAVED, 'newer'])
  })

  it('asks at a terminal, and does not once the source has been silent for three intervals', async () => {
    using shop = await startShop()
    const node = shop.simulation.node(1)
    const answering = (answer: string) => ({ outputIsTerminal: true, readLine: async () => answer })
    const restore = (answer: string) => shop.sluice(`${RESTORE} --execute`, 1, '', answering(answer))

    await shop.until(() => keysIn(shop, 'writers/').length > 0)
    node.wipe()
    await shop.simulation.pass(80_000)
    expect(await restore('n')).toMatchObject({ exitCode: 5, errors: expect.stringMatching(WARNING) })
    expect(node.disk.list('/data')).toEqual([])
    expect(await restore('y')).toMatchObject({ exitCode: 0 })

    node.wipe()
    await shop.simulation.pass(11_000)
    expect(await restore('n')).toMatchObject({ exitCode: 0, errors: '' })
  })
})

describe.each(['restore', 'recover'])('after a %s of one node', (command) => {
  it.each([
    ['runs', false, false],
    ['runs, and was restored before', true, false],
    ['starts at the same time', false, true],
  ])('that node gives way to the majority, which %s', async (_, wasRestored, isRestarted) => {
    using shop = await startAfterPoint()
    const { operator, simulation } = shop
    if (wasRestored) {
      await json(shop, 'backup create')
      for (const node of simulation.nodes) node.wipe()
      await operator.restore(1)
      await simulation.start()
      await operator.untilHealthy()
    }

    await operator[command](1)
    await send(shop, 'orders', ['newest'])
    if (isRestarted) for (const node of simulation.nodes) node.kill()
    operator.start(1, 2, 3)
    await shop.until(() => !simulation.node(1).isRunning)
    await send(shop, 'orders', ['last'])

    const holdings =
      /Node [23] holds about \d+ records.*Node 1 holds about [45] records in 2 partitions, the newest from 20.*waits for voters/s
    const [problem] = await operator.problemsAt(2)
    for (const text of [operator.lastWordsOf(1), problem]) {
      expect(text).toMatch(holdings)
      expect(/To continue with the data of ([^:]+)/.exec(text)[1]).toBe('nodes 2, 3')
    }

    await operator.followFirstRemedy(operator.lastWordsOf(1))
    await operator.untilHealthy()
    expect(await ordersOf(shop)).toEqual([...SAVED, 'newer', 'newest', 'last'])
  })

  it('no node leaves a majority whose records are all on another node', async () => {
    using stage = createStage({ nodes: 3 })
    const { simulation } = stage
    const operator = operatorOf(stage)
    const broker = simulation.join()
    broker.ownSettings = { listeners: `PLAINTEXT://${broker.host}:9092` }
    await simulation.start()
    await stage.run(stage.admin.createTopics([{ name: 'orders', replicas: [[broker.id]] }]))
    await send(stage, 'orders', ['only'])
    await json(stage, 'backup create')
    const history = operator.historyOf(2)

    await operator[command](1)
    for (const node of simulation.nodes) node.kill()
    operator.start(1, 4)
    await simulation.pass(3_000)
    operator.start(2, 3)
    await stage.until(() => !simulation.node(1).isRunning)
    expect([2, 3, 4].map(operator.historyOf)).toEqual([history, history, history])
    await send(stage, 'orders', ['more'])
  })
})

describe('a restored node', () => {
  it('serves reads, takes writes with a majority, and is healthy with all voters and replicas', async () => {
    using next = await startRestoredNode()
    const { operator, simulation } = next
    const catalogs = keysIn(next, '/catalogs/')
    await simulation.pass(5_000)
    expect(await ordersOf(next)).toEqual(SAVED)
    expect(await next.run(operator.write(1, 'early'))).toBe(false)
    expect(await next.sluice('cluster health')).toMatchObject({
      exitCode: 1,
      output: expect.stringMatching(/takes no writes, because only 1 of 3 configured.*others \(2, 3\)/),
    })
    expect((await next.sluice('backup create')).errors).toContain('waits for its voters')
    expect(keysIn(next, '/catalogs/')).toEqual(catalogs)

    // The node follows the metadata, but cannot copy the records.
    simulation.node(2).disk.fault = (operation, path) =>
      operation === 'write' && /orders-0.*\.log/.test(path) ? 'ENOSPC' : null
    await next.run(simulation.node(2).start())
    await next.until(() => next.run(operator.write(1, 'fourth')))
    expect(await operator.problemsAt(1)).toEqual(
      expect.arrayContaining([
        expect.stringMatching(/^Only 2 of 3 configured voters.*others \(3\)/),
        'Restored topics that do not have their saved replicas yet: 1.',
      ]),
    )

    simulation.node(2).repairDisk()
    await simulation.start()
    await operator.untilHealthy()
    const partitions = next.imageOf().topics.get(next.imageOf().topicIds.get('orders')).partitions
    expect([...partitions.values()].map(({ isr }) => isr.length)).toEqual([3, 3])
    await next.until(() => !hasAwaitedVotersMark(next.imageOf()))
  })

  it.each([[[1]], [[1, 2]]])('goes on with the voters %j once its config has no others', async (voters) => {
    using next = await startRestoredNode()
    const { operator, simulation } = next
    simulation.node(1).kill()
    for (const id of voters) operator.configureVoters(id, voters)
    operator.start(...voters)
    await send(next, 'orders', ['fourth'])
    await next.until(async () => expect(await operator.problemsAt(1)).toEqual([]))
    expect((await warningsOf(next)).join().includes('need more brokers')).toBe(voters.length > 1)
  })

  it('takes no writes with its usual config after it has run alone', async () => {
    using next = await startRestoredNode()
    const { operator, simulation } = next
    for (const voters of [[1], [1, 2, 3]]) {
      await next.run(simulation.node(1).stop())
      operator.configureVoters(1, voters)
      await next.run(simulation.node(1).start())
      await simulation.pass(1_000)
      expect(await next.run(operator.write(1, 'fourth'))).toBe(voters.length === 1)
    }
  })

  it('takes writes alone if an earlier release restored it, which sets no mark', async () => {
    using shop = await startShop()
    using next = successorOf(shop, { nodes: 3 })
    const operator = operatorOf(next)
    await operator.restore(1)
    const removeMark = async ({ disk }) => {
      const snapshots = new MetadataSnapshots(disk, '/data/__cluster_metadata-0', () => 0)
      const { id, image, voters, history } = loadedSnapshot(snapshots.latest())
      const records = [...snapshotRecords(apply(image, [awaitedVotersRecord(false)]).image)]
      const encoded = records.map((record) => encodeAtLevel(record, image.features))
      await snapshots.write(id.endOffset + 1, id.epoch, encoded, 0, votersRecords(voters, false, history))
    }
    await next.run(next.simulation.node(1).offline(removeMark))

    await next.run(next.simulation.node(1).start())
    await send(next, 'orders', ['fourth'])
    expect(await operator.problemsAt(1)).toEqual([])
  })

  it('finds the voters that only bootstrap servers name', async () => {
    using next = await startRestoredNode({
      settings: {
        'controller.quorum.voters': null,
        'controller.quorum.bootstrap.servers': 'node-1:9093,node-2:9093,node-3:9093',
      },
    })
    expect(await next.run(next.operator.write(1, 'early'))).toBe(false)
    await next.simulation.start()
    await next.operator.untilHealthy()
    await send(next, 'orders', ['fourth'])
  })

  it('replaces a cluster without records that the empty nodes have formed', async () => {
    using shop = await startShop({ nodes: 3 })
    using next = successorOf(shop, { nodes: 3 })
    const operator = operatorOf(next)
    await next.run(Promise.all([2, 3].map((id) => next.simulation.node(id).start())))
    // A consumer has found that cluster, and has created its topic and the offsets topic.
    await next.run(next.admin.createTopics([{ name: 'orders', partitions: 1, replicationFactor: 2 }]))
    await next.run(next.admin.alterGroupOffsets('billing', [{ topic: 'orders', partition: 0, offset: 0 }]))
    await operator.restore(1)
    operator.start(1)
    await operator.untilHealthy()
    expect(await ordersOf(next)).toEqual(SAVED)
  })
})

describe('where two histories meet', () => {
  it('the first remedy keeps a survivor that has newer records than the restored majority', async () => {
    using shop = await startAfterPoint()
    const { operator, simulation } = shop
    simulation.node(3).kill()
    simulation.node(2).wipe()
    await operator.restore(1)
    await shop.run(Promise.all([1, 2].map((id) => simulation.node(id).start())))
    await simulation.pass(3_000)
    await shop.run(simulation.node(3).start())

    // The conflict is still reported when the node has been gone for a while.
    await simulation.pass(11_000)
    const problems = (await operator.problemsAt(1)).join()
    for (const text of [operator.lastWordsOf(3), problems])
      expect(/To continue with the data of ([^:]+)/.exec(text)[1]).toBe('node 3')
    await operator.followFirstRemedy(problems)
    await operator.untilHealthy()
    expect(await ordersOf(shop)).toEqual([...SAVED, 'newer'])
  })

  it('the restored majority takes no write until the running survivor has exited', async () => {
    using stage = await startStage({ nodes: 3 })
    const { simulation } = stage
    const operator = operatorOf(stage)
    await stage.run(stage.admin.createTopics([{ name: 'orders', replicas: [[3]] }]))
    await send(stage, 'orders', ['saved'])
    await json(stage, 'backup create')

    simulation.node(2).wipe()
    await operator.restore(1)
    // The survivor cannot see that it is outvoted.
    simulation.links.cut('node-2', 'node-3')
    await stage.run(Promise.all([1, 2].map((id) => simulation.node(id).start())))
    await stage.until(async () => (await operator.problemsAt(1))[0].includes('while a voter runs'))
    const acks = await stage.run(Promise.all([1, 3].map((id) => operator.write(id, 'contested'))))
    expect(acks).toEqual([false, true])

    simulation.links.heal()
    await stage.until(() => stage.run(operator.write(1, 'new')))
    expect(simulation.node(3).isRunning).toBe(false)
  })

  it('two restored nodes both wait, and the third node decides between them', async () => {
    using next = await startRestoredNode()
    const { operator, simulation } = next
    await operator.restore(2)
    await next.run(simulation.node(2).start())
    for (const id of [1, 2]) {
      expect(await next.run(operator.write(id, 'early'))).toBe(false)
      expect((await operator.problemsAt(id)).join()).toContain(`node ${3 - id} has another history`)
    }

    await next.run(simulation.node(3).start())
    const winner = operator.historyOf(3) === operator.historyOf(1) ? 1 : 2
    await next.until(() => !simulation.node(3 - winner).isRunning)
    await send(next, 'orders', ['fourth'])
    await operator.followFirstRemedy((await operator.problemsAt(winner)).join())
    await operator.untilHealthy()
  })

  it('a restored majority takes no writes beside a node that was forced to go on alone', async () => {
    using next = await startRestoredNode()
    const { operator, simulation } = next
    await operator.restore(3)
    operator.configureVoters(3, [3])
    await next.run(simulation.node(3).start())
    // Node 2 could join either.
    operator.configureVoters(2, [1, 2])
    await next.run(simulation.node(2).start())
    await next.until(async () =>
      expect((await operator.problemsAt(1))[0]).toContain('takes no writes while a voter runs'),
    )
    expect(await next.run(operator.write(1, 'early'))).toBe(false)

    simulation.node(3).kill()
    await send(next, 'orders', ['fourth'])
  })

  it('both keep running and fail their health, if the operator has forced one to go on alone', async () => {
    using shop = await startAfterPoint()
    const { operator, simulation } = shop
    await operator.restore(1)
    operator.configureVoters(1, [1])
    await shop.run(simulation.node(1).start())
    await shop.until(() => shop.run(operator.write(1, 'forced')))
    await simulation.pass(3_000)

    for (const id of [1, 2, 3])
      expect(/To continue with the data of ([^:]+)/.exec((await operator.problemsAt(id)).join())[1]).toBe(
        'node 1',
      )
    expect(['newer', 'forced'].filter((value) => !operator.storedText().includes(value))).toEqual([])

    // Node 1 has no other record of its former peers.
    for (const id of [2, 3]) simulation.node(id).kill()
    await shop.until(async () => expect(await operator.problemsAt(1)).toEqual([]))
  })
})
