/** A restored cluster or topic keeps the records that its source would have kept. */

import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { openBackupStore } from '../../../../src/broker/backup/restore/open-store.ts'
import { startArchive } from '../../tiering/support/archive.ts'
import { json, RESTORE, send, startShop, successorOf, valuesOf, warningsOf } from '../support/shop.ts'
import { startStage, URL } from '../support/stage.ts'

const DAY_MS = 86_400_000
const CHECKS = { 'log.retention.check.interval.ms': '1000' }
const YEAR = { 'log.retention.hours': String(365 * 24) }
const BY_TIMESTAMP = { 'retention.basis': 'timestamp' }
const configsOf = (stage, topic: string) =>
  Object.fromEntries(stage.imageOf().configs.get(`2:${topic}`)?.values ?? [])

/** The topic `old` has a record that is 30 days old by its timestamp, and `own` has its own retention. */
async function startSource(settings) {
  const stage = await startStage({ nodes: 1, settings: { ...CHECKS, ...settings } })
  const own = { name: 'own', partitions: 1, configs: { 'retention.ms': String(DAY_MS) } }
  await stage.run(stage.admin.createTopics([{ name: 'old', partitions: 1, configs: BY_TIMESTAMP }, own]))
  const timestampMs = Math.floor(stage.clock.wallMs()) - 30 * DAY_MS
  await stage.run(stage.client.producer().send('old', { key: 'key', value: 'kept', timestampMs }))
  await json(stage, 'backup create')
  return stage
}

async function startRestored(source, settings, flags = '') {
  const next = successorOf(source, { settings: { ...CHECKS, ...settings } })
  await json(next, `${RESTORE} --execute${flags}`)
  await next.simulation.start()
  await next.simulation.pass(40_000)
  return next
}

it.each([
  ['a longer retention', YEAR, {}, { 'retention.ms': String(365 * DAY_MS) }],
  ['no retention', { 'log.retention.ms': '-1' }, YEAR, { 'retention.ms': '-1' }],
  ['compaction', { 'log.cleanup.policy': 'compact' }, {}, { 'cleanup.policy': 'compact' }],
  ['no limit of size', YEAR, { ...YEAR, 'log.retention.bytes': '1' }, { 'retention.bytes': '-1' }],
  ['the same defaults', YEAR, YEAR, {}],
  ['a shorter retention', YEAR, { 'log.retention.ms': '-1' }, {}],
])('a restore keeps the records of a source whose config file has %s', async (_, before, after, configs) => {
  using source = await startSource(before)
  using next = await startRestored(source, after)
  expect(valuesOf(await next.read('old'))).toEqual([['kept']])
  expect(configsOf(next, 'old')).toEqual({ ...BY_TIMESTAMP, ...configs })
  expect(configsOf(next, 'own')['retention.ms']).toBe(String(DAY_MS))
})

it("--config and the operator's later changes win over the saved retention", async () => {
  using source = await startSource(YEAR)
  using next = await startRestored(source, {}, ' --config old:retention.ms=-1')
  expect(configsOf(next, 'old')).toEqual({ ...BY_TIMESTAMP, 'retention.ms': '-1' })

  await next.run(next.admin.createTopics([{ name: 'later', partitions: 1 }]))
  await next.run(next.simulation.node(1).stop())
  await next.simulation.start()
  expect(configsOf(next, 'later')).toEqual({})
})

it("a restored topic keeps its retention after the cluster's default was lowered", async () => {
  using source = await startSource(YEAR)
  await source.run(source.admin.deleteTopics(['old']))
  await source.run(source.simulation.node(1).stop())
  source.simulation.node(1).ownSettings = { 'log.retention.hours': null }
  await source.simulation.start()

  await json(source, 'topic restore old')
  await source.simulation.pass(40_000)
  expect(valuesOf(await source.read('old'))).toEqual([['kept']])
})

it('the plan warns of a point without the defaults, and its advice keeps the records', async () => {
  using source = await startSource(YEAR)
  const [{ backupId }] = await json(source, 'backup list')
  const objects = { open: ({ url }) => source.store.connect(source.clock, url) }
  const store = openBackupStore({ ...source.cluster.world, objects }, { url: URL }, null)
  source.simulation.node(1).kill()
  for (const key of [...source.store.objects.keys()].filter((one) => one.includes('/manifests/'))) {
    const id = key.split('/').at(-1)
    const manifest = await source.run(store.readManifest(backupId, id))
    // The name of the resource follows its length.
    const metadata = manifest.metadata.filter((record) => !record.includes('\x0aretention'))
    await source.run(store.writeManifest(backupId, id, { ...manifest, metadata }))
  }

  using plain = successorOf(source)
  expect((await plain.sluice(RESTORE)).errors).toMatch(/lacks the retention.*--config retention\.ms=-1/)
  using next = await startRestored(source, {}, ' --config retention.ms=-1')
  expect(valuesOf(await next.read('old'))).toEqual([['kept']])
})

it("the manual's command starts a rehearsal with tiered topics", async () => {
  const key = { 'backup.key.file': '/key' }
  using archive = await startArchive({ settings: { 'backup.enable': 'true', ...key } })
  const numbers = await archive.numbers()
  await json(archive, 'backup create')

  const [command] = /^sluice start --data-dir spare --set .*/m.exec(
    readFileSync('docs/operate/restore.md', 'utf8'),
  )
  const documented = Object.fromEntries(
    [...command.matchAll(/--set (\S+)=(\S+)/g)].map((match) => match.slice(1)),
  )
  expect(Object.keys(documented)).toEqual(expect.arrayContaining(['object.store.url', 'backup.key.file']))
  const settings = { 'backup.enable': null, ...documented, 'object.store.url': URL, ...key }
  using spare = successorOf(archive, { settings })
  expect((await spare.sluice(`${RESTORE} --key-file /key --execute`)).errors).toContain(
    'stay in tiered storage',
  )
  await spare.simulation.start()
  expect((await spare.read('t'))[0].records.map((record) => Number(record.key))).toEqual(numbers)
})

it('a replaced backup key is reported for as long as the retention reaches back to it', async () => {
  using shop = await startShop({ settings: { 'backup.key.file': '/key', 'backup.retention.ms': '60000' } })
  const node = shop.simulation.node(1)
  const restartWith = async (keyFile: string) => {
    await shop.run(node.stop())
    node.ownSettings = { 'backup.key.file': keyFile }
    await shop.simulation.start()
    await send(shop, 'orders', ['more'])
    await json(shop, 'backup create')
  }
  await restartWith('/key')
  expect(await warningsOf(shop)).toEqual([])

  await restartWith('/other-key')
  const warning = expect.stringMatching(/The backup key was replaced at 20.*Keep the old key/)
  expect(await warningsOf(shop)).toEqual([warning])
  expect(await shop.sluice('backup status')).toMatchObject({ exitCode: 0, output: warning })
  await shop.simulation.pass(61_000)
  expect(await warningsOf(shop)).toEqual([])
})
