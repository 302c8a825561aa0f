/** What a change is said to destroy, also when the cluster answers only in part. */
import { expect, it } from 'vitest'
import { startShop } from './support.ts'

const lossesOf = async ({ must }, words) =>
  (
    (await must(`${words} --dry-run`)).errors.match(/(?<=^Warning: )(?!clients have just used).*/gm) ?? []
  ).map((loss) => loss.replace(/about \d+ B/g, 'size'))
const setting = (config) => `topic alter orders --set ${config}`

it('counts the records beyond a retention time or size', async () => {
  const shop = await startShop()
  await shop.world.advance('3h')
  await shop.produce(0, 5)
  expect(await lossesOf(shop, setting('retention.ms=2h'))).toEqual([
    'in topic orders, retention changes from 7 d to 2 h; this deletes up to 20 records (size); not read yet: 6 by group billing',
  ])
  expect(await lossesOf(shop, setting('retention.ms=4h'))).toEqual([
    'in topic orders, retention changes from 7 d to 4 h; this deletes no record yet',
  ])

  const [{ localBytes }] = JSON.parse((await shop.must('topic list orders --sizes -o json')).output)
  expect((await shop.must('topic delete orders --dry-run')).errors).toContain(
    `25 records (about ${localBytes} B); not read yet: 11 by group billing, 5 by group audit`,
  )
})

it('counts the share of each partition that a size limit leaves out', async () => {
  const shop = await startShop()
  const [{ localBytes }] = JSON.parse((await shop.must('topic list orders --sizes -o json')).output)
  const halfOfPartition = Math.ceil(localBytes / 4)
  expect(await lossesOf(shop, setting(`retention.bytes=${halfOfPartition}B`))).toEqual([
    expect.stringMatching(/up to 10 records .size.; not read yet: 1 by group billing$/),
  ])
  await shop.must('topic delete-records orders 0 10 --execute')
  await shop.must('topic delete-records orders 1 9 --execute')
  expect(await lossesOf(shop, 'topic delete orders')).toEqual([
    'from topic orders, this deletes 1 record (size)',
  ])
})

it('follows the precedence of a topic, a broker, all brokers and the config file', async () => {
  const shop = await startShop({ configs: { 'log.retention.hours': 48 } })
  const changes = async (words) =>
    (await lossesOf(shop, words)).map((loss) =>
      /in (.*), retention changes (.*);/.exec(loss).slice(1).join(' '),
    )
  await shop.must('topic create own -c retention.ms=30d')
  await shop.must('topic create table -c cleanup.policy=compact')
  expect(await changes('topic alter own --unset retention.ms')).toEqual(['topic own from 30 d to 2 d'])
  expect(await changes('config alter  -t broker --set log.retention.ms=3d')).toEqual([])
  expect(await changes('config alter  -t broker --set log.retention.ms=1d')).toEqual([
    'topic orders from 2 d to 24 h',
  ])
  expect(await changes('topic alter table --set retention.ms=1h')).toEqual([])
  expect(await changes('config alter table --append cleanup.policy=delete')).toEqual([
    'topic table from unlimited to 2 d',
  ])

  await shop.must('config alter  -t broker --set log.retention.ms=-1')
  await shop.must('config alter 1 -t broker --set log.retention.ms=9d --execute')
  expect(await changes('config alter 1 -t broker --unset log.retention.ms')).toEqual([])
  expect(await changes('config alter  -t broker --unset log.retention.ms')).toEqual([
    'topic orders from unlimited to 2 d',
  ])
  expect(await changes('topic alter own --unset retention.ms')).toEqual(['topic own from 30 d to 9 d'])
})

it('says which protection a topic loses, and nothing if it gains one', async () => {
  const shop = await startShop({ nodes: 3 })
  await shop.must('topic create table -c cleanup.policy=compact,delete -c min.compaction.lag.ms=1h')
  const stake = 'at stake: 20 records (size)'
  for (const [words, loss] of [
    [setting('min.insync.replicas=1'), `a write can be acknowledged with 1 replica instead of 2; ${stake}`],
    [setting('unclean.leader.election.enable=TRUE'), `can become the leader; ${stake}`],
    [setting('flush.ms=1s'), `before it is on disk; ${stake}`],
    [setting('flush.messages=2'), `before it is on disk; ${stake}`],
    ['topic alter table --set delete.retention.ms=1h', 'removes old values or tombstones sooner'],
    ['topic alter table --unset min.compaction.lag.ms', 'removes old values or tombstones sooner'],
  ])
    expect(await lossesOf(shop, words), words).toEqual([expect.stringContaining(loss)])

  for (const words of [
    ...[
      'min.insync.replicas=3',
      'flush.messages=1',
      'flush.ms=0',
      'delete.retention.ms=1h',
      'retention.ms=7d',
    ].map(setting),
    'config alter table --subtract cleanup.policy=delete --set min.compaction.lag.ms=1h',
  ])
    expect(await lossesOf(shop, words), words).toEqual([])
})

it('says how many replicas a reassignment leaves', async () => {
  const shop = await startShop({ nodes: 3 })
  expect(await lossesOf(shop, 'partition reassign orders --partitions 0 --to 1 --exactly')).toContain(
    'in topic orders, this leaves 1 replica of 10 records (size)',
  )
  expect(await lossesOf(shop, 'partition reassign orders --to 3,2,1 --exactly')).toEqual([])
})

it('names five groups, and counts a partition without an offset as unread', async () => {
  const shop = await startShop()
  for (const offset of [0, 1, 2, 3, 4])
    await shop.must(`group reset g${offset} --offsets orders:1=${offset} --execute`)
  await shop.must('group reset queue --share -t orders --to 9 --execute')
  expect(await lossesOf(shop, 'topic delete orders')).toEqual([
    expect.stringMatching(
      /yet: 20 by group g0, 19 by group g1, .* 16 by group g4, and some by 2 other groups$/,
    ),
  ])
})

it('counts what it can while a partition is offline', async () => {
  const shop = await startShop({ nodes: 3 })
  await shop.must('topic create single -p 3 -r 1')
  for (const partition of [0, 1, 2]) await shop.must(`produce single --partition ${partition}`, 'one')
  await shop.world.kill(3)
  await shop.world.advance(15_000)
  expect(await lossesOf(shop, 'topic delete single')).toEqual([
    'from topic single, this deletes 2 records (size) and the uncounted ones of 1 unavailable partition',
  ])
})

it.each([
  ['DescribeLogDirs', 'CLUSTER_AUTHORIZATION_FAILED', '20 records; not read yet: 6 by group billing'],
  [
    'ListGroups',
    'CLUSTER_AUTHORIZATION_FAILED',
    '20 records (size); the offsets of some groups could not be read',
  ],
  [
    'OffsetFetch',
    'GROUP_AUTHORIZATION_FAILED',
    '20 records (size); the offsets of some groups could not be read',
  ],
  ['ListOffsets', 'TOPIC_AUTHORIZATION_FAILED', 'an unknown number of records'],
])('says what it does not know if %s is refused, and still deletes', async (api, code, loss) => {
  const shop = await startShop()
  shop.world.fail(api, { code, times: 1_000 })
  expect(await lossesOf(shop, 'topic delete orders')).toEqual([`from topic orders, this deletes ${loss}`])
  expect((await shop.must('topic delete orders --execute')).output).toBe('Deleted topic orders\n')
})

it('gives up on a count that the cluster does not return', async () => {
  const shop = await startShop()
  shop.world.delay('ListOffsets', { ms: 25_000, times: 1_000 })
  const startMs = shop.world.nowMs
  const { errors } = await shop.must('topic delete orders --execute')
  expect(errors).toContain('this deletes an unknown number of records')
  expect(shop.world.nowMs - startMs).toBeLessThan(10_000)
})
