/** Growing, emptying and deleting topics that are in use, and finding and moving their partitions. In virtual time. */

import { expect, it } from 'vitest'
import { startShop } from '../broker/explain/shop.ts'
import { applyIn } from './apply/support.ts'

const partitionCountOf = async (shop, topic: string) => (await shop.json(`topic describe ${topic}`)).length

it.each([
  ['topic add-partitions orders 4', 'delete', 'new records may be read before its old ones'],
  ['topic alter orders --partitions 4', 'compact', 'not even a tombstone deletes it'],
])('%s says what happens to the keys with cleanup.policy=%s', async (words, policy, loss) => {
  await using shop = await startShop()
  await shop.must(`topic alter orders --set cleanup.policy=${policy} --execute`)
  await shop.write(3)
  const errors = expect.stringContaining(loss)
  expect(await shop.sluice(`${words} --dry-run`)).toMatchObject({ exitCode: 0, errors })
  expect(await shop.sluice(words)).toMatchObject({ exitCode: 5, errors })
  expect(await partitionCountOf(shop, 'orders')).toBe(2)
  await shop.must(`${words} --execute`)
  expect(await partitionCountOf(shop, 'orders')).toBe(4)
})

it('grows a topic without keys at once, and refuses a wrong count before it asks', async () => {
  await using shop = await startShop()
  await shop.write(3, { key: null })
  expect((await shop.must('topic add-partitions orders 3')).errors).toBe('')
  await shop.write(1)
  expect((await shop.sluice('topic add-partitions orders 2')).errors).toMatch(/^sluice: .*INVALID_PARTITIONS/)
})

it('empties a topic, except for the records that arrive after the count', async () => {
  await using shop = await startShop()
  await shop.write(3)
  const readLine = async () => {
    await shop.client.producer().send('orders', { value: 'late' })
    return 'y'
  }
  expect(await shop.sluice('topic empty orders', { outputIsTerminal: true, readLine })).toMatchObject({
    output: 'Emptied topic orders, except for 1 record that arrived after the count\n',
    errors: expect.stringContaining('this deletes 3 records'),
  })
  expect(await shop.values('orders')).toEqual(['late'])

  await shop.must('topic create table -c cleanup.policy=compact')
  expect((await shop.sluice('topic empty orders table --execute')).errors).toContain(
    'cleanup.policy includes delete',
  )
  expect(await shop.values('orders')).toEqual(['late'])
})

it('says that a client has brought a deleted topic back, and its advice ends that', async () => {
  await using shop = await startShop()
  await shop.write(1)
  const { clock } = shop.world.client().world
  let isRunning = true
  const running = (async () => {
    while (isRunning) {
      const producer = shop.client.producer({ deliveryTimeoutMs: 100 })
      // It fails while the topic is missing.
      await producer.send('orders', { value: 'v' }).catch(() => {})
      await producer.close()
      await new Promise((resolve) => clock.schedule(100, resolve))
    }
  })()

  const { errors } = await shop.must('topic delete orders --execute')
  expect(errors).toMatch(
    /clients have just used topic orders.*has created topic orders again, with 1 partition/s,
  )
  expect((await shop.sluice('topic create orders -p 6')).errors).toContain(
    'may have created it automatically',
  )
  expect((await shop.must('topic create orders -p 6 --if-not-exists')).errors).toContain('automatically')

  await shop.must(/run: sluice (.*)/.exec(errors)[1].replace("''", ''))
  expect((await shop.must('topic delete orders --execute')).errors).not.toContain('again')
  await shop.world.advance('2s')
  await shop.must('topic create orders -p 6')
  isRunning = false
  await shop.world.settled(running)
})

it('deletes the topics that exist with --if-exists, and none without it', async () => {
  await using shop = await startShop()
  expect((await shop.sluice('topic delete other nope --execute')).exitCode).toBe(3)
  expect(await shop.json('topic delete other nope --if-exists --execute')).toEqual([
    { topic: 'other', deleted: true },
    { topic: 'nope', deleted: false },
  ])
  expect(await shop.json('topic delete -r nope.* --if-exists --execute')).toEqual([])
})

it('lists and deletes groups by pattern', async () => {
  await using shop = await startShop()
  for (const group of ['test-1', 'test-2', 'latest-1']) await shop.commit(group, 0)
  const listed = async (words: string) => (await shop.json(words)).map(({ group }) => group).sort()
  expect(await listed('group list test-*')).toEqual(['test-1', 'test-2'])
  expect(await listed('group list -r .*-1')).toEqual(['latest-1', 'test-1'])
  await shop.must('group delete -r test-.* --execute')
  expect(await listed('group list')).toEqual(['latest-1'])
})

it('creates a topic on given brokers, and finds its partitions and nodes after a failure', async () => {
  await using shop = await startShop({ nodes: 3, topics: [] })
  await shop.must('topic create placed --replica-assignment 1:2,3:1')
  await shop.must('topic create single --replica-assignment 3,2')
  const described = async (flags: string) =>
    (await shop.json(`topic describe ${flags}`.trim())).map(({ topic, replicas }) => `${topic} ${replicas}`)
  expect(await described('')).toEqual(['placed 1,2', 'placed 3,1', 'single 3', 'single 2'])
  expect(await described('--under-replicated')).toEqual([])

  await shop.world.kill(3)
  await shop.world.advance('15s')
  expect(await described('placed --under-replicated-partitions')).toEqual(['placed 3,1'])
  expect(await described('--offline')).toEqual(['single 3'])
  expect(await shop.json('node list')).toMatchObject([
    { node: 1, fenced: false, leads: 2 },
    { node: 2, fenced: false },
    { node: 3, fenced: true, roles: 'broker,voter', leads: 0, replicas: 2 },
  ])
})

it('moves a leader to an in-sync replica, where it stays', async () => {
  await using shop = await startShop({ nodes: 3, topics: [] })
  await shop.must('topic create placed --replica-assignment 1:2')
  expect((await shop.sluice('partition move-leader placed 0 --to 3')).errors).toContain('no in-sync replica')
  await shop.must('partition move-leader placed 0 --to 2 --dry-run')
  expect(await shop.json('topic describe placed')).toMatchObject([{ leader: 1 }])

  expect((await shop.must('partition move-leader placed 0 --to 2')).errors).toContain('placed 0 --to 1')
  await shop.world.advance('10m')
  expect(await shop.json('topic describe placed')).toMatchObject([{ leader: 2, replicas: '2,1' }])
})

it('says in the plan of `apply` what happens to the keys', async () => {
  await using shop = await startShop()
  await shop.write(1)
  const { errors } = await applyIn(shop.world, 'topics: [{ name: orders, partitions: 4 }]\n...\n')
  expect(errors).toContain('most keys of topic orders move')
})
