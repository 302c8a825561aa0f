/** Runs the code of the pages in `docs/build/recipes`, as it is printed there. */
import { symlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import * as library from '../../src/client/index.ts'
import { startCluster } from '../../src/embedded/testing.ts'
import * as serde from '../../src/serde/index.ts'
import { execute } from '../support/processes.ts'
import { PROGRAM } from '../support/sluice.ts'
import { testDirectory } from '../support/test-directory.ts'
import { read } from './pages.ts'

const AsyncFunction = (async () => {}).constructor
const SOON = { timeout: 30_000 }

function blocksOf(recipe: string, language: string): string[] {
  const block = new RegExp(`^ *\`\`\`${language}\n(.*?)^ *\`\`\``, 'gms')
  return Array.from(read(`docs/build/recipes/${recipe}.md`).matchAll(block), ([, code]) => code)
}

async function start(options = {}) {
  const cluster = await startCluster(options)
  const client = new library.Client({ bootstrap: cluster.bootstrap })
  onTestFinished(async () => {
    await client.close()
    await cluster.close()
  })

  const cwd = testDirectory()
  symlinkSync(PROGRAM, join(cwd, 'sluice'))
  const env = {
    ...process.env,
    PATH: `${cwd}:${dirname(process.execPath)}:${process.env.PATH}`,
    SLUICE_BOOTSTRAP: cluster.bootstrap.join(),
  }
  const shell = (script: string) => execute(['bash', '-eo', 'pipefail', '-c', script], { cwd, env })

  /** Runs a module's code as the body of an async function, so that it can return its declarations. */
  function program(code: string, log = console.log) {
    const body = code
      .replace(/^import (.*) from (.*)$/gm, 'const $1 = await load($2)')
      .replace('localhost:9092', cluster.bootstrap[0])
      .replace('http://localhost:8081', () => cluster.registryUrl)
      .replace('shop.db', join(cwd, 'shop.db'))
    const load = (name: string) =>
      ({ 'sluice/client': library, 'sluice/serde': serde })[name] ?? process.getBuiltinModule(name)
    return AsyncFunction('load', 'console', body)(load, { log })
  }

  async function recordsOf(topic: string) {
    const lines = await shell(`sluice consume ${topic} --from-beginning -o jsonl`)
    return lines.match(/.+/g)?.map((line) => JSON.parse(line)) ?? []
  }
  return { cluster, client, shell, program, recordsOf }
}

it('the outbox publishes the committed orders, also after a failed send, and no others', async () => {
  const { cluster, program, recordsOf } = await start({ topics: ['order-events'] })
  const { placeOrder, relay, client, database } = await program(
    `${blocksOf('outbox', 'js').join('')}return { placeOrder, relay, client, database }`,
  )
  onTestFinished(() => database.close())

  placeOrder('a', 250)
  expect(() => placeOrder('a', 1)).toThrow('UNIQUE')
  placeOrder('b', 900)
  const fault = cluster.fail('Produce', { code: 'TOPIC_AUTHORIZATION_FAILED' })
  await expect(relay()).rejects.toMatchObject({ code: 'TOPIC_AUTHORIZATION_FAILED' })
  fault.end()
  await relay()
  await relay()
  await client.close()

  expect((await recordsOf('order-events')).map(({ value }) => JSON.parse(value))).toMatchObject([
    { orderId: 'a', cents: 250 },
    { orderId: 'b', cents: 900 },
  ])
})

it('a replay starts at the day, and a copy has only that day', async () => {
  const { client, shell, recordsOf } = await start({ topics: ['orders'] })
  const times = ['2026-02-28T23:59Z', '2026-03-01T00:00Z', '2026-03-01T23:59Z', '2026-03-02T00:00Z']
  const records = times.map((time) => ({ key: 'ada', value: time, timestampMs: Date.parse(time) }))
  await client.producer().send('orders', records)
  await client.admin.alterGroupOffsets('billing', await client.admin.listOffsets(['orders'], 'latest'))

  await shell(/^\$ (.*)/.exec(blocksOf('replay', 'console')[0])[1])
  expect(await client.admin.listGroupOffsets('billing')).toMatchObject([{ topic: 'orders', offset: 1 }])

  await shell(blocksOf('replay', 'sh')[0])
  expect(await recordsOf('billing.replay')).toMatchObject(
    records.slice(1, 3).map(({ key, value, timestampMs }) => ({ key, value, timestamp: timestampMs })),
  )
})

it('old and new schemas read each other, and a field without a default is refused', async () => {
  const { program, recordsOf } = await start({ registry: true })
  const [first, added, broken] = blocksOf('schema-change', 'js')
  const lines = []
  const { client, sendBroken } = await program(
    `${first}${added}return { client, async sendBroken() {\n${broken}} }`,
    (line) => lines.push(`${line}\n`),
  )

  await expect(sendBroken()).rejects.toThrow(/incompatible.*country/s)
  await client.close()
  expect(lines.join('')).toBe(blocksOf('schema-change', 'text')[0])
  expect(await recordsOf('orders')).toHaveLength(2)
})

const KEYS = Array.from({ length: 24 }, (_, index) => `key-${index}`)
const round = (value: string | null) => KEYS.map((key) => ({ key, value }))

it('a running group gets each key in order across added partitions', async () => {
  const { client, shell } = await start()
  await client.admin.createTopics([{ name: 'orders', partitions: 3 }])
  const [describe, addPartitions] = blocksOf('more-partitions', 'sh')
  const seen = []
  const stop = new AbortController()
  const processing = client.process(
    { groupId: 'billing', topics: ['orders'], consumer: { metadataMaxAgeMs: 200 }, signal: stop.signal },
    ({ key, value, partition }) => void seen.push({ key: String(key), value: String(value), partition }),
  )

  await client.producer().send('orders', round('old'))
  await expect.poll(() => seen.length, SOON).toBe(KEYS.length)
  await expect.poll(() => shell(describe), SOON).toMatch(/^billing .* 0\b/m)
  await shell(addPartitions)
  await shell(`printf '%s:new\\n' ${KEYS.join(' ')} | sluice produce orders --key-separator :`)
  await expect.poll(() => seen.length, SOON).toBe(2 * KEYS.length)
  stop.abort()
  await processing

  expect(seen.filter(({ partition }) => partition >= 3)).not.toEqual([])
  for (const key of KEYS)
    expect(seen.filter((record) => record.key === key).map(({ value }) => value)).toEqual(['old', 'new'])
})

it("a copy has each key's values and tombstone in order, where a producer puts that key", async () => {
  const { client, shell, recordsOf } = await start()
  await client.admin.createTopics([{ name: 'customers', partitions: 3 }])
  await client.producer().send('customers', [...round('first'), ...round(null)])

  await shell(blocksOf('more-partitions', 'sh')[2])
  const results = await client.producer().send('customers-v2', round('later'))

  const copy = await recordsOf('customers-v2')
  for (const [index, key] of KEYS.entries())
    expect(copy.filter((record) => record.key === key)).toMatchObject(
      ['first', null, 'later'].map((value) => ({ value, partition: results[index].partition })),
    )
})
