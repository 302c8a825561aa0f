import { describe, expect, it } from 'vitest'
import { handlers as brokerHandlers } from '../../../src/broker/handlers/index.ts'
import { clusterHealth } from '../../../src/client/admin/cluster/health.ts'
import { alterGroupOffsets } from '../../../src/client/internal.ts'
import { topicByName } from '../../../src/coordination/metadata/image/image.ts'
import { DATA } from '../../../src/simulation/simulated-node.ts'
import { isTailMark } from '../../../src/storage/recovery/tail-mark.ts'
import { json, keysIn, RESTORE, send, startShop, successorOf, valuesOf, warningsOf } from './support/shop.ts'
import { startStage, URL } from './support/stage.ts'

it('names the point of a deleted topic that a client has created again', async () => {
  using shop = await startShop()
  await shop.run(shop.admin.deleteTopics(['orders']))
  await shop.run(shop.admin.createTopics([{ name: 'orders', partitions: 1 }]))
  for (const value of ['new', 'newer', 'newest']) {
    await send(shop, 'orders', [value])
    await json(shop, 'backup create')
  }
  expect((await shop.sluice('topic restore orders')).errors).toMatch(/--as.*--at/)

  const { errors } = await shop.sluice('topic restore orders --as copy')
  const [advice] = /--point \S+(?=\.$)/m.exec(errors)
  expect((await shop.sluice(`topic restore orders --as old ${advice}`)).errors).toBe('')
  expect(valuesOf(await shop.read('old'))).toEqual([['first', 'second', 'third'], ['other']])
})

describe('sluice restore', () => {
  it('shows the plan and changes nothing without --execute', async () => {
    using shop = await startShop()
    using next = successorOf(shop)
    const { output } = await next.sluice(RESTORE)
    expect(output).toContain(`Point ${shop.point.id} of cluster`)
    expect(output).toMatch(/orders +2 +1 +\d+ B/)
    expect(output).toContain('Nothing was changed')
    expect(next.simulation.node(1).disk.list(DATA)).toEqual([])
  })

  it.each([
    [3, 3],
    [3, 1],
    [1, 3],
  ])('restores a cluster of %i nodes as one of %i', async (before, after) => {
    using shop = await startShop({ nodes: before })
    await shop.run(
      shop.admin.alterQuotas([{ entity: { user: 'app' }, values: { producer_byte_rate: 1024 } }]),
    )
    await json(shop, 'backup create')

    using next = successorOf(shop, { nodes: after })
    await json(next, `${RESTORE} --execute`)
    await next.simulation.start()
    await send(next, 'orders', ['fourth'])
    expect(valuesOf(await next.read('orders'))).toEqual([['first', 'second', 'third', 'fourth'], ['other']])
    expect(await next.run(next.admin.listGroupOffsets('billing'))).toMatchObject([{ offset: 2 }])
    expect([...next.imageOf().quotas.keys()]).toEqual([...shop.imageOf().quotas.keys()])
    expect(next.imageOf().configs.get('2:orders')?.values.get('max.message.bytes')).toBe('2000000')

    await next.until(async () => {
      const { nodes, partitions } = await next.run(clusterHealth(next.cluster, 4_000))
      expect([nodes.filter(({ isVoter }) => isVoter).length, partitions]).toEqual([after, []])
      const isrs = [...topicByName(next.imageOf(), 'orders').partitions.values()].map(({ isr }) => isr.length)
      // The topic has the default replication factor, which follows the number of brokers.
      expect(isrs).toEqual([after, after])
    })
    if (before === 3 && after === 3) {
      next.simulation.node(1).wipe()
      expect(valuesOf(await next.read('orders'))[0]).toHaveLength(4)
    }
  })

  it('continues to back up beside the source, and never changes its objects', async () => {
    using shop = await startShop()
    using next = successorOf(shop, {
      settings: { 'backup.interval.ms': '1000', 'backup.retention.ms': '1000' },
    })
    await next.simulation.pass(60_000)
    await json(next, `${RESTORE} --execute`)
    await next.simulation.start()
    await next.run(next.admin.deleteTopics(['orders']))
    await next.simulation.pass(30_000)

    for (const [key, body] of shop.store.objects) expect(next.store.objects.get(key), key).toEqual(body)
    const points = await json(next, 'backup list')
    expect(new Set(points.map(({ backupId }) => backupId)).size).toBe(2)
    await json(next, 'topic restore orders')
    expect(valuesOf(await next.read('orders'))[0]).toEqual(['first', 'second', 'third'])
  })

  it('asks for a point if two clusters write to the bucket', async () => {
    using shop = await startShop()
    using drill = successorOf(shop)
    await drill.simulation.pass(20_000)
    await json(drill, `${RESTORE} --execute`)
    await drill.simulation.start()
    await shop.simulation.pass(40_000)
    await json(drill, 'backup create')
    const { id } = await json(shop, 'backup create')

    using next = successorOf({ store: { objects: new Map([...drill.store.objects, ...shop.store.objects]) } })
    expect((await next.sluice(RESTORE)).errors).toContain('Two clusters have written to this bucket')
    expect((await json(next, `${RESTORE} --point ${id}`)).point.id).toBe(id)
  })

  it('chooses the newest point at or before --at', async () => {
    using shop = await startShop()
    await shop.simulation.pass(5_000)
    await send(shop, 'orders', ['mistake'])
    await json(shop, 'backup create')

    using next = successorOf(shop)
    const at = new Date(Date.parse(shop.point.time) + 1_000).toISOString()
    expect((await json(next, `${RESTORE} --at ${at} --execute`)).point.id).toBe(shop.point.id)
    expect((await next.sluice(`backup verify --from ${URL} --at 2001-01-01`)).errors).toContain(
      'No restore point is that old',
    )
    await next.simulation.start()
    expect(valuesOf(await next.read('orders'))[0]).toEqual(['first', 'second', 'third'])
  })

  it('leaves no file to be deleted later, for which the command would wait', async () => {
    using shop = await startShop()
    await shop.run(shop.admin.deleteRecords([{ topic: 'orders', partition: 0, offset: 2 }]))
    await json(shop, 'backup create')
    using next = successorOf(shop)
    await json(next, `${RESTORE} --execute`)
    await next.simulation.pass(100)
    const names = next.simulation
      .node(1)
      .disk.list(`${DATA}/orders-0`)
      .map(({ name }) => name)
    expect(names.filter((name) => name.endsWith('.deleted') && !isTailMark(name))).toEqual([])
  })

  it('accepts a directory in which `rm -r *` has left the hidden files of a killed node', async () => {
    using shop = await startShop()
    using next = successorOf(shop)
    const { disk } = next.simulation.node(1)
    for (const name of ['.lock', '.watchdog']) disk.makeDirectory(`${DATA}/${name}`)
    expect((await json(next, `${RESTORE} --execute`)).point.id).toBe(shop.point.id)
  })

  it('refuses a directory with data', async () => {
    using shop = await startShop()
    await shop.run(shop.simulation.node(1).stop())
    const before = shop.simulation.node(1).segmentBytes('orders', 0)
    expect(await shop.sluice(`${RESTORE} --execute`)).toMatchObject({
      exitCode: 1,
      errors: expect.stringContaining('/data is not empty'),
    })
    expect(shop.simulation.node(1).segmentBytes('orders', 0)).toEqual(before)
  })

  it('aborts open transactions, and fences the producers and consumers of the old cluster', async () => {
    using shop = await startShop()
    const { simulation, client, run } = shop
    const consumer = client.consumer({
      groupId: 'shipping',
      topics: ['orders'],
      autoCommit: false,
      offsetReset: 'earliest',
    })
    await run(consumer.batches()[Symbol.asyncIterator]().next())
    const member = consumer.groupMetadata
    const transaction = await run(client.producer({ transactionalId: 'pay' }).beginTransaction())
    await run(transaction.send('orders', { partition: 0, value: 'debit' }))
    await json(shop, 'backup create')
    await run(transaction.send('orders', { partition: 1, value: 'credit' }))

    simulation.node(1).wipe()
    await json(shop, `${RESTORE} --execute`)
    await simulation.start()
    await expect(run(transaction.commit())).rejects.toMatchObject({ code: 'INVALID_PRODUCER_ID_MAPPING' })
    const late = await run(client.producer({ transactionalId: 'late' }).beginTransaction())
    await expect(
      run(late.sendOffsets([{ topic: 'orders', partition: 0, offset: 99 }], member)),
    ).rejects.toThrow(/member|generation/i)
    await run(late.abort())
    expect(valuesOf(await shop.read('orders'))).toEqual([['first', 'second', 'third'], ['other']])
  })

  it('restores an excluded topic without records, at its end offset', async () => {
    using shop = await startShop({ settings: { 'backup.exclude.topics': 'ord*,__*' } })
    expect((await shop.sluice('topic restore orders --as copy')).errors).toContain(
      'backup.exclude.topics matched it',
    )
    using next = successorOf(shop)
    await json(next, `${RESTORE} --execute`)
    await next.simulation.start()
    expect((await next.read('orders'))[0]).toEqual({ startOffset: 3, endOffset: 3, records: [] })
    expect(await next.run(next.admin.listGroupOffsets('billing'))).toMatchObject([{ offset: 2 }])
  })

  it('keeps the offsets of an active group of KIP-848, however old its last commit is', async () => {
    const settings = { 'offsets.retention.minutes': '1', 'offsets.retention.check.interval.ms': '1000' }
    using shop = await startShop({ settings })
    const options = { groupId: 'billing', topics: ['orders'], autoCommit: false, protocol: 'consumer' }
    const consumer = shop.client.consumer(options)
    await shop.run(consumer.batches()[Symbol.asyncIterator]().next())
    await shop.simulation.pass(70_000)
    await json(shop, 'backup create')

    using next = successorOf(shop, { settings })
    await next.simulation.pass(80_000)
    await json(next, `${RESTORE} --execute`)
    await next.simulation.start()
    await next.simulation.pass(5_000)
    expect(await next.run(next.admin.listGroupOffsets('billing'))).toMatchObject([{ offset: 2 }])
  })

  it('offers the points of the previous catalog if the newest is corrupt', async () => {
    using shop = await startShop()
    await json(shop, 'backup create')
    using next = successorOf(shop)
    next.store.objects.set(keysIn(next, '/catalogs/').sort().at(-1), Buffer.from('junk'))
    expect((await next.sluice(RESTORE)).errors).toContain('Choose a point with --point')
    await json(next, `${RESTORE} --point ${shop.point.id} --execute`)
  })

  const flip = (body: Buffer) =>
    Buffer.from(body.map((byte, index) => (index === body.length - 9 ? byte ^ 1 : byte)))
  describe.each(['packs', 'manifests', 'catalogs'])('with faulty %s', (kind) => {
    it.each([
      ['missing', () => null, /is missing|no restore point/],
      ['truncated', (body) => body.subarray(0, -1), /is truncated/],
      ['altered', flip, /is corrupt/],
    ])('reports a %s object, and no node starts on what was written', async (_, damage, message) => {
      using shop = await startShop()
      using next = successorOf(shop)
      for (const key of keysIn(next, `/${kind}/`)) {
        const body = damage(next.store.objects.get(key))
        if (body === null) next.store.objects.delete(key)
        else next.store.objects.set(key, body)
      }

      for (const words of [`backup verify --from ${URL}`, `${RESTORE} --execute`])
        expect(await next.sluice(words)).toMatchObject({
          exitCode: 1,
          errors: expect.stringMatching(message),
        })
      if (kind !== 'packs') return expect(next.simulation.node(1).disk.list(DATA)).toEqual([])
      await next.simulation.start()
      expect(next.simulation.transcript.lines.join('\n')).toContain('The restore into /data is not complete')

      for (const [key, body] of shop.store.objects) next.store.objects.set(key, body)
      await json(next, `${RESTORE} --execute`)
      await next.simulation.start()
      expect(valuesOf(await next.read('orders'))[1]).toEqual(['other'])
    })
  })
})

describe('backup.key.file', () => {
  async function startWithUser(settings) {
    const shop = await startShop({ settings })
    await shop.run(
      shop.admin.setCredentials([{ user: 'alice', mechanism: 'scram-sha-256', password: 'secret' }]),
    )
    await json(shop, 'backup create')
    return shop
  }
  const holds = ({ store }, text: string) => [...store.objects.values()].some((body) => body.includes(text))

  it('encrypts every object, and restores users only with that key', async () => {
    using shop = await startWithUser({ 'backup.key.file': '/key' })
    expect(['second', 'orders', 'alice'].filter((text) => holds(shop, text))).toEqual([])

    using next = successorOf(shop)
    expect((await next.sluice(RESTORE)).errors).toContain('is encrypted, and no key was given')
    expect((await next.sluice(`${RESTORE} --key-file /other-key`)).errors).toContain(
      'is encrypted with another key',
    )
    await json(next, `${RESTORE} --key-file /key --execute`)
    await next.simulation.start()
    expect([...next.imageOf().scramUsers.values()]).toEqual([...shop.imageOf().scramUsers.values()])
  })

  it('leaves credentials out if it is not set', async () => {
    using shop = await startWithUser({})
    expect([holds(shop, 'second'), holds(shop, 'alice')]).toEqual([true, false])
    using next = successorOf(shop)
    expect((await next.sluice(RESTORE)).errors).toContain('it has no SCRAM users')
    expect((await next.sluice(`${RESTORE} --key-file /key`)).errors).toContain(
      'is not encrypted, but a key was given',
    )
  })
})

describe('sluice topic restore', () => {
  it('brings a deleted topic back with its offsets, configs and groups', async () => {
    using shop = await startShop({ nodes: 3 })
    await shop.run(shop.admin.deleteRecords([{ topic: 'orders', partition: 0, offset: 1 }]))
    const producer = shop.client.producer({ transactionalId: 'pay' })
    await shop.run(
      producer.transaction((transaction) => transaction.send('orders', { partition: 0, value: 'paid' })),
    )
    const open = await shop.run(producer.beginTransaction())
    await shop.run(open.send('orders', { partition: 0, value: 'open' }))
    await json(shop, 'backup create')
    await shop.run(open.abort())
    const before = await shop.until(() => shop.read('orders'))
    await shop.run(shop.admin.deleteTopics(['orders']))
    await json(shop, 'backup create')

    expect((await json(shop, 'topic restore orders')).groups).toMatchObject([
      { groupId: 'billing', isRestored: true },
    ])
    expect(await shop.read('orders')).toEqual(before)
    expect(await shop.run(shop.admin.listGroupOffsets('billing'))).toMatchObject([{ offset: 2 }])
    expect(shop.imageOf().configs.get('2:orders')?.values.get('max.message.bytes')).toBe('2000000')
    await shop.run(
      producer.transaction((transaction) => transaction.send('orders', { partition: 0, value: 'next' })),
    )
    for (const node of shop.simulation.nodes) node.losePower()
    await shop.simulation.start()
    await shop.until(async () =>
      expect(valuesOf(await shop.read('orders'))[0]).toEqual(['second', 'third', 'paid', 'next']),
    )
  })

  it('restores a group that has committed a negative offset, as the resetOffsets of kafkajs does', async () => {
    using shop = await startShop()
    const offsets = [2, -2].map((offset, partition) => ({ topic: 'orders', partition, offset }))
    await shop.run(alterGroupOffsets(shop.cluster, 'billing', offsets))
    await json(shop, 'backup create')
    await shop.run(shop.admin.deleteTopics(['orders']))
    expect((await json(shop, 'topic restore orders')).groups).toMatchObject([{ isRestored: true, offsets }])
  })

  it('refuses an existing topic, and restores it under another name', async () => {
    using shop = await startShop()
    expect((await shop.sluice('topic restore orders')).errors).toContain('The topic orders exists')
    expect((await shop.sluice('topic restore absent')).errors).toContain(
      'No restore point has the topic absent',
    )
    expect((await shop.sluice('topic restore __consumer_offsets --as copy')).errors).toContain(
      'An internal topic',
    )
    expect((await shop.sluice('topic restore orders --as copy -c retention.ms=soon')).errors).toContain(
      'retention.ms',
    )
    await json(shop, 'topic restore orders --as copy -c retention.ms=-1')
    expect(await shop.read('copy')).toEqual(await shop.read('orders'))
    expect(shop.imageOf().configs.get('2:copy')?.values.get('retention.ms')).toBe('-1')
  })

  it.each([1, 2, 3])(
    'accepts no writes until it is complete, also if node %i fails meanwhile',
    async (nodeId) => {
      using shop = await startShop({ nodes: 3 })
      for (let round = 0; round < 4; round++) {
        await send(shop, 'orders', [`more-${round}`], round % 2)
        await json(shop, 'backup create')
      }
      shop.store.faults = { latencyMsMax: 1_000 }
      const interfere = async () => {
        while (!shop.imageOf(nodeId).topicIds.has('copy')) await shop.cluster.pause(5)
        const sent = shop.client.producer().send('copy', { partition: 0, value: 'late' })
        await shop.cluster.pause(1_500)
        shop.simulation.node(nodeId).kill()
        return await sent
      }
      const interfering = interfere()
      await json(shop, 'topic restore orders --as copy')

      expect(await shop.run(interfering)).toMatchObject({ offset: 5 })
      const [first, second] = valuesOf(await shop.read('orders'))
      expect(valuesOf(await shop.read('copy'))).toEqual([[...first, 'late'], second])
    },
  )

  it('does not reset a consumer whose restored offset has not arrived yet', async () => {
    using shop = await startShop()
    shop.store.faults = { latencyMsMax: 1_000 }
    const consume = async () => {
      while (!shop.imageOf().topicIds.has('copy')) await shop.cluster.pause(5)
      const consumer = shop.client.consumer({ offsetReset: 'earliest' })
      consumer.assign([{ topic: 'copy', partition: 0, offset: 2 }])
      return (await consumer.batches()[Symbol.asyncIterator]().next()).value.records[0].offset
    }
    const consumed = consume()
    await json(shop, 'topic restore orders --as copy')
    expect(await shop.run(consumed)).toBe(2)
  })

  it('restores offsets above 2^31', async () => {
    const logs = new Map()
    const handlers = brokerHandlers.map((handler) => ({
      ...handler,
      handle(request, call) {
        logs.set('orders', call.broker.partitions.byName('orders', 0).log)
        handler.handle(request, call)
      },
    }))
    using shop = await startStage({ nodes: 1, handlers })
    await shop.run(shop.admin.createTopics([{ name: 'orders', partitions: 1 }]))
    await shop.read('orders')
    await shop.run(new Promise((done) => logs.get('orders').truncateFullyAndStartAt(2 ** 33, done)))
    await send(shop, 'orders', ['far'])
    await json(shop, 'backup create')
    await json(shop, 'topic restore orders --as copy')
    expect((await shop.read('copy'))[0].records).toMatchObject([{ offset: 2 ** 33, value: 'far' }])
  })

  it('fails on a corrupt object, and keeps the topic out of later points', async () => {
    using shop = await startShop()
    const [key] = keysIn(shop, '/packs/')
    const body = Buffer.from(shop.store.objects.get(key))
    body[body.indexOf('second')] ^= 1
    shop.store.objects.set(key, body)

    expect(await shop.sluice('topic restore orders --as copy')).toMatchObject({
      exitCode: 1,
      errors: expect.stringMatching(/The restore of copy failed.*is corrupt/),
    })
    expect((await shop.sluice('backup verify')).errors).toContain('is corrupt')
    expect((await warningsOf(shop))[0]).toContain('Points that do not restore completely')
    await shop.until(
      async () =>
        expect(await warningsOf(shop)).toEqual([expect.stringContaining('whose restore is not complete: 1')]),
      120_000,
    )
    expect((await json(shop, 'backup create')).topicCount).toBe(shop.point.topicCount)
    await shop.run(shop.admin.deleteTopics(['copy']))
    expect(await warningsOf(shop)).toEqual([])
  })
})
