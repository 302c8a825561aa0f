import { describe, expect, it } from 'vitest'
import { beginTopicRestore, verifyRestorePoint } from '../../../../src/client/internal.ts'
import { DATA } from '../../../../src/simulation/simulated-node.ts'
import { readSmallFile } from '../../../../src/storage/atomic-file.ts'
import { UnreadableObject } from '../../../../src/storage/object-store/blocks.ts'
import { addAcls } from '../../../client/admin-calls.ts'
import { onCluster, onTopic } from '../../security/acls/row.ts'
import { aclOf } from '../../security/acls/session.ts'
import { beforeGets, corrupt, failure, flip, report } from '../support/damage.ts'
import { json, keysIn, RESTORE, send, startShop, successorOf, valuesOf } from '../support/shop.ts'
import { URL } from '../support/stage.ts'

const ACCEPT = `${RESTORE} --accept-loss --execute`

/** The marker of `early` (3) is in one extent with `doomed` (5). The same producer then commits `late`. */
async function startWithLostMarker(end: 'abort' | 'commit') {
  const shop = await startShop()
  const producer = shop.client.producer({ transactionalId: 'pay' })
  const transaction = await shop.run(producer.beginTransaction())
  await shop.run(transaction.send('orders', { partition: 0, value: 'early' }))
  await json(shop, 'backup create')
  await shop.run(transaction[end]())
  await shop.until(() => shop.read('orders'))
  await send(shop, 'orders', ['doomed'])
  await json(shop, 'backup create')
  await shop.run(producer.transaction((next) => next.send('orders', { partition: 0, value: 'late' })))
  await json(shop, 'backup create')
  return shop
}

describe.each(['abort', 'commit'] as const)('a lost %s marker', (end) => {
  const LOST = ['orders-0 3..4 undecided', 'orders-0 4..6 corrupt']
  const KEPT = [['first', 'second', 'third', 'late'], ['other']]

  it('stops a restore, which the flag continues with a list of what is lost', async () => {
    using shop = await startWithLostMarker(end)
    using next = successorOf(shop)
    corrupt(next, 'doomed')
    expect((await report(next, `backup verify --from ${URL}`, 1)).lost).toEqual(LOST)
    expect(await failure(next, `${RESTORE} --execute`)).toMatch(
      /offsets 4 to 5 of orders-0.*--accept-loss.*resumes/s,
    )

    const { lost, losses, errors, reportFile, isResumed } = await report(next, ACCEPT)
    expect([lost, isResumed, reportFile]).toEqual([LOST, true, `${DATA}/restore-losses.json`])
    expect(errors).toMatch(
      /3 offsets of 1 partition.*\n.*orders: Undecided records may have been committed.*\n$/,
    )
    next.simulation.node(1).losePower()
    await next.simulation.start()
    expect(JSON.parse(readSmallFile(next.simulation.node(1).disk, reportFile)).losses).toEqual(losses)
    expect(valuesOf(await next.read('orders'))).toEqual(KEPT)
  })

  it('costs a restored topic the same records', async () => {
    using shop = await startWithLostMarker(end)
    await shop.run(shop.admin.deleteTopics(['orders']))
    corrupt(shop, 'doomed')
    expect(await failure(shop, 'topic restore orders --as failed')).toContain('--accept-loss')
    expect((await report(shop, 'topic restore orders --accept-loss')).lost).toEqual(LOST)
    expect(valuesOf(await shop.read('orders'))).toEqual(KEPT)
    expect(shop.simulation.transcript.lines.join('\n')).toContain('orders-0 gives up offsets 4 to 5')
  })
})

describe('--accept-loss', () => {
  it('aborts more transactions than a loss has offsets, also if each step of an import is interrupted', async () => {
    using shop = await startShop()
    const transactions = []
    for (const transactionalId of ['a', 'b']) {
      transactions.push(await shop.run(shop.client.producer({ transactionalId }).beginTransaction()))
      await shop.run(transactions.at(-1).send('orders', { partition: 0, value: 'early' }))
    }
    await json(shop, 'backup create')
    await send(shop, 'orders', ['doomed'])
    await json(shop, 'backup create')
    for (const transaction of transactions) await shop.run(transaction.commit())
    await json(shop, 'backup create')
    await shop.run(shop.admin.deleteTopics(['orders']))
    corrupt(shop, 'doomed')

    await shop.run(shop.simulation.node(1).stop())
    const failures = new Map(keysIn(shop, '/packs/').map((key, index) => [key, index]))
    const failuresLeft = new Map()
    beforeGets(shop, (key, range) => {
      if (!range || !shop.imageOf().topicIds.has('copy')) return
      if (!failuresLeft.has(key)) failuresLeft.set(key, failures.get(key) ?? 0)
      if (failuresLeft.get(key) === 0) return
      failuresLeft.set(key, failuresLeft.get(key) - 1)
      throw new Error('Interrupted')
    })
    await shop.simulation.start()
    const { lost } = await report(shop, 'topic restore orders --as copy --accept-loss')
    expect(lost).toEqual(['orders-0 3..4 undecided', 'orders-0 4..5 undecided', 'orders-0 5..6 corrupt'])
    expect(valuesOf(await shop.read('copy'))[0]).toEqual(['first', 'second', 'third'])
    expect(new Set(failuresLeft.values())).toEqual(new Set([0]))
  })

  it('warns of lost tombstones and offsets of groups', async () => {
    using shop = await startShop()
    await shop.run(
      shop.admin.createTopics([{ name: 'users', partitions: 1, configs: { 'cleanup.policy': 'compact' } }]),
    )
    await send(shop, 'users', ['alice', 'bob'])
    await json(shop, 'backup create')
    using next = successorOf(shop)
    for (const text of ['alice', 'billing']) corrupt(next, text)

    const { output, errors } = await next.sluice(ACCEPT)
    expect(output).toMatch(
      /FIRST-OFFSET +LAST-OFFSET.*users +0 +0 +1 +corrupt +backups.*Lost 3 offsets of 2 partitions. The list is in/s,
    )
    expect(errors).toMatch(
      /__consumer_offsets: Groups may have older.*\n.*users: .*a deleted key may be back.\n$/,
    )
    await next.simulation.start()
    await send(next, 'users', ['carol'])
    expect((await next.read('users'))[0]).toMatchObject({ startOffset: 0, records: [{ offset: 2 }] })
    expect(await next.run(next.admin.listGroupOffsets('billing'))).toEqual([])
  })

  it('is needed for lost offsets of groups, unless a topic is restored without them', async () => {
    using shop = await startShop()
    corrupt(shop, 'billing')
    expect(await failure(shop, 'topic restore orders --as a')).toMatch(/__consumer_offsets.*--accept-loss/)
    expect((await json(shop, 'topic restore orders --as a --no-group-offsets')).losses).toEqual([])
    expect((await report(shop, 'topic restore orders --as b --accept-loss')).losses).toMatchObject([
      { topic: '__consumer_offsets' },
    ])
  })

  it('reports nothing for an intact point', async () => {
    using shop = await startShop()
    using next = successorOf(shop)
    expect(await json(next, ACCEPT)).toMatchObject({ losses: [], reportFile: null, isResumed: false })
  })

  it('takes no wrong key, archived object or vanished store for a loss', async () => {
    using shop = await startShop({ settings: { 'backup.key.file': '/key' } })
    using next = successorOf(shop)
    expect(await failure(next, `${ACCEPT} --key-file /other-key`)).toContain('another key')
    for (const part of ['/manifests/', '/packs/']) {
      beforeGets(next, (key) => {
        if (key.includes(part)) throw new UnreadableObject(key, 'is archived', 'archived')
      })
      expect(await failure(next, `${ACCEPT} --key-file /key`)).toMatch(/^(?!.*--accept-loss).*is archived/)
    }
    beforeGets(next, (key) => {
      if (key.includes('/packs/')) next.store.objects.clear()
    })
    expect(await failure(next, `${ACCEPT} --key-file /key`)).toContain('no longer mounted')
  })

  it.each(['/manifests/', '/catalogs/'])(
    'falls back on the older point if the newest of %s is corrupt',
    async (part) => {
      using shop = await startShop()
      const { id } = await json(shop, 'backup create')
      using next = successorOf(shop)
      flip(next, keysIn(next, part).at(-1), 20)
      expect(await failure(next, RESTORE)).toContain('--accept-loss')
      if (part === '/manifests/')
        expect((await report(next, `${RESTORE} --accept-loss --point ${id}`)).point).toEqual(shop.point)

      const { point, errors, reportFile } = await report(next, ACCEPT)
      expect(point).toEqual(shop.point)
      expect(errors).toContain('older point is used')
      expect(String(readSmallFile(next.simulation.node(1).disk, reportFile))).toContain('older point is used')
    },
  )

  it("lets a topic's restore leave a named point that cannot be read", async () => {
    using shop = await startShop()
    const { id } = await json(shop, 'backup create')
    flip(shop, keysIn(shop, '/manifests/').at(-1), 20)
    const words = `topic restore orders --as copy --point ${id}`
    expect(await failure(shop, words)).toContain('--accept-loss')
    expect(await report(shop, `${words} --accept-loss`)).toMatchObject({
      point: { id: shop.point.id },
      errors: expect.stringContaining('older point is used'),
    })
  })

  it('gives up only the listed offsets of a topic, which must be in the point', async () => {
    using shop = await startShop()
    const begin = (newName: string, fields) => {
      const loss = {
        topic: '',
        partition: 0,
        fromOffset: 1,
        toOffset: 2,
        cause: 'missing',
        objectKey: '',
        reason: '',
        isCompacted: false,
      }
      return shop.run(
        beginTopicRestore(shop.cluster, {
          topic: 'orders',
          newName,
          configs: {},
          acceptedLosses: [{ ...loss, ...fields }],
        }),
      )
    }
    for (const fields of [
      { partition: 2 },
      { fromOffset: -1 },
      { toOffset: 4 },
      { toOffset: 1 },
      { toOffset: 1.5 },
    ])
      await expect(begin('a', fields)).rejects.toThrow('of the point has no offset')
    await expect(begin('a', { cause: 'archived' })).rejects.toThrow('storage class')

    await begin('a', { fromOffset: 0 })
    await shop.until(async () => expect(valuesOf(await shop.read('a'))).toEqual([['third'], ['other']]))
    corrupt(shop, 'other')
    await begin('b', {})
    await shop.until(async () =>
      expect((await shop.sluice('backup status')).output).toContain('Cannot restore offset 0 of b-1'),
    )
  })
})

describe('sluice backup verify', () => {
  it('lists all damage, and fails for a client that takes no list', async () => {
    using shop = await startShop()
    await shop.run(shop.admin.deleteTopics(['orders']))
    for (const text of ['second', 'other']) corrupt(shop, text)
    expect((await report(shop, `backup verify --point ${shop.point.id}`, 1)).lost).toEqual([
      'orders-0 0..3 corrupt',
      'orders-1 0..1 corrupt',
    ])
    await expect(
      shop.run(verifyRestorePoint(shop.cluster, { pointId: shop.point.id }, () => {})),
    ).rejects.toThrow('is corrupt')
  })

  it('names no topic that the caller may not describe', async () => {
    using shop = await startShop({
      settings: { 'authorizer.class.name': 'StandardAuthorizer', 'allow.everyone.if.no.acl.found': 'true' },
    })
    const acl = (need, host: string) => ({ ...aclOf(need), principal: 'User:ANONYMOUS', host })
    await shop.run(addAcls(shop.cluster, [acl(onCluster('ALL'), '*'), acl(onTopic('ALL', '', '*'), 'admin')]))
    corrupt(shop, 'second')
    expect((await report(shop, 'backup verify', 1)).lost).toEqual(['(hidden)-0 0..3 corrupt'])
    expect(await failure(shop, 'topic restore absent --accept-loss')).toContain('It needs READ on the topic')
  })
})
