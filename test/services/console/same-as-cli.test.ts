/** The console and the CLI give the same results and the same refusals. In virtual time. */
import { afterAll, expect, it } from 'vitest'
import { startConsole } from '../../../src/services/console/console.ts'
import { sluiceIn } from '../../cli/simulated-terminal.ts'
import { conforming } from '../openapi.ts'
import { startVirtual } from '../virtual.ts'

const virtual = await startVirtual({ nodes: 3, topics: ['ledger'] })
const service = await virtual.start(startConsole)
const client = virtual.client()
afterAll(() => virtual[Symbol.asyncDispose]())

const call = conforming(service.call)
const headers = { 'x-csrf-token': (await call('GET /api/session')).body.csrfToken }
const get = async (path: string) => (await call(`GET /api/${path}`)).body
const post = (name: string, input: object) => call(`POST /api/${name}`, input, headers)
const sluice = (words: string) => sluiceIn(virtual.cluster, words)

/** Each resolves to its refusal, or to null. */
const viaCli = (words: string) =>
  sluice(words).then(({ exitCode, errors }) =>
    exitCode === 0 ? null : errors.trim().replace(/^sluice: /, ''),
  )
const viaConsole = (name: string, input: object) =>
  post(name, input).then(({ body }) => body?.message ?? null)

it.each([
  ['retention.ms', '7d', '604800000'],
  ['segment.bytes', '64MiB', '67108864'],
  ['retention.bytes', '30m', undefined],
  ['retention.ms', '7days', undefined],
])('read %s=%s alike', async (config, value, stored) => {
  const [one, other] = [`cli-${value}`, `console-${value}`]
  const create = [
    await viaCli(`topic create ${one} --config ${config}=${value}`),
    await viaConsole('topic/create', { topic: other, configs: { [config]: value } }),
  ]
  const alter = [
    await viaCli(`topic alter ledger --set ${config}=${value}`),
    await viaConsole('configs/alter', { type: 'topic', name: 'ledger', config, value }),
  ]

  const refusal = stored === undefined ? create[0] : null
  expect({ create, alter }).toEqual({ create: [refusal, refusal], alter: [refusal, refusal] })
  if (stored === undefined) return expect(refusal).toContain(`"${value}" is n`)
  for (const name of [one, other, 'ledger'])
    expect(await get(`configs?type=topic&name=${name}`)).toContainEqual(
      expect.objectContaining({ name: config, value: stored }),
    )
})

async function begin(producer) {
  const transaction = await virtual.run(producer.beginTransaction())
  await virtual.run(transaction.send('ledger', { value: 'a' }))
  return transaction
}

it('abort an open transaction, and refuse one that has ended without fencing its producer', async () => {
  const producer = client.producer({ transactionalId: 'teller' })
  const committed = await begin(producer)
  const [seen] = await get('transactions')
  await virtual.run(committed.commit())

  const refusal = await viaConsole('transaction/abort', seen)
  expect(refusal).toContain('has committed. Nothing was aborted')
  expect(await viaCli('transaction abort teller --execute')).toBe(refusal)
  await virtual.pass(10)
  const next = await begin(producer)
  expect(await viaConsole('transaction/abort', seen)).toContain('a newer one is open')
  await virtual.run(next.commit())

  for (const abort of [
    async () => viaConsole('transaction/abort', (await get('transactions'))[0]),
    () => viaCli('transaction abort teller --execute'),
  ]) {
    const open = await begin(client.producer({ transactionalId: 'teller' }))
    expect(await abort()).toBe(null)
    await expect(virtual.run(open.commit())).rejects.toThrow('a newer producer')
  }
})

it('say the same before they grow or empty a compacted topic', async () => {
  await sluice('topic create table -c cleanup.policy=compact')
  await virtual.cluster.settled(client.producer().send('table', { key: 'k', value: 'v' }))
  const [loss] = await get('topic/growth-plan?topic=table')
  expect(loss).toContain('tombstone')
  expect((await sluice('topic add-partitions table 2 --dry-run')).errors).toBe(`Warning: ${loss}\n`)
  expect((await get('topic/losses?topic=table')).message).toBe(await viaCli('topic empty table --execute'))

  expect(
    (await get('topic/losses?topic=table&deletes=true')).losses.map((line) => `Warning: ${line}\n`).join(''),
  ).toBe((await sluice('topic delete table --dry-run')).errors)
  expect((await post('topic/delete', { topic: 'table' })).body).toEqual({ warnings: [] })
})

it('give the same verdict while the nodes fail one by one', async () => {
  const withoutAges = (texts: string[]) => texts.map((text) => text.replace(/[\d.]+ m?s\b/g, ''))
  for (const [node, problem] of [
    [null, null],
    [3, 'Node 3 is down.'],
    [2, 'No controller quorum'],
  ]) {
    if (node !== null) await virtual.run(virtual.cluster.kill(node))
    await virtual.pass(30_000)
    // Without a quorum, this request of the overview occupies the session's connection.
    await get('cluster/quorum')
    const { problems, brokers } = (await get('cluster/health')).value
    const printed = JSON.parse((await sluice('status -o json')).output)
    const { output } = await sluice('status')

    expect(withoutAges(problems)).toEqual(withoutAges(printed.problems))
    expect(problems.join(' ')).toMatch(problem ?? /^$/)
    expect(brokers.map(({ isUp }) => isUp)).toEqual(printed.nodes.map(({ isUp }) => isUp))
    for (const { restart } of brokers) expect(output).toContain(restart.verdict)
  }

  await virtual.run(virtual.cluster.kill(1))
  await virtual.pass(10_000)
  expect(await get('cluster/health')).toMatchObject({ status: 'failed' })
  expect((await sluice('status')).exitCode).toBe(4)
})
