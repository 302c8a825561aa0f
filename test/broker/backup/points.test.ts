import { describe, expect, it } from 'vitest'
import { handlers as brokerHandlers } from '../../../src/broker/handlers/index.ts'
import { stepAction } from '../../../src/protocol/extensions/backup.ts'
import { json, keysIn, send, startShop, successorOf, valuesOf, warningsOf } from './support/shop.ts'
import { startStage } from './support/stage.ts'

describe('backups', () => {
  it('make as many requests for 200 partitions as for 2', async () => {
    const counts = []
    for (const partitions of [2, 200]) {
      using stage = await startStage({ nodes: 1 })
      await stage.run(stage.admin.createTopics([{ name: 'wide', partitions }]))
      await json(stage, 'backup create')
      await stage.run(
        stage.client.producer().send(
          'wide',
          Array.from({ length: partitions }, (_, partition) => ({ partition, value: 'x' })),
        ),
      )
      const before = stage.store.requestCounts.put
      await json(stage, 'backup create')
      counts.push(stage.store.requestCounts.put - before)
    }
    expect(counts).toEqual([3, 3])
  })

  it('report an outage of the bucket, delay no client, and catch up', async () => {
    using shop = await startShop({ nodes: 3, settings: { 'backup.interval.ms': '2000' } })
    expect((await shop.sluice('cluster health')).output).toMatch(/Newest restore point: \d s ago/)
    const producer = shop.client.producer({ transactionalId: 'pay' })
    const pay = () =>
      shop.run(producer.transaction((transaction) => transaction.send('orders', { value: 'x' })))
    await pay()

    shop.store.faults = { isDown: true }
    for (let second = 0; second < 40; second++) {
      const startMs = shop.clock.monotonicMs()
      await pay()
      expect(shop.clock.monotonicMs() - startMs).toBeLessThan(100)
      await shop.simulation.pass(1_000)
    }
    expect(await warningsOf(shop)).toContainEqual(
      expect.stringMatching(/restore point is 4\d s old.*did not respond/),
    )
    expect(await shop.sluice('backup status')).toMatchObject({
      exitCode: 1,
      output: expect.stringContaining('(overdue)'),
    })
    expect((await shop.sluice('backup create --timeout 5s')).errors).toContain(
      'No restore point was completed in time',
    )

    shop.store.faults = {}
    expect((await shop.sluice('backup create')).exitCode).toBe(0)
    expect(await json(shop, 'backup status')).toMatchObject({ isOverdue: false, problem: null })
  })

  it('are throttled, and resume after a failover', async () => {
    const settings = {
      'backup.enable': 'false',
      'backup.interval.ms': '1000',
      'backup.throttle.bytes.per.second': '1000000',
    }
    using stage = await startStage({ settings })
    await stage.run(stage.admin.createTopics([{ name: 'large', partitions: 1 }]))
    await send(stage, 'large', Array(60).fill('x'.repeat(250_000)))
    const startMs = stage.clock.monotonicMs()
    await stage.run(stage.admin.alterConfigs([{ type: 'broker', name: '', set: { 'backup.enable': true } }]))
    await stage.until(async () => (await json(stage, 'backup status')).storedBytes > 0)
    const [firstPack] = keysIn(stage, '/packs/')
    stage.simulation.node(1).kill()

    const point = await json(stage, 'backup create')
    expect(stage.clock.monotonicMs() - startMs).toBeGreaterThan(point.sizeBytes / 1_000)
    expect(await json(stage, 'backup verify')).toMatchObject({ verifiedBytes: point.sizeBytes })
    expect(keysIn(stage, '/packs/')).toContain(firstPack)
  })

  it('delete what no point needs', async () => {
    using shop = await startShop({
      settings: { 'backup.interval.ms': '1000', 'backup.retention.ms': '5000' },
    })
    await send(shop, 'orders', ['secret'.repeat(1_000)])
    await shop.run(
      shop.admin.alterGroupOffsets('shares-the-pack', [{ topic: 'orders', partition: 0, offset: 1 }]),
    )
    await json(shop, 'backup create')
    await shop.run(shop.admin.deleteTopics(['orders']))
    await shop.simulation.pass(30_000)
    expect([...shop.store.objects.values()].some((body) => body.includes('secret'))).toBe(false)
    expect(keysIn(shop, '/manifests/').length).toBeLessThan(17)
    await json(shop, 'backup verify')
  })

  it.each(['/packs/', 'backups/'])('upload the records again after %s were deleted', async (part) => {
    using shop = await startShop({ settings: { 'backup.interval.ms': '1000' } })
    for (const key of keysIn(shop, part)) shop.store.objects.delete(key)
    await shop.simulation.pass(15_000)
    expect(shop.simulation.transcript.lines.join('\n')).toContain('is missing, and was written again')
    await json(shop, 'backup verify')
    await json(shop, 'topic restore orders --as copy')
    expect(await shop.read('copy')).toEqual(await shop.read('orders'))
  })

  it('lose no point while their objects are out of sight, as on an unmounted disk', async () => {
    using shop = await startShop({ settings: { 'backup.interval.ms': '1000' } })
    await shop.run(shop.admin.deleteTopics(['orders']))
    const hidden = new Map(shop.store.objects)
    shop.store.objects.clear()
    await shop.simulation.pass(15_000)
    shop.store.objects.clear()
    for (const [key, body] of hidden) shop.store.objects.set(key, body)
    await shop.simulation.pass(30_000)

    expect((await shop.sluice('topic restore orders')).exitCode).toBe(0)
    expect(valuesOf(await shop.read('orders'))[0]).toEqual(['first', 'second', 'third'])
  })

  it('create a point that can be restored, right after the bucket was emptied', async () => {
    using shop = await startShop()
    shop.store.objects.clear()
    const { id } = JSON.parse((await shop.sluice('backup create --json')).output)
    await json(shop, `backup verify --point ${id}`)
  })

  it('begin anew if the next leader cannot read the newest manifest', async () => {
    using shop = await startShop({ nodes: 3 })
    for (const key of keysIn(shop, '/manifests/')) shop.store.objects.delete(key)
    shop.simulation.node(1).kill()
    expect((await shop.sluice('backup create')).exitCode).toBe(0)
    await json(shop, 'backup verify')
  })

  it('keep the records that are deleted between the cut and its upload', async () => {
    let purge = null
    const handlers = brokerHandlers.map((handler) => {
      const handle = (request, call) => {
        const isUpload = request.action === stepAction.upload && request.cutId !== ''
        const log = call.broker.partitions.byName('orders', 0).log
        if (isUpload && purge !== null) log.deleteRecordsBefore(purge)
        handler.handle(request, call)
      }
      return handler.api.name === 'BackupStep' ? { ...handler, handle } : handler
    })
    using shop = await startStage({ nodes: 2, handlers })
    await shop.run(shop.admin.createTopics([{ name: 'orders', replicas: [[2]] }]))
    await json(shop, 'backup create')
    await send(shop, 'orders', ['first', 'second'])
    purge = 2
    await json(shop, 'backup create')
    expect((await shop.read('orders'))[0].startOffset).toBe(2)
    await json(shop, 'topic restore orders --as copy')
    expect(valuesOf(await shop.read('copy'))).toEqual([['first', 'second']])
  })

  it('keep the last point of a deleted topic when its hour is thinned out', async () => {
    using shop = await startShop({ settings: { 'backup.interval.ms': '1200000' } })
    await shop.simulation.pass(1_300_000)
    await send(shop, 'orders', ['last'])
    await shop.simulation.pass(1_200_000)
    await shop.run(shop.admin.deleteTopics(['orders']))
    await shop.simulation.pass(5_000_000)
    await json(shop, 'topic restore orders')
    expect(valuesOf(await shop.read('orders'))[0]).toContain('last')
  })

  it('leave the bucket of another cluster alone', async () => {
    using shop = await startShop()
    using other = successorOf(shop)
    await other.simulation.start()
    await other.until(async () =>
      expect(await warningsOf(other)).toEqual([
        expect.stringContaining('holds the backup of another cluster'),
      ]),
    )
    expect(other.store.objects).toEqual(shop.store.objects)
    expect((await other.sluice('topic restore orders')).exitCode).toBe(3)
  })

  it('say what is missing', async () => {
    using stage = await startStage({
      nodes: 1,
      settings: { 'backup.enable': 'false', 'object.store.url': '' },
    })
    expect((await stage.sluice('backup status')).output).toContain('Backups are off')
    expect((await stage.sluice('backup create')).errors).toContain('Broker 1 has no object.store.url')
    await stage.run(stage.admin.alterConfigs([{ type: 'broker', name: '', set: { 'backup.enable': true } }]))
    expect(await warningsOf(stage)).toEqual([
      'There is no restore point yet. Node 1 has no object.store.url.',
    ])
  })
})

it('starts no backup without a key until the operator accepts that, and then continues it', async () => {
  using stage = await startStage({ nodes: 1, settings: { 'backup.unencrypted.enable': 'false' } })
  const accept = (value: boolean) =>
    stage.run(
      stage.admin.alterConfigs([{ type: 'broker', name: '', set: { 'backup.unencrypted.enable': value } }]),
    )
  await stage.run(stage.admin.createTopics([{ name: 'connect-configs', partitions: 1 }]))
  await stage.run(
    stage.client.producer({ compression: 'none' }).send('connect-configs', { value: 'password=hunter2' }),
  )
  const isExposed = () => [...stage.store.objects.values()].some((body) => body.includes('hunter2'))

  const refused = await stage.sluice('backup create --timeout 20s')
  expect(refused).toMatchObject({ exitCode: 1, errors: expect.stringContaining('Set backup.key.file') })
  expect((await stage.sluice('cluster health')).output).toContain('Set backup.key.file')
  expect(isExposed()).toBe(false)

  await accept(true)
  await stage.until(() => json(stage, 'backup create'))
  expect(isExposed()).toBe(true)

  // That is the state of a cluster that began its backup with an earlier release.
  await accept(false)
  await stage.run(stage.simulation.node(1).stop())
  await stage.simulation.start()
  await stage.until(() => json(stage, 'backup create'))
})
