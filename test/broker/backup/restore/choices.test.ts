import { describe, expect, it } from 'vitest'
import {
  alterShareGroupOffsets,
  listShareGroupOffsets,
} from '../../../../src/client/admin/groups/share-groups.ts'
import { backupRoles } from '../../../../src/coordination/backup/backup-roles.ts'
import { failure, report } from '../support/damage.ts'
import { json, RESTORE, send, startShop, successorOf, valuesOf } from '../support/shop.ts'
import { URL } from '../support/stage.ts'

describe('the topics of a restore', () => {
  it('can be selected, left out and configured, and restored later without backup.enable', async () => {
    using shop = await startShop()
    await shop.run(
      shop.admin.createTopics(['log-a', 'log-b', 'log-c'].map((name) => ({ name, partitions: 1 }))),
    )
    await json(shop, 'backup create')
    using next = successorOf(shop, { settings: { 'backup.enable': 'false' } })
    const words = `${RESTORE} --topic log-* --exclude-topic *-c -c retention.ms=1h -c ???-b:retention.ms=-1`
    expect((await next.sluice(words)).output).toContain('Left out: log-c, orders')
    await json(next, `${words} --execute`)

    await next.simulation.start()
    const { topicIds, configs } = next.imageOf()
    expect(
      [...topicIds.keys()].map((name) => [name, configs.get(`2:${name}`)?.values.get('retention.ms')]),
    ).toEqual([
      ['__consumer_offsets', undefined],
      ['log-a', '3600000'],
      ['log-b', '-1'],
    ])
    expect(await next.run(next.admin.listGroupOffsets('billing'))).toEqual([])

    await json(next, 'topic restore orders')
    expect(await next.read('orders')).toEqual(await shop.read('orders'))
    expect(await next.run(next.admin.listGroupOffsets('billing'))).toMatchObject([{ offset: 2 }])
    expect(await failure(next, 'backup create')).toContain('backup.enable is false')
  })

  it('are validated', async () => {
    using shop = await startShop()
    using next = successorOf(shop)
    for (const [flags, message] of [
      ['--topic order', '--topic: no topic to restore matches order.'],
      ['--exclude-topic __consumer_offsets', 'Internal topics are always restored'],
      ['-c x:retention.ms=1', '--config: no topic'],
      ['-c retention.ms', 'expected key=value'],
      ['-c retention.ms=soon', 'invalid for orders'],
      ['-c retension.ms=1', 'Unknown topic config name'],
      ['-c remote.storage.enable=false', 'cannot change remote.storage.enable'],
      ['--store-timeout soon', 'expected a duration'],
      ['--node-id 2147483648', 'expected a node id'],
      ['--cluster-id a/b', 'expected letters'],
    ])
      expect(await failure(next, `${RESTORE} ${flags} --execute`)).toContain(message)
  })
})

describe('sluice topic restore', () => {
  it('brings the positions of share groups', async () => {
    using shop = await startShop()
    await shop.run(shop.admin.createTopics([{ name: 'unrelated', partitions: 1 }]))
    for (const [group, topic] of [
      ['workers', 'orders'],
      ['others', 'unrelated'],
    ])
      await shop.run(alterShareGroupOffsets(shop.cluster, group, [{ topic, partition: 0, offset: 0 }]))
    const work = async () => {
      const consumer = shop.client.shareConsumer({ groupId: 'workers', topics: ['orders'] })
      const records = await shop.until(async () => {
        const polled = await shop.run(consumer.poll({ timeoutMs: 500 }))
        return polled.length > 0 && polled
      })
      await shop.run(Promise.all(records.map((record) => record.accept())))
      await shop.run(consumer.close())
      return records.map(({ offset }) => offset)
    }
    expect(await work()).toEqual([0, 1, 2])
    await send(shop, 'orders', ['waiting'])
    await json(shop, 'backup create')
    await shop.run(shop.admin.deleteTopics(['orders']))

    expect((await json(shop, 'topic restore orders')).shareGroups).toMatchObject([
      { groupId: 'workers', isRestored: true },
    ])
    expect((await shop.run(listShareGroupOffsets(shop.cluster, 'workers')))[0]).toMatchObject({
      startOffset: 3,
    })
    expect(await work()).toEqual([3])
  })

  it("says why it does not read another cluster's backup", async () => {
    using shop = await startShop()
    expect(await failure(shop, 'topic restore orders --point x')).toContain('There is no restore point x')
    using other = successorOf(shop, { settings: { 'backup.enable': 'false' } })
    await other.simulation.start()
    for (const flags of ['', ` --point ${shop.point.id}`, ` --point ${shop.point.id} --accept-loss`])
      expect(await failure(other, `topic restore orders${flags}`)).toContain("would bypass the other's ACLs")
  })

  it('takes no older point if the named one lacks the topic', async () => {
    using shop = await startShop()
    await shop.run(shop.admin.deleteTopics(['orders']))
    const { id } = await json(shop, 'backup create')
    expect(await failure(shop, `topic restore orders --point ${id}`)).toContain(
      'No such restore point has the topic',
    )
  })
})

describe('a bucket with several backups', () => {
  it.each([
    [
      'a restore',
      [
        [0, 5],
        [5, 9],
      ],
      ['earlier', 'current'],
    ],
    [
      'a rehearsal',
      [
        [0, 7, 8, 9],
        [4, 6],
      ],
      ['current', 'side'],
    ],
    [
      'a rehearsal and a restore',
      [
        [0, 7, 8, 9],
        [4, 6],
        [10, 11, 12],
      ],
      ['earlier', 'side', 'current'],
    ],
    [
      'a rehearsal that may still run',
      [
        [0, 6, 8, 9],
        [4, 6],
      ],
      ['concurrent', 'concurrent'],
    ],
    [
      'a successor that its forgotten source outlives',
      [
        [0, 7, 8, 9],
        [3, 6],
      ],
      ['concurrent', 'concurrent'],
    ],
    [
      'a rehearsal that outlives its source',
      [
        [0, 2],
        [1, 7, 8, 9],
      ],
      ['concurrent', 'concurrent'],
    ],
  ])('has the roles of %s', (_, times, roles) => {
    const points = times.flatMap((all, index) =>
      all.map((timeMs) => ({ backupId: `${index}`, startedMs: all[0], timeMs })),
    )
    expect([...backupRoles(points).values()]).toEqual(roles)
  })

  it("is listed by time, and restored from the live cluster's backup after a rehearsal", async () => {
    using shop = await startShop()
    using drill = successorOf(shop)
    await drill.simulation.pass(20_000)
    await json(drill, `${RESTORE} --execute`)
    await drill.simulation.start()
    await drill.run(drill.admin.deleteTopics(['orders']))
    const rehearsed = await json(drill, 'backup create')
    const rolesOf = (points) => points.map(({ backupRole }) => backupRole).join(' ')
    expect(rolesOf(await json(drill, 'backup list'))).toMatch(/^(earlier )+(current ?)+$/)
    await shop.simulation.pass(130_000)
    const newest = await json(shop, 'backup create')

    using next = successorOf({ store: { objects: new Map([...drill.store.objects, ...shop.store.objects]) } })
    expect(rolesOf(await json(next, `backup list --from ${URL}`))).toMatch(
      /^(current )+(side )+(current ?)+$/,
    )
    expect((await next.sluice(`backup list --from ${URL}`)).output).toMatch(/ side\n.* current\n$/s)
    expect(await report(next, `backup verify --from ${URL}`)).toMatchObject({
      id: newest.id,
      errors: expect.stringContaining(`${rehearsed.backupId} is ignored`),
    })
    expect((await report(next, RESTORE)).point).toEqual(newest)
    expect((await report(next, `${RESTORE} --at ${rehearsed.time}`)).point).toEqual(shop.point)
    expect((await json(next, `${RESTORE} --point ${rehearsed.id}`)).point).toEqual(rehearsed)
  })

  it('is restored with the new key after a change of key, and with the old one only from a named point', async () => {
    using shop = await startShop({ settings: { 'backup.key.file': '/key' } })
    using rekeyed = successorOf(shop, { settings: { 'backup.key.file': '/other-key' } })
    await json(rekeyed, `${RESTORE} --key-file /key --execute`)
    await rekeyed.simulation.start()
    const newest = await json(rekeyed, 'backup create')
    await json(rekeyed, 'topic restore orders --as copy')
    expect(valuesOf(await rekeyed.read('copy'))[1]).toEqual(['other'])

    using next = successorOf(rekeyed)
    expect((await report(next, `backup verify --from ${URL} --key-file /other-key`)).id).toBe(newest.id)
    expect((await report(next, `${RESTORE} --key-file /other-key`)).point).toEqual(newest)
    expect(await failure(next, `${RESTORE} --key-file /key --accept-loss`)).toMatch(/another key.*--point/)
    expect((await json(next, `${RESTORE} --key-file /key --point ${shop.point.id}`)).point).toEqual(
      shop.point,
    )
  })
})
