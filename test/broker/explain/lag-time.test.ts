/** Lag as time, and the groups that `status` calls stuck. */
import { describe, expect, it } from 'vitest'
import { Client } from '../../../src/client/index.ts'
import { classicMember } from './classic-member.ts'
import { startShop } from './shop.ts'
import { causesOf } from './staging.ts'

const MINUTE_MS = 60_000
const about = (ms: number) => expect.toSatisfy((found) => Math.abs(found - ms) <= ms / 16 + 10_000)

async function rowOf(shop, group = 'billing') {
  return (await shop.json('group list')).find((row) => row.group === group)
}

describe('the wait of the oldest unread record', () => {
  it('counts from its arrival, whatever its timestamp, on every node', async () => {
    await using shop = await startShop({ nodes: 3 })
    await shop.write(5, { timestampMs: 1_000 })
    await shop.world.advance('50m')
    await shop.write(5, { timestampMs: 1_000 })
    await shop.write(1, { partition: 1 })
    await shop.world.advance('10m')
    await shop.commit('billing', 2, 1)
    await shop.commit('audit', 7, 0)

    expect(await rowOf(shop)).toMatchObject({ lag: 8, waitMs: about(60 * MINUTE_MS), members: 0 })
    expect(await shop.json('group describe audit')).toMatchObject([
      { partition: 0, lag: 3, waitMs: about(10 * MINUTE_MS) },
      { partition: 1, lag: 1, waitMs: about(10 * MINUTE_MS) },
    ])
    expect(await shop.metric('sluice_group_lag_seconds')).toBeCloseTo(3_600, -2)
    expect((await shop.must('group list')).output).toMatch(/^billing .* 8 +60 min/m)
  })

  it('counts a partition without a commit from its beginning', async () => {
    await using shop = await startShop()
    await shop.write(4, { partition: 1 })
    await shop.commit('billing', 0)
    expect(await shop.json('group describe billing')).toMatchObject([
      { lag: 0 },
      { committedOffset: null, lag: 4 },
    ])
    expect(await shop.metric('kafka_consumergroup_lag_sum')).toBe(4)
  })

  it('counts from the end at which a group has started', async () => {
    await using shop = await startShop()
    await shop.write(9)
    const application = shop.startApplication({ offsetReset: 'latest' })
    await shop.world.advance('20s')
    await application.stop()
    await shop.write(2)
    expect(await rowOf(shop)).toMatchObject({ lag: 2 })
  })

  it('leaves out markers and aborted records, which consumers pass without a commit', async () => {
    await using shop = await startShop()
    const { world, client } = shop
    const producer = client.producer({ transactionalId: 't', compression: 'none' })
    await world.settled(producer.transaction((one) => one.send('orders', { value: 'a', partition: 0 })))
    const aborted = await world.settled(producer.beginTransaction())
    await world.settled(aborted.send('orders', { value: 'x'.repeat(10_000), partition: 0 }))
    await world.settled(aborted.abort())
    await shop.commit('billing', 1, 0)
    await world.advance('1h')
    expect(await rowOf(shop)).toMatchObject({ waitMs: 0, stuck: null })

    await shop.write(1)
    await world.advance('1m')
    expect(await rowOf(shop)).toMatchObject({ waitMs: about(MINUTE_MS) })
  })

  it('counts from when a delayed record is due', async () => {
    await using shop = await startShop()
    await shop.must('topic alter orders --set delivery.delay.ms=1h')
    await shop.write(3)
    await shop.commit('billing', 0, 0)
    await shop.world.advance('30m')
    expect(await rowOf(shop)).toMatchObject({ lag: 0, waitMs: 0 })
    await shop.world.advance('50m')
    expect(await rowOf(shop)).toMatchObject({ lag: 3, waitMs: about(20 * MINUTE_MS) })
  })

  it('is unknown, and not 0, while a partition has no leader', async () => {
    await using shop = await startShop({ nodes: 3 })
    await shop.world.settled(shop.client.admin.createTopics([{ name: 'lone', replicas: [[3]] }]))
    await shop.must('group reset billing -t lone --to earliest --execute')
    await shop.world.kill(3)
    await shop.world.advance('20s')
    expect(await rowOf(shop)).toMatchObject({ lag: null, waitMs: null })
    expect((await shop.sluice('status')).output).toContain('The lag of 1 group could not be checked.')
  })
})

describe('a group without members', () => {
  it('is named after five minutes, and no longer once it is abandoned', async () => {
    await using shop = await startShop()
    await shop.write(3)
    await shop.commit('billing', 1, 0)
    await shop.commit('finished', 3, 0)
    expect((await shop.must('status')).output).toMatch(/^Healthy\n/)

    await shop.world.advance('6m')
    expect((await shop.must('status')).output).toMatch(
      /^Healthy, but 1 group is stuck\n- Group billing has had no members for 6 min/,
    )
    expect((await shop.must('explain group billing')).output).not.toContain('delete')
    await shop.world.advance('1d')
    expect(await shop.json('status')).toMatchObject({ stuckGroups: [], uncheckedGroupCount: 0 })
    expect(await shop.metric('sluice_group_idle_seconds')).toBeGreaterThan(86_400)
  })

  it('nears the retention until its records are gone, and not for ever', async () => {
    await using shop = await startShop()
    await shop.must('topic alter orders --set retention.ms=10h --set segment.ms=1h --execute')
    await shop.write(3)
    await shop.commit('billing', 1, 0)
    await shop.world.advance('8h')
    await shop.write(3)
    expect(await shop.metric('sluice_group_retention_used_ratio')).toBeCloseTo(0.8, 1)

    await shop.world.advance('9h')
    expect(await shop.values('orders')).toHaveLength(3)
    expect(await shop.metric('sluice_group_retention_used_ratio')).toBe(0)
  })

  it('nears a retention by size too', async () => {
    await using shop = await startShop()
    await shop.must('topic alter orders --set retention.bytes=10000 --execute')
    await shop.world.settled(
      shop.client
        .producer({ compression: 'none' })
        .send('orders', { value: 'x'.repeat(8_000), partition: 0 }),
    )
    await shop.commit('billing', 0, 0)
    expect(await shop.metric('sluice_group_retention_used_ratio')).toBeCloseTo(0.8, 1)

    // The records that it has read do not count, although they are in the same segment.
    await shop.write(50)
    await shop.commit('billing', 50, 0)
    expect(await shop.metric('sluice_group_retention_used_ratio')).toBeLessThan(0.05)
  })
})

describe('a consumer that does not advance', () => {
  it('is failing if it fetches the same record again and again', async () => {
    await using shop = await startShop({ nodes: 3 })
    await shop.write(6)
    const application = shop.startApplication({ bad: ['v3'] })
    // Another group of the same client is at that offset too.
    await shop.commit('audit', 3, 0)
    await shop.world.advance('15s')

    expect((await shop.must('status')).output).toMatch(
      /^Healthy, but 1 group is stuck\n- Group billing keeps failing at or after offset 3 of orders-0, .*\n {4}sluice explain group billing\n/,
    )
    const { findings } = await shop.json('explain group billing')
    expect(findings).toMatchObject([
      {
        cause: 'record-failing',
        offset: 3,
        message: expect.stringMatching(/since 20\S+Z .* has the key "k3"$/),
        command: 'sluice group skip billing -t orders -p 0 --offset OFFSET',
      },
    ])
    expect(await shop.metric('sluice_group_failing_partitions')).toBe(1)

    application.bad.clear()
    await shop.world.advance('5s')
    expect(await rowOf(shop)).toMatchObject({ lag: 0, stuck: null })
  })

  it.each([
    ['at one broker', 'app', 'app'],
    ['at two nodes of a shared address', 'app;sluice.address=node-1:9092', 'app;sluice.address=node-2:9092'],
  ])(
    'is not blamed for the retries of a group with its client id and host %s',
    async (_, slowId, clientId) => {
      await using shop = await startShop({ nodes: 3 })
      await shop.write(6)
      await shop.commit('audit', 1, 0)
      const slow = new Client(shop.world.client('server', { clientId: slowId })).consumer({
        groupId: 'audit',
        topics: ['orders'],
      })
      expect(await shop.world.settled(slow.poll({ timeoutMs: 10_000 }))).toHaveLength(1)
      shop.startApplication({ host: 'server', clientId, bad: ['v3'] })
      await shop.world.advance('15s')

      expect(await shop.json('group list')).toMatchObject([
        { group: 'audit', members: 1, stuck: null },
        { group: 'billing', stuck: 'failing' },
      ])
    },
  )

  it('is failing ahead of its commits if no other consumer can have fetched the record', async () => {
    await using shop = await startShop()
    await shop.write(6)
    await shop.commit('billing', 0, 0)
    shop.startApplication({ bad: ['v3'], commits: false })
    await shop.world.advance('15s')
    expect((await shop.must('status')).output).toContain('keeps failing at or after offset 3 of orders-0')
  })

  it("is not failing if it has left, and another group's member with its client id fails", async () => {
    await using shop = await startShop()
    const audit = shop.startApplication({ groupId: 'audit', host: 'server' })
    await shop.world.advance('10s')
    await shop.write(2)
    await shop.world.advance('5s')
    await audit.stop()
    await shop.write(4, {}, 2)
    shop.startApplication({ host: 'server', bad: ['v2'] })
    await shop.world.advance('20s')
    expect((await shop.json('status')).stuckGroups).toMatchObject([{ groupId: 'billing' }])
  })

  it('is down once it has stopped trying', async () => {
    await using shop = await startShop()
    await shop.write(6)
    const application = shop.startApplication({ bad: ['v3'] })
    await shop.world.advance('15s')
    await application.stop()
    const causes = async () => causesOf((await shop.json('explain group billing')).findings)
    expect(await causes()).toEqual(['record-failing'])
    await shop.world.advance('2m')
    expect(await causes()).toEqual(['record-failing', 'no-members'])
    await shop.world.advance('5m')
    expect(await causes()).toEqual(['no-members'])
  })

  it('is stalled if its handler is slow, also through a deploy', async () => {
    await using shop = await startShop()
    await shop.write(6)
    await shop.commit('g', 2, 0)
    await shop.world.advance('1h')
    const start = async () => {
      const one = classicMember(shop.world.client())
      await shop.world.settled(one.join())
      return one.member
    }
    for (const _ of [1, 2]) await shop.world.settled((await start()).leave())
    await start()

    await shop.world.advance('4m')
    expect(await rowOf(shop, 'g')).toMatchObject({ stuck: null })
    await shop.world.advance('2m')
    expect(await rowOf(shop, 'g')).toMatchObject({ stuck: 'stalled' })
    expect(causesOf((await shop.json('explain group g')).findings)).toEqual(['consumer-stalled'])
  })

  it('is failing without any commit only if it restarts often, and not after three deploys', async () => {
    await using shop = await startShop()
    await shop.write(6)
    const restartThrice = async (uptime: string) => {
      for (const _ of [1, 2, 3]) {
        const { member, join } = classicMember(shop.world.client(), { sessionTimeoutMs: 1_800_000 })
        await shop.world.settled(join())
        await shop.world.advance(uptime)
        await shop.world.settled(member.leave())
      }
      return (await rowOf(shop, 'g')).stuck
    }
    expect(await restartThrice('15m')).toBe(null)
    expect(await restartThrice('10s')).toBe('failing')
  })

  it('is not stuck behind an open transaction, or if it commits nothing at all', async () => {
    await using shop = await startShop({ configs: { 'transaction.max.timeout.ms': 3_600_000 } })
    const producer = shop.client.producer({ transactionalId: 't', transactionTimeoutMs: 3_600_000 })
    const open = await shop.world.settled(producer.beginTransaction())
    await shop.world.settled(open.send('orders', { value: 'a', partition: 0 }))
    await shop.write(1, { partition: 1 })
    await shop.commit('g', 0)
    await shop.world.settled(classicMember(shop.world.client()).join())
    await shop.world.advance('9m')
    expect(await rowOf(shop, 'g')).toMatchObject({ members: 1, lag: 2, stuck: null })
  })
})
