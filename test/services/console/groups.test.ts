/** Lag, resets, skips and dead letters are the same in the console and the CLI. In virtual time. */
import { afterAll, expect, it } from 'vitest'
import { startConsole } from '../../../src/services/console/console.ts'
import { shopOn, valuesOf } from '../../broker/explain/shop.ts'
import { conforming } from '../openapi.ts'
import { startVirtual } from '../virtual.ts'

const virtual = await startVirtual({ topics: [{ name: 'orders', partitions: 2 }] })
const service = await virtual.start(startConsole)
const shop = shopOn(virtual.cluster)
afterAll(() => virtual[Symbol.asyncDispose]())

const call = conforming(service.call)
const headers = { 'x-csrf-token': (await call('GET /api/session')).body.csrfToken }
const get = async (name: string, input = {}) =>
  (await call(`GET /api/${name}?${new URLSearchParams(input)}`)).body
const post = async (name: string, input: object) => (await call(`POST /api/${name}`, input, headers)).body
const refusalOf = async (words: string) =>
  (await shop.sluice(words)).errors
    .trim()
    .split('\n')
    .at(-1)
    .replace(/^sluice: /, '')
const warningsOf = async (words: string) =>
  [...(await shop.must(`${words} --dry-run`)).errors.matchAll(/^Warning: (.*)/gm)].map(([, text]) => text)

await shop.write(6)
await shop.write(4, { partition: 1 }, 6)

it('count and reset a partition without a commit', async () => {
  await shop.commit('audit', 6)
  await virtual.pass(10_000)
  expect(await get('groups')).toMatchObject([
    { groupId: 'audit', lag: 4, waitMs: expect.toSatisfy((ms) => ms >= 5_000) },
  ])
  expect(await shop.json('group list')).toMatchObject([{ group: 'audit', lag: 4 }])

  const plan = await get('group/reset-plan', { group: 'audit', to: 'latest' })
  const rows = await shop.json('group reset audit --to latest --dry-run')
  expect(plan).toEqual({
    offsets: rows.map(({ dryRun: _, ...row }) => ({ ...row, isForward: true })),
    warnings: await warningsOf('group reset audit --to latest'),
  })
  expect(plan.offsets).toMatchObject([{ offset: 6 }, { offset: 4, previousOffset: null }])
  expect(await shop.json('group reset audit --to 10m --dry-run')).toMatchObject([
    { offset: 0 },
    { offset: 0 },
  ])

  await shop.commit('audit', 5)
  expect((await post('group/reset', { group: 'audit', offsets: plan.offsets })).message).toContain(
    'has moved in orders-0 since the preview',
  )

  const fresh = await get('group/reset-plan', { group: 'fresh', topic: 'orders', to: 'latest' })
  await shop.commit('fresh', 2)
  expect((await post('group/reset', { group: 'fresh', offsets: fresh.offsets })).message).toContain(
    'has moved in orders-0 since the preview',
  )
})

it('name a failing group, pause it, skip its record and send that again', async () => {
  const application = shop.startApplication({ bad: ['v3'] })
  await virtual.pass(20_000)
  expect(await get('cluster/trouble')).toContainEqual({
    kind: 'group',
    name: 'billing',
    severity: 'bad',
    message: expect.stringContaining('keeps failing at or after offset 3 of orders-0'),
  })
  expect((await get('group/explanation', { group: 'billing' })).findings).toMatchObject([
    { offset: 3, message: expect.stringContaining('"k3"') },
  ])

  await post('group/pause', { group: 'billing', topic: 'orders', durationMs: 600_000 })
  await virtual.pass(10_000)
  expect(await get('group', { group: 'billing' })).toMatchObject({
    stuck: null,
    isPausing: false,
    pauses: [{ topic: 'orders' }],
  })
  expect((await post('group/pause', { group: 'audit' })).message).toContain('never had a member')
  await post('group/resume', { group: 'billing' })
  await virtual.pass(20_000)
  expect((await get('group/skip-plan', { group: 'billing' })).message).toBe(
    await refusalOf('group skip billing --execute'),
  )
  expect((await get('group/skip-plan', { group: 'audit' })).message).toBe(
    await refusalOf('group skip audit --execute'),
  )

  const [{ preview, ...skip }] = await get('group/skip-plan', { group: 'billing', partition: 0, offset: 3 })
  expect([preview]).toEqual(await warningsOf('group skip billing -p 0 --offset 3'))
  expect(await post('group/skip', { group: 'billing', ...skip })).toEqual({
    count: 1,
    deadLetterTopic: 'dlq.billing',
  })
  expect(await post('group/skip', { group: 'billing', ...skip })).toMatchObject({ count: 0 })
  await virtual.pass(10_000)

  application.bad.clear()
  const topic = 'dlq.billing'
  const plan = await get('dead-letters/plan', { topic })
  expect(plan.preview).toEqual(await warningsOf(`dlq resend ${topic}`))
  expect((await get('dead-letters/plan', { topic, to: 'typo' })).message).toBe(
    await refusalOf(`dlq resend ${topic} --to typo --execute`),
  )
  expect(await post('dead-letters/resend', { topic, ends: plan.ends })).toEqual({ count: 1 })
  expect(await shop.json(`dlq resend ${topic} --execute`)).toMatchObject({ sent: 0 })
  await virtual.pass(5_000)
  expect(application.handled.toSorted()).toEqual(valuesOf(0, 1, 2, 3, 4, 5, 6, 7, 8, 9))
  await application.stop()
})
