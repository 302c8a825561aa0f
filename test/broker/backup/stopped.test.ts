/** Backups that stop because a config was dropped, and backups that are turned off. */
import { expect, it } from 'vitest'
import { backup, backupAction } from '../../../src/protocol/extensions/backup.ts'
import { json, startShop, warningsOf } from './support/shop.ts'
import { createStage } from './support/stage.ts'

const DROPPED = { 'backup.enable': null }
const ALL_DROPPED = { ...DROPPED, 'object.store.url': null }
const STOPPED = 'Backups have stopped: broker 1 leads them'

const warningCount = ({ simulation }) =>
  simulation.transcript.lines.filter((line) => line.includes(STOPPED)).length
const statusOn = ({ run, cluster }, nodeId: number) =>
  run(cluster.retrying(() => cluster.request(nodeId, backup, { action: backupAction.status })))
const setEnabled = ({ run, admin }, isEnabled: boolean) =>
  run(admin.alterConfigs([{ type: 'broker', name: '', set: { 'backup.enable': isEnabled } }]))

async function restartWith({ simulation, run }, settings, nodes = simulation.nodes) {
  for (const node of nodes) node.ownSettings = settings
  await run(Promise.all(nodes.map((node) => node.stop())))
  await simulation.start()
}

async function expectOff(stage) {
  expect(await stage.sluice('backup status')).toMatchObject({
    exitCode: 0,
    output: expect.stringContaining('Backups are off'),
  })
  expect(await warningsOf(stage)).toEqual([])
}

it.each([DROPPED, ALL_DROPPED])(
  'raises the alarm after a restart with %j, until backups are turned off',
  async (settings) => {
    using shop = await startShop()
    await restartWith(shop, settings)
    expect(await shop.sluice('backup status')).toMatchObject({
      exitCode: 1,
      output: expect.stringContaining(STOPPED),
    })
    expect(await statusOn(shop, 1)).toMatchObject({ isEnabled: false, isOverdue: true })
    expect(await warningsOf(shop)).toEqual([expect.stringContaining(STOPPED)])
    expect(warningCount(shop)).toBe(1)

    await setEnabled(shop, false)
    await expectOff(shop)
  },
)

it('remembers that backups were turned off, until they are turned on again', async () => {
  using shop = await startShop()
  for (const settings of [{ 'backup.enable': 'false' }, ALL_DROPPED]) {
    await restartWith(shop, settings)
    await expectOff(shop)
  }
  await restartWith(shop, {})
  await json(shop, 'backup create')
  expect(warningCount(shop)).toBe(0)

  await restartWith(shop, DROPPED)
  expect((await shop.sluice('backup status')).exitCode).toBe(1)
})

it('is quiet if backups were never on', async () => {
  using stage = createStage({ nodes: 1 })
  await restartWith(stage, DROPPED)
  await stage.simulation.pass(2_000)
  await expectOff(stage)
})

it.each([ALL_DROPPED, { 'backup.enable': 'false' }])(
  'names the lowest broker if only that has %j',
  async (settings) => {
    using shop = await startShop({ nodes: 3 })
    const lowest = [shop.simulation.node(1)]
    await restartWith(shop, settings, lowest)
    await shop.until(
      async () =>
        expect(await statusOn(shop, 2)).toMatchObject({
          isOverdue: true,
          problem: expect.stringContaining(STOPPED),
        }),
      3_000,
    )

    await restartWith(shop, {}, lowest)
    await shop.until(async () =>
      expect(await statusOn(shop, 2)).toMatchObject({ isOverdue: false, problem: null }),
    )
  },
)

it('names the lowest broker if it has no store while backups are on for the cluster', async () => {
  using shop = await startShop({ nodes: 3 })
  await setEnabled(shop, true)
  await restartWith(shop, ALL_DROPPED, [shop.simulation.node(1)])
  await shop.until(async () => expect((await statusOn(shop, 3)).problem).toContain(STOPPED), 3_000)
})

it('names the lowest broker if it never had the config', async () => {
  using stage = createStage()
  await restartWith(stage, ALL_DROPPED)
  await restartWith(stage, {}, [stage.simulation.node(2)])
  await stage.until(
    async () =>
      expect(await statusOn(stage, 2)).toMatchObject({
        isOverdue: true,
        problem: expect.stringContaining('Broker 1 leads backups, and has not started'),
      }),
    3_000,
  )
})
